// Session and retry scenarios on a simulated cluster. Each ends by checking against the log that no
// write took effect twice.
import { Code, Outcome, opFor, type WriteResponse } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import type { CallRecord } from '../../src/clients/call-record.js';
import type { SimNode } from '../../src/node/sim-node.js';
import { batchOf } from '../support/raw-session.js';
import { Scenario } from '../support/scenario.js';

const text = new TextEncoder();

function setBatch(tag: number, value: string): Uint8Array {
  return batchOf(tag, opFor.set('k', text.encode(value)));
}

/** The number of times the key was set, according to the committed log. */
function versionOf({ simulation: { groups } }: Scenario): number | undefined {
  const { ledger } = groups.meta;
  return ledger.at('k', ledger.index)?.version;
}

describe('a retry', () => {
  it('in an evicted session has an unknown outcome and does not run again', async () => {
    const scenario = await Scenario.start({ sessionsMax: 2, sessionIdleMs: 100 });
    const leader = await scenario.leader();
    const session = await scenario.session(leader);
    const ops = setBatch(1, 'once');
    const first = await scenario.write(session, leader, { sequence: 1, ops });
    expect(first).toMatchObject({ code: Code.OK, outcome: Outcome.COMMITTED });
    await scenario.simulation.pass(200);
    // Open two more sessions to evict the first.
    await scenario.session(leader);
    await scenario.session(leader);
    const retry = await scenario.write(session, leader, { sequence: 1, ops });
    expect(retry.code).toBe(Code.SESSION_UNKNOWN);
    expect(versionOf(scenario)).toBe(1);
    await scenario.finish();
  });

  it('by the SDK after an eviction runs at most once, and the next call works', async () => {
    const scenario = await Scenario.start({ sessionsMax: 2, sessionIdleMs: 100 });
    const leader = await scenario.leader();
    const client = scenario.client();
    await scenario.call(client, 'set', 'k');
    await scenario.simulation.pass(200);
    await scenario.session(leader);
    await scenario.session(leader);
    await scenario.simulation.pass(200);
    expect(await scenario.call(client, 'set', 'k')).toMatchObject({ outcome: 'committed' });
    expect(versionOf(scenario)).toBe(2);
    await scenario.finish();
  });

  it('by the SDK is unknown if the response was lost before the eviction', async () => {
    const scenario = await Scenario.start({ sessionsMax: 2, sessionIdleMs: 100 });
    const { simulation, nodes } = scenario;
    const leader = await scenario.leader();
    const client = scenario.client();
    await scenario.call(client, 'set', 'k');
    for (const { nodeId } of nodes) simulation.network.cut(nodeId, client.name);
    const done: CallRecord[] = [];
    const spec = { kind: 'set', key: 'k', ttlMs: 0, keepTtl: false, isStale: false } as const;
    client.call([spec], 5_000, (records) => done.push(...records));
    await simulation.until(() => versionOf(scenario) === 2, 1_000, 'its execution');
    await simulation.pass(200);
    await scenario.session(leader);
    await scenario.session(leader);
    simulation.network.heal();
    await simulation.until(() => done.length > 0, 6_000, 'the outcome');
    expect(done).toMatchObject([{ outcome: 'unknown' }]);
    expect(versionOf(scenario)).toBe(2);
    await scenario.finish();
  });

  it('returns the cached response, even after a denial and a failover', async () => {
    const scenario = await Scenario.start();
    const leader = await scenario.leader();
    const session = await scenario.session(leader);
    const ops = setBatch(1, 'once');
    const first = await scenario.write(session, leader, { sequence: 1, ops });
    scenario.crash(leader);
    const next = await scenario.leader();
    const wrongBytes = { sequence: 1, ops: setBatch(2, 'other') };
    const denied = await scenario.write(session, next, wrongBytes);
    expect(denied).toMatchObject({
      code: Code.SESSION_CONFLICT,
      outcome: Outcome.NOT_COMMITTED,
    });
    const again = await scenario.write(session, next, { sequence: 1, ops });
    expect(again).toMatchObject({ code: Code.OK, firstRevision: first.firstRevision });
    expect(versionOf(scenario)).toBe(1);
    await scenario.finish();
  });
});

describe('a delayed copy of an abandoned batch', () => {
  it('has no effect once the client has settled its sequence number', async () => {
    const scenario = await Scenario.start();
    const [leader, follower] = [await scenario.leader(), await scenario.follower()];
    const session = await scenario.session(leader);
    const abandoned = { sequence: 1, ops: setBatch(1, 'late') };
    const later = { sequence: 2, firstOutstanding: 2, ops: setBatch(2, 'kept') };
    expect(await scenario.write(session, leader, later)).toMatchObject({ code: Code.OK });
    const copy = await scenario.write(session, follower, abandoned);
    expect(copy).toMatchObject({ code: Code.STALE, outcome: Outcome.NOT_COMMITTED });
    const { ledger } = scenario.simulation.groups.meta;
    expect(ledger.at('k', ledger.index)).toMatchObject({ value: 'kept', version: 1 });
    await scenario.finish();
  });
});

