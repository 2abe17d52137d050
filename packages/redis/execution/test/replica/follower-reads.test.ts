// Linearizable reads on followers and learners, through a forwarded ReadIndex (thesis 6.4).
import { Code, decodeReply, openPolicy, unitOf } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { set } from '../../../../core/host/test/support/host-client.js';
import { groupsOf, split, untilSplit } from '../../../../core/host/test/support/splits.js';
import { anonymous, originOf } from '../../../../server/test/support/origins.js';
import { queryLocally } from '../../src/commands/local-queries.js';
import { query, startCommands } from '../support/command-client.js';

const DECLINED = 'declined';

async function start(options = {}) {
  const started = await startCommands(options);
  const { sim, leader } = started;
  await sim.converge();
  await sim.time.run(100);
  const follower = sim.nodes.find((node) => node !== leader)!;
  /** Starts a command as the Redis port does. The returned array gets its reply. */
  const begin = (node, command) => {
    const args = command.split(' ');
    const units = [unitOf(args)];
    const replies = [];
    const request = { database: 0, protocol: 2, units, scripts: [], suppliesScripts: false };
    queryLocally(node.calls, request, {
      origin: anonymous,
      remainingMs: 5_000,
      done: (result) => replies.push(result ? decodeReply(result.replies[0]) : DECLINED),
    });
    return replies;
  };
  const replyTo = async (replies) => {
    await sim.time.until(() => replies.length > 0, 6_000, 'a reply');
    return replies[0];
  };
  const local = (node, command) => replyTo(begin(node, command));
  return { ...started, follower, begin, replyTo, local };
}

/** Holds back the node's incoming messages of one kind, until `release`. */
function hold(node, kind) {
  const { host } = node.cluster;
  const receive = host.receive.bind(host);
  const held = [];
  let isHeld = true;
  host.receive = (group, message) => {
    if (isHeld && message.kind === kind) held.push({ group, message });
    else receive(group, message);
  };
  const deliver = ({ group, message }) => receive(group, message);
  const release = () => {
    isHeld = false;
    for (const one of held.splice(0)) deliver(one);
  };
  return { held, deliver, release };
}

describe.each(['lease', 'quorum'])('a follower, with %s reads', (reads) => {
  it('returns the latest write without waiting for a heartbeat', async () => {
    const { sim, leader, follower, write, local, client } = await start({ settings: { reads } });
    follower.reachesOthers = false;
    for (let round = 0; round < 20; round++) {
      await write(`SET k ${round}`);
      const sinceMs = sim.time.nowMs;
      expect(await local(follower, 'GET k')).toBe(`${round}`);
      expect(sim.time.nowMs - sinceMs).toBeLessThan(8);
      expect(await client.text(follower, 'k')).toBe(`${round}`);
    }
    expect(follower.replica.lookups.hits).toBe(40);
    expect(leader.replica.lookups.hits).toBe(0);
  });

  it('gets no read index from a deposed leader', async () => {
    const { sim, leader, follower, write, local } = await start({ nodes: 5, settings: { reads } });
    await write('SET k old');
    for (const other of sim.nodes.filter((node) => node !== leader && node !== follower)) {
      sim.cut(leader, other, true);
      sim.cut(follower, other, true);
    }
    // The lease is over, but the leader has not stepped down yet.
    await sim.time.run(150);
    expect(leader.leads).toBe(true);
    expect(await local(follower, 'GET k')).toBe(DECLINED);
  });
});

