// Cancelled admin requests and lost responses, on simulated nodes.

import { Code, Outcome } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { anonymous } from '../../../../server/test/support/origins.js';
import type { AdminCall, AdminResponse } from '../../src/ports.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

/** The longest deadline that an operator can set. */
const WAIT_MS = 600_000;

interface Ready {
  readonly sim: HostCluster;
  readonly leader: SimNode;
  readonly followers: readonly [SimNode, SimNode];
}

async function ready(): Promise<Ready> {
  const sim = await HostCluster.start();
  const leader = await sim.waitForLeader();
  await sim.converge();
  const [first, second] = sim.nodes.filter((node) => node !== leader) as [SimNode, SimNode];
  return { sim, leader, followers: [first, second] };
}

function query(
  through: SimNode,
  call: AdminCall,
  ms = WAIT_MS,
  signal?: AbortSignal,
): AdminResponse[] {
  const responses: AdminResponse[] = [];
  through.calls?.admin(call, anonymous, ms, (response) => responses.push(response), signal);
  return responses;
}

describe('a cancelled request', () => {
  it.each(['the leader', 'another node'])('releases its quota at %s', async (requested) => {
    const { sim, leader, followers } = await ready();
    const [down, staying] = followers;
    down.crash();
    await sim.time.run(500);
    // With one node down, the other cannot be removed, so this call waits until it is cancelled.
    const leave = { kind: 'removeMember', nodeId: staying.nodeId, replace: false } as const;
    const through = requested === 'the leader' ? leader : staying;
    const callers = Array.from({ length: 300 }, () => new AbortController());
    const waits = callers.map(({ signal }) => query(through, leave, WAIT_MS, signal));
    await sim.time.run(1_000);
    expect(waits[0]).toEqual([]);
    expect(waits.at(-1)).toMatchObject([{ code: Code.RESOURCE_EXHAUSTED }]);
    for (const caller of callers) caller.abort();
    expect(waits[0]).toMatchObject([{ result: 'rejected', outcome: Outcome.UNKNOWN }]);
    await sim.time.run(50);
    const next = query(through, leave, 500);
    await sim.time.until(() => next.length > 0, 1_000, 'the end of the next wait');
    expect(next).toMatchObject([{ code: Code.DEADLINE_EXCEEDED }]);
    await down.start();
    await sim.time.until(() => staying.removed, 10_000, 'what was asked for');
  });

  it.each([
    { kind: 'removeMember', nodeId: 'n2', replace: false },
    { kind: 'listMembers' },
  ] as const)('ends immediately, even without a quorum: $kind', async (call) => {
    const { sim, leader, followers } = await ready();
    for (const node of followers) sim.isolate(node, true);
    const caller = new AbortController();
    const responses: unknown[] = [];
    const { signal } = caller;
    const forwarded = { kind: 'admin', call, origin: anonymous, remainingMs: WAIT_MS } as const;
    const from = { nodeId: followers[0].nodeId, nodeUid: followers[0].nodeUid };
    leader.calls?.forwarded({ ...forwarded, signal }, from, (response) => responses.push(response));
    await sim.time.run(20);
    expect(responses).toEqual([]);
    caller.abort();
    expect(responses).toMatchObject([{ result: 'rejected', outcome: Outcome.UNKNOWN }]);
  });

  it('changes no setting if its read barrier had not completed', async () => {
    const { sim, leader, followers } = await ready();
    for (const node of followers) sim.isolate(node, true);
    const caller = new AbortController();
    const responses: unknown[] = [];
    const call = { kind: 'changeSettings', changes: { entriesMax: 7 } } as const;
    const { signal } = caller;
    const forwarded = { kind: 'admin', call, origin: anonymous, remainingMs: WAIT_MS } as const;
    const from = { nodeId: followers[0].nodeId, nodeUid: followers[0].nodeUid };
    leader.calls?.forwarded({ ...forwarded, signal }, from, (response) => responses.push(response));
    await sim.time.run(20);
    caller.abort();
    expect(responses).toMatchObject([{ result: 'rejected', outcome: Outcome.UNKNOWN }]);
    for (const node of followers) sim.isolate(node, false);
    await sim.time.run(1_000);
    expect(responses).toHaveLength(1);
    expect(leader.replica.store.settings().entriesMax).not.toBe(7);
  });

  it('is not retried', async () => {
    const { sim, leader, followers } = await ready();
    const [first, second] = followers;
    sim.isolate(first, true);
    await sim.time.until(() => first.replica.leaderId === 0, 5_000, 'no leader');
    const caller = new AbortController();
    const transfer = { kind: 'transferLeadership', group: 0, nodeId: second.nodeId } as const;
    const responses = query(first, transfer, WAIT_MS, caller.signal);
    await sim.time.run(500);
    sim.isolate(first, false);
    // A retry would now reach the leader.
    await sim.time.until(() => first.replica.leaderId !== 0, 1_000, 'the leader');
    caller.abort();
    expect(responses).toMatchObject([{ result: 'rejected' }]);
    const gone = query(first, transfer, WAIT_MS, caller.signal);
    expect(gone).toMatchObject([{ result: 'rejected' }]);
    await sim.time.run(2_000);
    expect(sim.leader()).toBe(leader);
  });
});

describe('a leader transfer without a named target', () => {
  it('happens once if the response is lost, with an unknown outcome', async () => {
    const { sim, leader, followers } = await ready();
    const [first, requested] = followers;
    const { term } = leader.replica;
    const responses = query(requested, { kind: 'transferLeadership', group: 0, nodeId: '' });
    await sim.time.until(() => leader.replica.raft.status().transferTarget !== 0, 100, 'the call');
    sim.isolate(requested, true);
    await sim.time.until(() => first.leads, 1_000, 'the new leader');
    await sim.time.run(10);
    sim.isolate(requested, false);
    await sim.time.until(() => responses.length > 0, 10_000, 'the response');
    expect(responses).toMatchObject([{ code: Code.UNKNOWN_OUTCOME, outcome: Outcome.UNKNOWN }]);
    await sim.time.run(1_000);
    expect(sim.leader()).toBe(first);
    expect(first.replica.term).toBe(term + 1);
  });
});
