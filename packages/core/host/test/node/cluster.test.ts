// Tests the host's guarantees that involve several replicas, on simulated nodes with virtual time.

import { Code, Consistency, FORMAT_VERSION, Outcome, type WriteResponse } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { anonymous } from '../../../../server/test/support/origins.js';
import type { AdminResponse } from '../../src/ports.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

async function ready(
  options: Parameters<typeof HostCluster.start>[0] = {},
): Promise<{ sim: HostCluster; client: HostClient; leader: SimNode; others: SimNode[] }> {
  const sim = await HostCluster.start(options);
  const leader = await sim.waitForLeader();
  const client = new HostClient(sim);
  await client.open(leader);
  const others = sim.nodes.filter((node) => node !== leader);
  return { sim, client, leader, others };
}

function digests(sim: HostCluster): unknown[] {
  return sim.nodes.filter((node) => node.cluster).map((node) => node.replica.store.digest());
}

describe('request routing', () => {
  it('takes writes and reads on a follower', async () => {
    const { sim, client, others } = await ready();
    const [follower] = others as [SimNode];
    expect(await client.write(follower, [set('a', '1')])).toMatchObject({ code: Code.OK });
    expect(await client.text(follower, 'a')).toBe('1');
    await sim.converge();
    expect(new Set(digests(sim).map((one) => JSON.stringify(one))).size).toBe(1);
  });

  it('rejects a request that would need a second hop as not committed', async () => {
    const { sim, client, leader, others } = await ready();
    const [follower, third] = others as [SimNode, SimNode];
    const response = await client.wait<WriteResponse>((done) => {
      const hop = { kind: 'write', origin: anonymous } as const;
      client.send({ ...third, calls: undefined } as SimNode, [set('a', '1')], () => undefined);
      const batch = {
        kind: 'write',
        transmission: 3,
        group: 0,
        session: client.session,
        sequence: 1,
        firstOutstanding: 1,
        remainingMs: 1000,
        ops: new Uint8Array(9),
      } as const;
      follower.calls?.forwarded({ ...hop, batch }, third, (one) => done(one as WriteResponse));
    });
    expect(response).toMatchObject({ code: Code.NOT_LEADER, outcome: Outcome.NOT_COMMITTED });
    expect(sim.leader()).toBe(leader);
  });

  it('retries a known but unreachable leader until the deadline', async () => {
    const { sim, client, others } = await ready();
    const [follower] = others as [SimNode];
    const query = (remainingMs: number): Promise<AdminResponse> =>
      client.wait((done) =>
        follower.calls?.admin({ kind: 'getSettings' }, anonymous, remainingMs, done),
      );
    follower.reachesOthers = false;
    const startedMs = sim.time.nowMs;
    expect(await query(500)).toMatchObject({ result: 'rejected', code: Code.UNAVAILABLE });
    expect(sim.time.nowMs - startedMs).toBeGreaterThan(300);
    sim.time.at(sim.time.nowMs + 300, () => {
      follower.reachesOthers = true;
    });
    expect(await query(500)).toMatchObject({ result: 'settings' });
  });

  it('serves STALE reads on a follower, with their age', async () => {
    const { sim, client, leader, others } = await ready();
    const [follower] = others as [SimNode];
    await client.write(leader, [set('a', '1')]);
    await sim.converge();
    sim.isolate(follower, true);
    await client.write(leader, [set('a', '2')]);
    await sim.time.run(500);
    const stale = await client.read(follower, ['a'], { consistency: Consistency.STALE });
    expect(Buffer.from(stale.results[0]?.value ?? []).toString()).toBe('1');
    expect(stale.ageMs).toBeGreaterThanOrEqual(400);
    expect(stale.ageMs).toBeLessThanOrEqual(600);
  });
});

