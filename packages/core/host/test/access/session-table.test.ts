// No client can exceed its quota of a group's session table, whatever it sends and whichever node
// leads. Cached responses cost the most, and clients control when they are freed. On one or three
// simulated nodes, a greedy client fills its quota and then a well-behaved client must succeed.
import { Code, type Origin, opFor, type WriteResponse } from '@cashe/codec';
import type { StateMachine } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import { originOf } from '../../../../server/test/support/origins.js';
import { SessionQuotas } from '../../src/access/session-quotas.js';
import {
  BOUND,
  configure,
  fillResponses,
  misses,
  place,
  succeeds,
} from '../support/bounded-group.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';

const sessionBytesMax = BOUND * 1024;
const PIPELINED = 60;

it('frees the results of clients that have exited, so others keep their sessions', async () => {
  const { sim, leader, honest } = await place(undefined, {
    sessionBytesMax,
    sessionIdleMs: 60_000,
  });
  const swap = { ...set('page', 'x'.repeat(20_000)), returnPrevious: true };
  const keepsResults = async (): Promise<boolean> => {
    const client = new HostClient(sim);
    await client.open(leader);
    return (await client.write(leader, [swap])).keepsResults === true;
  };
  await honest.open(leader);
  await honest.write(leader, [swap]);
  const kept = [await keepsResults(), await keepsResults(), await keepsResults()];
  await sim.time.run(61_000);
  expect([...kept, await keepsResults()]).toEqual([true, true, false, true]);
});

describe('a greedy client cannot fill the session table', () => {
  it('by resending many executed batches at once', async () => {
    const here = await place(undefined, { sessionBytesMax });
    const { leader, greedy } = here;
    const over = { sequence: 1, firstOutstanding: 1 };
    expect((await greedy.write(leader, misses, over)).code).toBe(Code.OK);
    for (let count = 0; count < PIPELINED; count += 1) {
      greedy.send(leader, misses, () => undefined, over);
    }
    await succeeds(here);
  });

  it('by acknowledging the same responses in many batches', async () => {
    const here = await place(undefined, { sessionBytesMax });
    const { leader, greedy } = here;
    const next = await fillResponses(greedy, leader);
    const responses: WriteResponse[] = [];
    for (let sequence = next; sequence < next + PIPELINED; sequence += 1) {
      const over = { sequence, firstOutstanding: next };
      greedy.send(leader, misses, (response) => responses.push(response), over);
    }
    await here.sim.time.until(() => responses.length === PIPELINED, 20_000, 'all responses');
    expect(responses.some(({ code }) => code === Code.OK)).toBe(true);
    await succeeds(here);
  });

  it('with batches that are applied long after their deadlines', async () => {
    const here = await place(undefined, { sessionBytesMax });
    const { leader, greedy, sim } = here;
    leader.holdApplying(true);
    for (let sequence = 1; sequence <= PIPELINED; sequence += 1) {
      const over = { sequence, firstOutstanding: 1, remainingMs: 1 };
      const { code } = await greedy.write(leader, misses, over);
      if (code === Code.RESOURCE_EXHAUSTED) break;
    }
    leader.holdApplying(false);
    await sim.converge();
    await succeeds(here);
  });

  it('with sets that a full cache rejects', async () => {
    const settings = { sessionBytesMax, eviction: 'noeviction', entriesMax: 1 } as const;
    const here = await place(undefined, settings);
    const { leader, greedy } = here;
    await succeeds(here);
    const sets = misses.map(({ key }) => opFor.set(key, new Uint8Array(0), 0, false));
    const responses: WriteResponse[] = [];
    for (let sequence = 1; sequence <= PIPELINED; sequence += 1) {
      const over = { sequence, firstOutstanding: 1 };
      greedy.send(leader, sets, (response) => responses.push(response), over);
    }
    await here.sim.time.until(() => responses.length === PIPELINED, 20_000, 'all responses');
    await succeeds(here);
  });

  it("when its shard has only part of the node's session budget", async () => {
    const total = { sessionBytesMax: 2 * 1024 * 1024, sessionWindow: 256 };
    const here = await place(undefined, total, 2);
    await fillResponses(here.greedy, here.leader);
    await succeeds(here);
  });

  it('anonymously, across repeated leader changes', async () => {
    const sim = await HostCluster.start();
    const settings = { sessionBytesMax, sessionsMax: BOUND };
    await configure(await sim.waitForLeader(), new HostClient(sim), settings);
    const at = (address: string): Origin => ({ principal: 'anonymous', address });
    for (let change = 1; change <= 4; change += 1) {
      const leader = await sim.waitForLeader();
      const greedy = new HostClient(sim, at(`192.0.2.1:${change}`));
      await greedy.open(leader);
      await fillResponses(greedy, leader);
      const codes: Code[] = [];
      for (let count = 0; count < BOUND; count += 1) {
        greedy.sendOpen(leader, ({ code }) => codes.push(code));
      }
      await sim.time.until(() => codes.length === BOUND, 20_000, 'all responses');
      const next = sim.nodes.find((node) => node !== leader);
      await sim.converge();
      leader.replica.raft.transferLeadership(next?.replicaId ?? 0);
      const other = await sim.waitForLeader(leader);
      // Test a client with its own session, and then the node's shared proxy session, whose address
      // is empty.
      for (const address of [`192.0.2.9:${change}`, '']) {
        const honest = new HostClient(sim, at(address));
        await honest.open(other);
        expect((await honest.write(other, [set('honest', '1')])).code).toBe(Code.OK);
      }
    }
  });
});

it('unary calls through one node leave capacity for those through another', async () => {
  const sim = await HostCluster.start({ config: { proposalsMax: BOUND } });
  const leader = await sim.waitForLeader();
  const [near, far] = sim.nodes.filter((node) => node !== leader);
  if (near === undefined || far === undefined) throw new Error('there are three nodes');
  // The origin of a node's proxy session, which runs the calls of clients without a session.
  const own: Origin = { principal: 'anonymous', address: '' };
  const [greedy, honest] = [new HostClient(sim, own), new HostClient(sim, own)];
  await greedy.open(near);
  await honest.open(far);
  const codes = new Set<Code>();
  for (let sent = 0; sent < 2 * BOUND; sent += 1) {
    greedy.send(near, [set('a', '1')], ({ code }) => codes.add(code));
  }
  await sim.time.until(() => codes.has(Code.BUSY), 1_000, 'a rejection');
  expect((await honest.write(far, [set('honest', '1')])).code).toBe(Code.OK);
});

it('a failed eviction of idle sessions is retried at the next rejection', () => {
  const ended: (() => void)[] = [];
  const store = {
    settings: () => ({ sessionsMax: 1 }),
    sessionBytesMax: () => sessionBytesMax,
    watchSessions: () => undefined,
    hasRoomForIdleResults: () => true,
    idleSessions: () => [{ id: 1, owner: 'client/idle' }],
  };
  const evict = (_: unknown, done: () => void) => void ended.push(done);
  const quotas = new SessionQuotas(store as never as StateMachine, () => 0, evict);
  quotas.grew(1, 'client/idle', 100);
  const open = () => quotas.open(originOf('client/new'))?.code;
  expect([open(), open()]).toEqual([Code.BUSY, Code.BUSY]);
  expect(ended).toHaveLength(1);
  for (const done of ended) done();
  expect(open()).toBe(Code.BUSY);
  expect(ended).toHaveLength(2);
});