describe('a read on a follower', () => {
  it('is also served by a learner', async () => {
    const { sim, write, local } = await start({ joiners: 1, config: { splitAfterMs: Infinity } });
    const learner = sim.nodes[3];
    await sim.join(learner);
    await sim.time.run(500);
    await write('SET k v');
    expect(learner.replica.raft.hasVote).toBe(false);
    expect(await local(learner, 'GET k')).toBe('v');
  });

  it('shares one request with the reads of its turn', async () => {
    const { sim, leader, follower, begin, replyTo } = await start();
    const requests = hold(leader, 'readIndexRequest');
    const reads = Array.from({ length: 30 }, () => begin(follower, 'EXISTS k'));
    await sim.time.run(5);
    expect(requests.held).toHaveLength(1);
    requests.release();
    for (const read of reads) expect(await replyTo(read)).toBe(0);
  });

  it('does not join a request that was sent before it arrived', async () => {
    const { sim, follower, write, begin, replyTo } = await start();
    await write('SET k old');
    await sim.converge();
    const responses = hold(follower, 'readIndexResponse');
    const appends = hold(follower, 'appendEntriesRequest');
    const first = begin(follower, 'GET k');
    await sim.time.until(() => responses.held.length === 1, 100, 'a response');
    await write('SET k new');
    const second = begin(follower, 'GET k');
    await sim.time.until(() => responses.held.length === 2, 100, 'another response');
    responses.deliver(responses.held.shift());
    expect(await replyTo(first)).toBe('old');
    responses.release();
    await sim.time.run(5);
    expect(second).toEqual([]);
    appends.release();
    expect(await replyTo(second)).toBe('new');
  });

  it('ignores the response to a request from before a restart', async () => {
    const { sim, follower, write, begin, replyTo } = await start();
    const before = hold(follower, 'readIndexResponse');
    begin(follower, 'GET k');
    await sim.time.until(() => before.held.length === 1, 100, 'a response');
    follower.crash();
    await follower.start();
    await sim.time.until(() => follower.replica.reads.servesAsFollower, 1_000, 'catching up');
    const responses = hold(follower, 'readIndexResponse');
    const appends = hold(follower, 'appendEntriesRequest');
    await write('SET k new');
    const read = begin(follower, 'GET k');
    await sim.time.run(5);
    responses.deliver(before.held[0]);
    await sim.time.run(5);
    responses.release();
    appends.release();
    expect(await replyTo(read)).toBe('new');
  });

  it('repeats a request that was lost', async () => {
    const { sim, leader, follower, begin, replyTo } = await start();
    const requests = hold(leader, 'readIndexRequest');
    const read = begin(follower, 'EXISTS k');
    await sim.time.until(() => requests.held.pop() !== undefined, 100, 'a request');
    requests.release();
    expect(await replyTo(read)).toBe(0);
  });

  it("judges expiry by the leader's time, once the log has recorded it", async () => {
    const { sim, leader, follower, write, local } = await start();
    await write('SET k v PX 30');
    const expiryMs = leader.replica.store.nextExpiryMs();
    for (const node of sim.nodes) node.syncMs = 50;
    // The follower's own estimate of cluster time is only a lower bound.
    follower.replica.clusterClock.stamp = () => 1;
    await sim.time.run(31);
    expect(follower.replica.store.stats().clusterTimeMs).toBeLessThan(expiryMs);
    expect(await local(follower, 'GET k')).toBe(null);
    expect(follower.replica.store.stats().clusterTimeMs).toBeGreaterThanOrEqual(expiryMs);
  });

  it("converts expiry times with the leader's wall clock", async () => {
    const { follower, write, local } = await start();
    follower.wallOffsetMs = 7_000;
    await write('SET k v PXAT 1800000000000');
    expect(await local(follower, 'PEXPIRETIME k')).toBe(1_800_000_000_000);
  });

  it('is checked against the access policy at its read index', async () => {
    const { sim, leader, follower, client, write, begin, replyTo } = await start();
    await write('SET k v');
    await sim.converge();
    const appends = hold(follower, 'appendEntriesRequest');
    const policy = {
      ...openPolicy,
      roles: [{ name: 'app', grants: [{ verb: 'read', prefix: 'public' }] }],
      bindings: [{ principal: 'anonymous', role: 'app' }],
    };
    const call = {
      kind: 'setAccess',
      policy,
      expectedRevision: leader.replica.store.accessRevision(),
    };
    const response = await client.wait((done) => {
      leader.calls.admin(call, originOf('admin/a'), 5_000, done);
    });
    expect(response.result).toBe('accessSet');
    const read = begin(follower, 'GET k');
    await sim.time.run(5);
    appends.release();
    expect((await replyTo(read)).text).toMatch(/^NOPERM/);
  });

  it('is declined if its slot has moved by its read index', async () => {
    const { sim, leader, follower, write, local } = await start({ hasLargeBlocks: true });
    await write('SET k v');
    const { store } = follower.replica;
    const beforeSplit = store.groups();
    await split(sim, leader, 0, 2);
    await untilSplit(sim, 3);
    await sim.time.run(500);
    expect(groupsOf(sim).slots).not.toContain(0);
    expect(await local(follower, 'GET k')).toBe('v');
    // Routing uses the map that the node has when the read arrives, which may be outdated.
    store.groups = () => beforeSplit;
    expect(await local(follower, 'GET k')).toBe(DECLINED);
  });

  it('is forwarded while the follower is far behind, and after it began to wait', async () => {
    const { sim, leader, follower, client, write, local } = await start();
    const appends = hold(follower, 'appendEntriesRequest');
    await write('SET k v');
    expect(await client.text(follower, 'k')).toBe('v');
    expect(leader.replica.lookups.hits).toBe(1);
    expect(await local(follower, 'GET k')).toBe(DECLINED);
    appends.release();
    await sim.time.run(100);
    expect(await local(follower, 'GET k')).toBe('v');
  });

  it('goes to the leader if it is a WATCH, whose registry is there', async () => {
    const { follower, client, local } = await start();
    expect(await local(follower, 'WATCH k')).toBe(DECLINED);
    follower.reachesOthers = false;
    expect((await client.read(follower, [query('WATCH k')])).code).toBe(Code.UNAVAILABLE);
  });
});