describe('exactly-once writes and their three outcomes', () => {
  it('deduplicates a retransmission after failover', async () => {
    const { sim, client, leader } = await ready();
    const first = await client.write(leader, [set('a', '1')]);
    leader.crash();
    const next = await sim.waitForLeader();
    const again = await client.write(next, [set('a', '1')], { sequence: 1 });
    expect(again).toMatchObject({ code: Code.OK, firstRevision: first.firstRevision });
    const read = await client.read(next, ['a']);
    expect(read.results[0]).toMatchObject({ version: 1 });
  });

  it('reports unknown on lost leadership; a retransmission resolves it', async () => {
    const { sim, client, leader } = await ready();
    await client.write(leader, [set('a', '0')]);
    sim.isolate(leader, true);
    const lost = await client.write(leader, [set('a', '1')]);
    expect(lost).toMatchObject({ code: Code.UNKNOWN_OUTCOME, outcome: Outcome.UNKNOWN });
    const next = await sim.waitForLeader(leader);
    const retried = await client.write(next, [set('a', '1')], { sequence: 2 });
    expect(retried).toMatchObject({ code: Code.OK });
    sim.isolate(leader, false);
    await sim.converge();
    expect((await client.read(next, ['a'])).results[0]).toMatchObject({ version: 2 });
  });

  it('keeps every acknowledged write when all nodes crash at once', async () => {
    const { sim, client, leader } = await ready({ seed: 5 });
    for (let i = 0; i < 20; i += 1) await client.write(leader, [set(`k${i}`, `${i}`)]);
    for (const node of sim.nodes) node.crash();
    for (const node of sim.nodes) await node.start();
    const next = await sim.waitForLeader();
    for (let i = 0; i < 20; i += 1) expect(await client.text(next, `k${i}`)).toBe(`${i}`);
  });
});

describe('linearizable reads', () => {
  it('are not served by a leader that lost its quorum', async () => {
    const { sim, client, leader } = await ready();
    await client.write(leader, [set('a', '1')]);
    sim.isolate(leader, true);
    const response = await client.read(leader, ['a']);
    expect(response.code).toBe(Code.NOT_LEADER);
  });
});

describe('a TTL', () => {
  it('expires through the log, on time and on every replica', async () => {
    const { sim, client, leader } = await ready();
    await client.write(leader, [set('a', '1', 100)]);
    await sim.time.run(80);
    expect(await client.text(leader, 'a')).toBe('1');
    await sim.time.run(40);
    expect(await client.text(leader, 'a')).toBeUndefined();
    await sim.time.until(
      () => sim.nodes.every((node) => node.replica.store.stats().entries === 0),
      1_000,
      'removal',
    );
    expect(leader.replica.store.stats().expiries).toBe(1);
  });

  it('is neither restarted nor shortened by a failover', async () => {
    // With `continue`, a restart of TTLs would not affect this key, and so would go unnoticed.
    const { sim, client, leader } = await ready({ settings: { ttlAfterRestart: 'reset' } });
    await client.write(leader, [set('a', '1', 3_000)]);
    await sim.time.run(1_000);
    leader.crash();
    const next = await sim.waitForLeader();
    const left = (await client.read(next, ['a'])).results[0]?.ttlMs ?? 0;
    expect(left).toBeGreaterThan(1_000);
    expect(left).toBeLessThanOrEqual(2_000);
    await sim.time.run(left);
    expect(await client.text(next, 'a')).toBeUndefined();
  });

  it('of 60 minutes stays correct after 59 idle minutes and a failover', async () => {
    const { sim, client, leader } = await ready({ config: { tickMs: 10 } });
    await client.write(leader, [set('a', '1', 3_600_000)]);
    sim.isolate(leader, false);
    // Simulating an hour of ticks is slow, so advance all nodes' clocks in one step.
    sim.time.nowMs += 59 * 60_000;
    await sim.time.run(500);
    leader.crash();
    const next = await sim.waitForLeader();
    const left = (await client.read(next, ['a'])).results[0]?.ttlMs ?? 0;
    expect(left).toBeGreaterThan(40_000);
    expect(left).toBeLessThanOrEqual(60_000);
  });

  it('restarts after all nodes were down, even with a wall clock in 2099', async () => {
    const { sim, client, leader } = await ready({ settings: { ttlAfterRestart: 'reset' } });
    await client.write(leader, [set('a', '1', 10_000)]);
    await sim.time.run(5_000);
    for (const node of sim.nodes) node.crash();
    for (const node of sim.nodes) {
      node.wallOffsetMs = 76 * 365 * 86_400_000;
      await node.start();
    }
    const next = await sim.waitForLeader();
    const left = (await client.read(next, ['a'])).results[0]?.ttlMs ?? 0;
    expect(left).toBeGreaterThan(9_000);
    expect(left).toBeLessThanOrEqual(10_000);
  });
});