describe('two clones of one session', () => {
  it('that send different batches under one number: only one executes', async () => {
    const scenario = await Scenario.start();
    const [leader, follower] = [await scenario.leader(), await scenario.follower()];
    const session = await scenario.session(leader);
    const responses = await Promise.all([
      scenario.write(session, leader, { sequence: 1, ops: setBatch(1, 'mine') }),
      scenario.write(session, follower, { sequence: 1, ops: setBatch(2, 'yours') }),
    ]);
    const codes = responses.map(({ code }) => code).sort();
    expect(codes).toEqual([Code.OK, Code.SESSION_CONFLICT].sort());
    expect(versionOf(scenario)).toBe(1);
    await scenario.finish();
  });
});

describe('a client with a different view of the cluster', () => {
  it('is redirected if it knows of a split before the node does', async () => {
    const scenario = await Scenario.start();
    const session = await scenario.session(await scenario.leader());
    for (const node of scenario.nodes) {
      const batch = { sequence: 1, group: 1, ops: setBatch(1, 'lost') };
      expect(await scenario.write(session, node, batch)).toMatchObject({
        code: Code.NOT_LEADER,
        message: expect.stringContaining('knows no shard 1, only 0 to 0'),
        outcome: Outcome.NOT_COMMITTED,
      });
    }
    await scenario.finish();
  });

  it('that is newer than the leader has only its unknown op rejected', async () => {
    const scenario = await Scenario.start();
    const session = await scenario.session(await scenario.leader());
    const ops = batchOf(1, opFor.set('k', text.encode('old')), opFor.set('new', new Uint8Array(0)));
    // Give the second set an unknown field, number 15.
    const newer = withUnknownField(ops);
    const response = await scenario.write(session, await scenario.follower(), {
      sequence: 1,
      ops: newer,
    });
    expect(response).toMatchObject({ code: Code.OK, outcome: Outcome.COMMITTED });
    expect(response.exceptions).toMatchObject([{ index: 1, code: Code.INVALID_ARGUMENT }]);
    expect(versionOf(scenario)).toBe(1);
    await scenario.finish();
  });
});

/**
 * Appends field 15 with value 0 to the last op's request, adding two bytes to its length prefixes.
 */
function withUnknownField(ops: Uint8Array): Uint8Array {
  const tagStart = ops.length - 8;
  const lastOp = tagStart - 8;
  const [opLength = 0, kind = 0, requestLength = 0] = ops.subarray(lastOp);
  return Uint8Array.from([
    ...ops.subarray(0, lastOp),
    opLength + 2,
    kind,
    requestLength + 2,
    ...ops.subarray(lastOp + 3, tagStart),
    0x78,
    0,
    ...ops.subarray(tagStart),
  ]);
}

describe('an entry that is overwritten on one node and committed from another', () => {
  it('is never reported as not committed', async () => {
    const scenario = await Scenario.start({ nodeCount: 5, replicationFactor: 5 });
    const { simulation } = scenario;
    const first = await scenario.leader();
    const [keeper, ...rest] = scenario.nodes.filter((node) => node !== first);
    if (keeper === undefined) throw new Error('five nodes');
    const session = await scenario.session(first);
    // The entry reaches only the node called `keeper`.
    for (const node of rest) {
      scenario.separate(first, [node]);
      scenario.separate(keeper, [node]);
    }
    const before = first.replica?.raft.status().lastIndex ?? 0;
    const responses: WriteResponse[] = [];
    const batch = { sequence: 1, ops: setBatch(1, 'once'), remainingMs: 10_000 };
    session.write(first, batch, (response) => responses.push(response));
    const hasEntry = (): boolean => (keeper.replica?.raft.status().lastIndex ?? 0) > before;
    await simulation.until(hasEntry, 5_000, 'the entry at the keeper');
    // A second leader is elected, but its entries do not reach the voters.
    const candidate = (): SimNode | undefined =>
      rest.find(({ replica }) => replica?.raft.status().role === 'candidate');
    await simulation.until(() => candidate() !== undefined, 5_000, 'a candidate');
    const second = candidate() as SimNode;
    const others = rest.filter((node) => node !== second);
    const hasVoted = (node: SimNode): boolean => termOf(node) >= termOf(second);
    await simulation.until(() => others.every(hasVoted), 5_000, 'the votes');
    for (const node of others) simulation.network.cut(second.nodeId, node.nodeId);
    await simulation.until(() => second.replica?.leads === true, 5_000, 'a second leader');
    // The second leader overwrites the entry on the first leader, then crashes.
    simulation.network.heal();
    scenario.separate(second, [keeper, ...others]);
    scenario.separate(first, [keeper, ...others]);
    const isOverwritten = (): boolean => {
      const progress = second.replica?.raft.status().progress ?? [];
      const { matchIndex = 0 } = progress.find(isOf(first)) ?? {};
      return matchIndex > before;
    };
    await simulation.until(isOverwritten, 5_000, 'the second leader at the first');
    scenario.crash(second);
    scenario.separate(first, [second]);
    const third = (): SimNode | undefined =>
      [keeper, ...others].find(({ replica }) => replica?.leads === true);
    await simulation.until(() => third() !== undefined, 10_000, 'a third leader');
    expect(third()).toBe(keeper);
    await simulation.pass(1_000);
    await scenario.finish();
    expect(versionOf(scenario)).toBe(1);
    expect(responses).toMatchObject([{ outcome: Outcome.UNKNOWN }]);
  });
});

function termOf({ replica }: SimNode): number {
  return replica?.raft.status().currentTerm ?? 0;
}

function isOf({ replicaId }: SimNode): (progress: { readonly replicaId: number }) => boolean {
  return (progress) => progress.replicaId === replicaId;
}
