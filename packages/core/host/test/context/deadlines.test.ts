// Every request that waits on a replica ends at its deadline, whatever the replica is doing. On
// simulated nodes, the leader stalls at one stage of its work.
import { Code, Outcome } from '@cashe/codec';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { anonymous } from '../../../../server/test/support/origins.js';
import type { AdminResponse } from '../../src/ports.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

/** The deadline that `HostClient` sets on each request. */
const REMAINING_MS = 5_000;
/** One tick, plus network and disk latency. */
const MARGIN_MS = 50;

async function start(): Promise<{ sim: HostCluster; leader: SimNode; client: HostClient }> {
  const sim = await HostCluster.start({ config: { tailBytesMax: 2_000 } });
  const leader = await sim.waitForLeader();
  const client = new HostClient(sim);
  await client.open(leader);
  await client.write(leader, [set('k', 'v')]);
  return { sim, leader, client };
}

interface Ended {
  readonly what: string;
  readonly code: Code;
  readonly atMs: number;
}

/** Makes one request of every kind and returns their results after the deadlines. */
async function callAll(sim: HostCluster, leader: SimNode, client: HostClient): Promise<Ended[]> {
  const startedMs = sim.time.nowMs;
  const deadlineMs = startedMs + REMAINING_MS;
  const ended: Ended[] = [];
  const end = (what: string, code: Code): void => {
    ended.push({ what, code, atMs: sim.time.nowMs - startedMs });
  };
  client.sendRead(leader, ['k'], ({ code }) => end('read', code));
  client.send(leader, [set('k', 'w')], ({ code }) => end('write', code));
  const open = { kind: 'open', transmission: 1, group: 0, remainingMs: REMAINING_MS } as const;
  leader.calls?.open(open, anonymous, ({ code }) => end('open', code));
  leader.replica.barrier(deadlineMs, (code) => end('barrier', code));
  await sim.time.run(REMAINING_MS + MARGIN_MS);
  return ended.sort((a, b) => a.what.localeCompare(b.what));
}

const allLate = ['barrier', 'open', 'read', 'write'].map((what) => ({
  what,
  code: Code.DEADLINE_EXCEEDED,
}));

afterEach(() => {
  jest.restoreAllMocks();
});

describe('a call ends at its deadline', () => {
  it('on a leader that applies nothing', async () => {
    const { sim, leader, client } = await start();
    jest.spyOn(leader.replica, 'applyAndServe').mockReturnValue(false);
    const ended = await callAll(sim, leader, client);
    expect(ended).toMatchObject(allLate);
    for (const { atMs } of ended) expect(atMs).toBeGreaterThanOrEqual(REMAINING_MS);
  });

  it('on a leader whose in-memory log is full, so entries are held', async () => {
    const { sim, leader, client } = await start();
    jest.spyOn(leader.replica, 'applyAndServe').mockReturnValue(false);
    const filling = Array.from({ length: 20 }, (_, at) => set(`f${at}`, 'x'.repeat(200)));
    for (let at = 0; at < 5; at += 1) {
      client.send(leader, filling, () => undefined);
      await sim.time.run(10);
    }
    expect(await callAll(sim, leader, client)).toMatchObject(allLate);
  });

  it('on a new leader that has not applied entries of earlier terms', async () => {
    const { sim, leader: old, client } = await start();
    for (const node of sim.nodes) {
      if (node !== old) jest.spyOn(node.replica, 'applyAndServe').mockReturnValue(false);
    }
    old.crash();
    await sim.time.until(() => sim.nodes.some((node) => node.leads), 5_000, 'a leader');
    const leader = sim.nodes.find((node) => node.leads) as SimNode;
    expect(leader.replica.isSettled).toBe(false);
    expect(await callAll(sim, leader, client)).toMatchObject(allLate);
  });

  it('when it was forwarded to a paused leader', async () => {
    const { sim, leader, client } = await start();
    const follower = sim.nodes.find((node) => node !== leader) as SimNode;
    leader.pause();
    const startedMs = sim.time.nowMs;
    const response = await client.wait<AdminResponse>((done) =>
      follower.calls?.admin({ kind: 'getSettings' }, anonymous, 500, done),
    );
    expect(response).toMatchObject({ code: Code.DEADLINE_EXCEEDED, outcome: Outcome.UNKNOWN });
    expect(sim.time.nowMs - startedMs).toBeLessThanOrEqual(500 + 2 * MARGIN_MS);
  });

  it('with an unknown outcome if it was proposed and may still commit', async () => {
    const { sim, leader, client } = await start();
    const stuck = jest.spyOn(leader.replica, 'applyAndServe').mockReturnValue(false);
    const response = await client.write(leader, [set('k', 'late')]);
    expect(response).toMatchObject({ code: Code.DEADLINE_EXCEEDED, outcome: Outcome.UNKNOWN });
    stuck.mockRestore();
    await sim.converge();
    expect(await client.text(leader, 'k')).toBe('late');
  });
});