describe('slow disks', () => {
  it('on both followers stop writes, not reads, and cause no election', async () => {
    const { sim, client, leader, others } = await ready();
    await client.write(leader, [set('a', '1')]);
    const { term } = leader.replica;
    for (const node of others) node.syncMs = 2_000;
    const started = sim.time.nowMs;
    const box: WriteResponse[] = [];
    client.send(leader, [set('a', '2')], (response) => box.push(response));
    await sim.time.run(1_500);
    expect(box).toEqual([]);
    expect(await client.text(leader, 'a')).toBe('1');
    await sim.time.until(() => box.length > 0, 5_000, 'the write');
    expect(box[0]).toMatchObject({ code: Code.OK });
    expect(sim.time.nowMs - started).toBeGreaterThanOrEqual(2_000);
    expect(sim.leader()?.replica.term).toBe(term);
  });

  it('on the leader transfer leadership to a follower with a healthy disk', async () => {
    const { sim, client, leader } = await ready();
    leader.syncMs = 60_000;
    const responses: WriteResponse[] = [];
    for (let i = 0; i < 12; i += 1) {
      client.send(leader, [set('a', `${i}`)], (response) => responses.push(response));
      await sim.time.run(100);
    }
    const next = await sim.waitForLeader(leader);
    expect(next).not.toBe(leader);
    await sim.time.until(() => responses.length === 12, 1_000, 'every response');
    expect(responses.map((response) => response.code)).not.toContain(Code.UNSPECIFIED);
    const over = { sequence: 12, firstOutstanding: 12 };
    const last = await client.write(next, [set('a', '11')], over);
    expect(last).toMatchObject({ code: Code.OK });
  });
});

describe('a paused process', () => {
  it('does not campaign before it has drained its sockets', async () => {
    const { sim, client, leader, others } = await ready();
    const [stopped] = others as [SimNode];
    await client.write(leader, [set('a', '1')]);
    const { term } = leader.replica;
    const quiet: unknown[] = [];
    const { raft } = stopped.replica;
    const real = raft.tick.bind(raft);
    stopped.pause();
    await sim.time.run(3_000);
    raft.tick = (isBeat, mayHaveUnread) => {
      quiet.push(mayHaveUnread);
      real(isBeat, mayHaveUnread);
    };
    stopped.resume();
    await sim.time.run(500);
    expect(quiet.slice(0, 3)).toEqual([true, true, false]);
    expect(sim.leader()?.replica.term).toBe(term);
  });

  it('that was leader serves no read without confirming leadership', async () => {
    const { sim, client, leader } = await ready();
    await client.write(leader, [set('a', '1')]);
    leader.pause();
    const next = await sim.waitForLeader(leader);
    await client.write(next, [set('a', '2')]);
    leader.resume();
    const response = await client.read(leader, ['a']);
    const text = Buffer.from(response.results[0]?.value ?? []).toString();
    expect(response.code === Code.NOT_LEADER || text === '2').toBe(true);
  });

  it('with a stalled disk is not ready unless it leads', async () => {
    const { sim, client, leader, others } = await ready();
    for (const node of others) node.syncMs = 2_000;
    client.send(leader, [set('a', '1')], () => undefined);
    await sim.time.run(1_500);
    expect(sim.nodes.map((node) => node.calls?.serving())).toEqual(
      sim.nodes.map((node) => node === leader),
    );
  });
});