describe('a hit on a follower', () => {
  async function full() {
    const started = await start({ settings: { entriesMax: 3 } });
    await started.write('SET a 1', 'SET b 1', 'SET c 1');
    expect(await started.local(started.follower, 'GET a')).toBe('1');
    return started;
  }

  it('reaches the leader with the next ReadIndex request', async () => {
    const { leader, follower, client, read, local } = await full();
    await local(follower, 'EXISTS c');
    await client.write(leader, [set('d', '1')]);
    expect(await read('EXISTS a', 'EXISTS b')).toEqual([1, 0]);
  });

  it('reaches the leader before the write that the follower forwards next', async () => {
    const { follower, client, read } = await full();
    await client.write(follower, [set('d', '1')]);
    expect(await read('EXISTS a', 'EXISTS b')).toEqual([1, 0]);
  });

  it('reaches the leader if no other request follows', async () => {
    const { sim, leader, client, read } = await full();
    await sim.time.run(150);
    await client.write(leader, [set('d', '1')]);
    expect(await read('EXISTS a', 'EXISTS b')).toEqual([1, 0]);
  });
});

describe('a read on the leader', () => {
  it('is served before the call returns, but only while the lease lasts', async () => {
    const { sim, leader, write, begin, replyTo } = await start({ settings: { reads: 'lease' } });
    await write('SET k v');
    sim.isolate(leader, true);
    expect(begin(leader, 'GET k')).toEqual(['v']);
    await sim.time.run(120);
    expect(await replyTo(begin(leader, 'GET k'))).toBe(DECLINED);
  });

  it('reports an expiry only once the log has it', async () => {
    const { sim, leader, write, local } = await start({ settings: { reads: 'lease' } });
    await write('SET k v PX 30');
    const expiryMs = leader.replica.store.nextExpiryMs();
    for (const node of sim.nodes) node.syncMs = 50;
    await sim.time.run(31);
    expect(await local(leader, 'GET k')).toBe(null);
    expect(leader.replica.store.stats().clusterTimeMs).toBeGreaterThanOrEqual(expiryMs);
  });

  it("does not wait for another client's write that is stuck on the disks", async () => {
    const { sim, leader, follower, client, write, local } = await start();
    await write('SET k v');
    for (const node of sim.nodes) node.syncMs = 10_000;
    const responses = [];
    client.send(leader, [set('k', 'stuck')], (response) => responses.push(response));
    await sim.time.run(20);
    expect(await local(leader, 'GET k')).toBe('v');
    expect(await local(follower, 'GET k')).toBe('v');
    expect(responses).toEqual([]);
  });
});