describe('snapshots', () => {
  it('restore a node that was down too long, with sessions and LRU order', async () => {
    const config = { snapshotTriggerBytes: 20_000, tailBytesMax: 8_000, followerLogBytesMax: 0 };
    const { sim, client, leader, others } = await ready({ config });
    const [away] = others as [SimNode];
    away.crash();
    const value = 'v'.repeat(200);
    for (let i = 0; i < 300; i += 1) {
      const response = await client.write(leader, [set(`k${i % 50}`, `${value}${i}`)]);
      expect(response.code).toBe(Code.OK);
    }
    expect(leader.replica.snapshotIndex).toBeGreaterThan(0);
    await away.start();
    await sim.converge();
    expect(away.replica.snapshotIndex).toBeGreaterThan(0);
    expect(new Set(digests(sim).map((one) => JSON.stringify(one))).size).toBe(1);
    // The node can take over, because the snapshot included the sessions.
    leader.crash();
    const next = await sim.waitForLeader();
    const again = await client.write(next, [set('k49', `${value}299`)], { sequence: 300 });
    expect(again).toMatchObject({ code: Code.OK });
    expect((await client.read(next, ['k49'])).results[0]).toMatchObject({ version: 6 });
  });

  it('survive a crash of all nodes', async () => {
    const config = { snapshotTriggerBytes: 10_000, tailBytesMax: 4_000 };
    const { sim, client, leader } = await ready({ config, seed: 9 });
    for (let i = 0; i < 200; i += 1) await client.write(leader, [set(`k${i}`, 'v'.repeat(150))]);
    const before = leader.replica.store.digest();
    await sim.converge();
    for (const node of sim.nodes) node.crash();
    for (const node of sim.nodes) await node.start();
    const next = await sim.waitForLeader();
    expect(next.replica.snapshotIndex).toBeGreaterThan(0);
    expect(await client.text(next, 'k0')).toBe('v'.repeat(150));
    expect(await client.text(next, 'k199')).toBe('v'.repeat(150));
    expect(next.replica.store.digestAt(before.index) ?? before).toEqual(before);
  });
});

describe('admission', () => {
  it('gives a joining node an unused replica id, even with an empty log', async () => {
    const sim = await HostCluster.start({ nodes: 5 });
    const leader = await sim.waitForLeader();
    const call = {
      kind: 'addMember',
      nodeId: 'late',
      nodeUid: 'f'.repeat(32),
      clientAddress: 'late:3000',
      raftAddress: 'late:4000',
      formatVersionMax: FORMAT_VERSION,
      clusterId: '',
      rejoin: false,
      roomBytes: 0,
      zone: '',
    } as const;
    const client = new HostClient(sim);
    const startedMs = sim.time.nowMs;
    const response = await client.wait<AdminResponse>((done) =>
      leader.calls?.admin(call, anonymous, 5_000, done),
    );
    expect(response).toMatchObject({ result: 'added' });
    expect(response.result === 'added' ? response.replicaId : 0).toBeGreaterThan(5);
    // A replica id is the index of the entry that admits it. The leader must pad the log past the
    // used ids in one step, instead of retrying at each index.
    expect(sim.time.nowMs - startedMs).toBeLessThan(300);
  });
});

describe('a removed node', () => {
  it('that is still in its own configuration asks all known peers', async () => {
    const removed = 3;
    const before = { voters: [1, 2], votersOutgoing: [], learners: [removed], replicaIdMax: 4 };
    const after = { ...before, voters: [4], learners: [] };
    const sim = await HostCluster.start({
      nodes: 4,
      configurationOf: (replicaId) => (replicaId === 4 ? after : before),
    });
    const [first, second, learner, knowing] = sim.nodes as [SimNode, SimNode, SimNode, SimNode];
    // Crash the only voters that the removed learner knows of. Only their replacement can now tell
    // it of its removal.
    first.crash();
    second.crash();
    expect(await sim.waitForLeader()).toBe(knowing);
    await sim.time.until(() => learner.removed, 2_000, 'the learner hears that it was removed');
    expect(sim.nodes.map((node) => node.removed)).toEqual([false, false, true, false]);
    expect(learner.failure).toBeUndefined();
  });
});

describe('replica divergence', () => {
  it('stops the replica that differs from the majority', async () => {
    const { sim, client, leader, others } = await ready({ config: { digestEntries: 5 } });
    const [odd] = others as [SimNode];
    // Corrupt one replica's state with an entry that the others never had.
    const { store } = odd.replica;
    const real = store.digestAt.bind(store);
    store.digestAt = (index) => {
      const digest = real(index);
      return digest && { ...digest, low: (digest.low + 1) >>> 0 };
    };
    for (let i = 0; i < 20; i += 1) await client.write(leader, [set('a', `${i}`)]);
    await sim.time.run(100);
    expect(odd.failure?.message).toContain('differs from the majority');
    expect(sim.nodes.filter((node) => node !== odd).map((node) => node.failure)).toEqual([
      undefined,
      undefined,
    ]);
  });
});
