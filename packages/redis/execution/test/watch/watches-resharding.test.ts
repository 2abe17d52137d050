import { Code, INTEGER_MAX, opFor, slotOfKey } from '@cashe/codec';
import { SlotHistory } from '@cashe/host';
import { describe, expect, it, jest } from '@jest/globals';
import { CountingClient } from '../../../../core/host/test/support/counting-client.js';
import { leaderOf, replicaOf } from '../../../../core/host/test/support/groups.js';
import { HostClient } from '../../../../core/host/test/support/host-client.js';
import { leave, listed } from '../../../../core/host/test/support/moves.js';
import {
  admin,
  groupsOf,
  merge,
  split,
  untilShards,
  untilSplit,
} from '../../../../core/host/test/support/splits.js';
import { Watcher } from '../../../../core/host/test/support/watcher.js';
import { originOf } from '../../../../server/test/support/origins.js';
import { startCluster } from '../support/command-cluster.js';
import { ShardedClient } from '../support/sharded-client.js';

const keys = Array.from({ length: 12 }, (_, at) => `key${at}`);
/** The key in the highest slot moves in every split of its shard. */
const [mover] = keys.toSorted((a, b) => slotOfKey(b) - slotOfKey(a));

/** Each key is a counter, so its changes must be exactly 1, 2, 3 and so on. */
async function expectEveryChange(sim, client, watcher, watched) {
  const counts = watched.map((key) => client.acknowledged.get(key));
  const total = counts.reduce((sum, count) => sum + count);
  const isDone = () =>
    watcher.changes.length >= total || watcher.gaps.length + watcher.ends.length > 0;
  await sim.time.until(isDone, 20_000, 'all changes');
  expect([...watcher.gaps, ...watcher.ends]).toEqual([]);
  const { texts } = watcher;
  watched.forEach((key, at) => {
    const expected = Array.from({ length: counts[at] }, (_, count) => `set ${key}=${count + 1}`);
    expect(texts.filter((text) => text.startsWith(`set ${key}=`))).toEqual(expected);
  });
}

async function watched(options) {
  const sim = await startCluster(options);
  await sim.waitForLeader();
  const all = new Watcher(sim, { prefix: 'key' });
  const one = new Watcher(sim, { prefix: mover, isKey: true });
  for (const watcher of [all, one]) await watcher.at(sim.nodes[0]);
  const client = new CountingClient(sim, keys);
  const stop = async () => {
    client.stop();
    await sim.time.until(() => client.isIdle, 10_000, 'the last write');
  };
  const check = async () => {
    await stop();
    expect(client.redirected).toBeGreaterThan(0);
    await expectEveryChange(sim, client, all, keys);
    await expectEveryChange(sim, client, one, [mover]);
  };
  return { sim, all, one, stop, check };
}

async function untilBalanced(sim) {
  let waitsFor = ['not asked yet'];
  for (let attempt = 0; attempt < 60 && waitsFor.length > 0; attempt++) {
    await sim.time.run(300);
    ({ waitsFor } = await listed(sim, sim.nodes[0]));
  }
  expect(waitsFor).toEqual([]);
}

async function splitTwice(sim) {
  await split(sim, sim.nodes[0], 0, 2);
  await untilSplit(sim, 3);
  await sim.time.run(300);
  await split(sim, sim.nodes[0], 2, 3);
  await untilSplit(sim, 5);
  await sim.time.run(300);
}

/** Takes the highest slots from group 1 to 2 and back, twice, and ends with three shards. */
async function goBackAndForth(sim, through = sim.nodes[0]) {
  for (const [change, shards] of [
    [() => merge(sim, through, 2, 1), 1],
    [() => split(sim, through, 1, 2), 2],
    [() => merge(sim, through, 2, 1), 1],
    [() => split(sim, through, 1, 3), 3],
  ]) {
    await change();
    await untilShards(sim, shards);
    await sim.time.run(150);
  }
}

describe('a watch during merges', () => {
  async function halved() {
    const started = await watched();
    await split(started.sim, started.sim.nodes[0], 0, 2);
    await untilShards(started.sim, 2);
    await started.sim.time.run(300);
    return started;
  }

  it('follows slots that leave a shard and return', async () => {
    const { sim, all, one, check } = await halved();
    await goBackAndForth(sim);
    await check();
    expect([...all.ends, ...one.ends]).toEqual([]);
  });

  it('keeps each key in order for a watcher that is slow while slots return', async () => {
    const { sim, all, one, check } = await halved();
    for (const watcher of [all, one]) watcher.isHeld = true;
    await goBackAndForth(sim);
    for (const watcher of [all, one]) watcher.release();
    await check();
  });

  it('resumes from before several merges, and repeats nothing when it resumes again', async () => {
    const { sim, all, one, stop, check } = await halved();
    const others = [
      new Watcher(sim, { prefix: 'key' }),
      new Watcher(sim, { prefix: mover, isKey: true }),
    ];
    for (const other of others) await other.at(sim.nodes[2]);
    await merge(sim, sim.nodes[0], 2, 1);
    await untilShards(sim, 1);
    await sim.time.run(500);
    for (const watcher of [all, one]) watcher.stop();
    await split(sim, sim.nodes[0], 1, 2);
    await untilShards(sim, 2);
    await goBackAndForth(sim);
    await merge(sim, sim.nodes[0], 3, 2);
    await untilShards(sim, 2);
    for (const watcher of [all, one]) await watcher.at(sim.nodes[1]);
    await stop();
    await sim.time.run(1_000);
    for (const watcher of [all, one]) await watcher.at(sim.nodes[2]);
    await sim.time.run(500);
    await check();
  });

  it('does not go back in a reused shard whose split records an earlier revision', async () => {
    const { sim, check } = await halved();
    const [node] = sim.nodes;
    await merge(sim, node, 2, 1);
    await untilShards(sim, 1);
    await sim.time.run(500);
    const { lastId } = node.calls.slotHistory();
    jest.spyOn(node.calls, 'slotHistory').mockImplementation(() => {
      const groups = node.replica.store.groups();
      const earlier = (move) =>
        move.id > lastId ? { ...move, revision: move.revision - 3 } : move;
      return new SlotHistory(groups, groups.moves.map(earlier));
    });
    await split(sim, node, 1, 2);
    await untilShards(sim, 2);
    await check();
  });

  /** Group 3 splits off from group 2, gets a write, and merges back. */
  async function cameAndWent() {
    const sim = await startCluster({ nodes: 1, groups: 2 });
    const node = await sim.waitForLeader();
    // Shards keep a history only while somebody watches.
    await new Watcher(sim).at(node);
    await split(sim, node, 2, 2);
    await untilShards(sim, 3);
    await sim.time.run(300);
    const client = new ShardedClient(sim);
    const stayer = [...'abcdefghijklmnop'].find((key) => groupsOf(sim).slots[slotOfKey(key)] === 2);
    for (const key of [mover, stayer, stayer]) await client.run(`INCR ${key}`);
    const beforeMerge = [1, 2].map((group) => {
      return { group, revision: replicaOf(node, group).store.revision + 1, ordinal: 0 };
    });
    await merge(sim, node, 3, 2);
    await untilShards(sim, 2);
    const resume = async (watcher) => {
      await watcher.at(node);
      await client.run(`INCR ${mover}`);
      await sim.time.run(500);
      return [...watcher.texts, ...watcher.gaps];
    };
    return { sim, node, beforeMerge, resume };
  }

  it('resumes in a shard that came and went without its knowledge', async () => {
    const { sim, beforeMerge, resume } = await cameAndWent();
    // The merge has recorded an earlier report of the target's revision.
    expect([groupsOf(sim).moves.at(-1).revision, beforeMerge[1].revision]).toEqual([0, 3]);
    const watcher = new Watcher(sim);
    watcher.goOnFrom(beforeMerge);
    expect(await resume(watcher)).toEqual([`set ${mover}=1`, `set ${mover}=2`]);
  });

  it('does not resume in a shard that had retired when the watch began', async () => {
    const { sim, node, resume } = await cameAndWent();
    const watcher = new Watcher(sim);
    await watcher.at(node);
    expect(await resume(watcher)).toEqual([`set ${mover}=2`]);
  });

  it('ends a resumed position in a shard that never had the key', async () => {
    const { sim, node, resume } = await cameAndWent();
    const watcher = new Watcher(sim, { prefix: mover, isKey: true });
    await watcher.at(node);
    watcher.goOnFrom([{ group: 1, revision: 1, ordinal: 0 }]);
    await resume(watcher);
    expect(watcher.positions.find(({ group }) => group === 1).revision).toBeGreaterThan(2 ** 52);
    expect(await resume(watcher)).toEqual([`set ${mover}=2`, `set ${mover}=3`]);
  });

  it('ends such a position too if its node learns of the shard only later', async () => {
    const sim = await startCluster();
    const leader = await sim.waitForLeader();
    const late = sim.nodes.find((node) => node !== leader);
    const watcher = new Watcher(sim, { prefix: mover, isKey: true });
    await watcher.at(late);
    watcher.stop();
    watcher.goOnFrom([...watcher.positions, { group: 1, revision: 1, ordinal: 0 }]);
    await watcher.at(late);
    await split(sim, leader, 0, 2);
    await untilShards(sim, 2);
    await new ShardedClient(sim).run(`INCR ${mover}`);
    await sim.time.run(6_000);
    expect([watcher.texts, watcher.gaps]).toEqual([[`set ${mover}=1`], []]);
    expect(watcher.positions.find(({ group }) => group === 1).revision).toBeGreaterThan(2 ** 52);
  });

  it('reports a gap for changes that a retired shard no longer has', async () => {
    const sim = await startCluster({ nodes: 1, groups: 2 });
    const node = await sim.waitForLeader();
    const watcher = new Watcher(sim);
    await watcher.at(node);
    watcher.stop();
    await sim.time.run(61_000);
    await new ShardedClient(sim).run(`SET ${mover} 1`);
    await merge(sim, node, 2, 1);
    await untilShards(sim, 1);
    watcher.goOnFrom([{ group: 1, revision: replicaOf(node, 1).store.revision + 1, ordinal: 0 }]);
    await watcher.at(node);
    await sim.time.run(500);
    expect(watcher.gaps).toEqual(['compacted']);
  });

  it('delays the changes of a merge that its node has not learned of', async () => {
    const { sim, all, one, check } = await halved();
    const leader = await sim.waitForLeader();
    const late = sim.nodes.find((node) => node !== leader);
    for (const watcher of [all, one]) await watcher.at(late);
    for (const group of [1, 2]) {
      await admin(sim, leader, { kind: 'transferLeadership', group, nodeId: leader.nodeId });
    }
    late.holdApplying(true);
    // Only the source's changes wait, so the target's could overtake them.
    all.heldKey = mover;
    await sim.time.run(200);
    await merge(sim, leader, 2, 1);
    await untilShards(sim, 1);
    await sim.time.run(200);
    all.release();
    await sim.time.run(200);
    late.holdApplying(false);
    await check();
  });
});

describe('a watch during resharding', () => {
  it.each([3, 1])('has no gap while %i nodes grow to 6 and shrink', async (factor) => {
    const { sim, all, one, check } = await watched({
      nodes: factor,
      joiners: 6 - factor,
      settings: { replicationFactor: factor },
      config: { splitAfterMs: 1_000 },
    });
    for (const joiner of sim.nodes.slice(factor)) await sim.join(joiner);
    await sim.time.until(() => groupsOf(sim).count > 1, 10_000, 'the split');
    await untilBalanced(sim);
    for (const node of sim.nodes.slice(1, 4)) {
      const responses = leave(sim.nodes[0], node);
      await sim.time.until(() => responses.length > 0, 60_000, 'the removal');
      expect(responses[0].result).toBe('removed');
    }
    if (factor === 3) await untilShards(sim, 1);
    await check();
    expect([...all.ends, ...one.ends]).toEqual([]);
  });

  it('keeps each key in order for a watcher that is slow during two splits', async () => {
    const { sim, all, one, check } = await watched();
    for (const watcher of [all, one]) watcher.isHeld = true;
    await splitTwice(sim);
    for (const watcher of [all, one]) watcher.release();
    await check();
  });

  it('resumes from before two splits, and again after the old shards are drained', async () => {
    const { sim, all, one, stop, check } = await watched();
    for (const watcher of [all, one]) watcher.stop();
    await splitTwice(sim);
    for (const watcher of [all, one]) await watcher.at(sim.nodes[1]);
    await stop();
    await sim.time.run(1_000);
    for (const { positions } of [all, one]) expect(positions[0].revision).toBeGreaterThan(2 ** 52);
    for (const watcher of [all, one]) await watcher.at(sim.nodes[2]);
    await sim.time.run(500);
    // Older releases did not name the move in the position of a drained shard.
    for (const watcher of [all, one]) {
      const drained = watcher.positions.filter(({ revision }) => revision > 2 ** 52);
      watcher.goOnFrom(drained.map((position) => ({ ...position, revision: INTEGER_MAX })));
      await watcher.at(sim.nodes[0]);
    }
    await sim.time.run(500);
    await check();
  });

  it('outlasts the initial access policy of a new shard', async () => {
    const admin = { name: 'admin', grants: [{ verb: 'admin', prefix: '' }] };
    const reader = { name: 'reader', grants: [{ verb: 'read', prefix: '' }] };
    const access = {
      roles: [admin, reader],
      bindings: [{ principal: 'admin/a', role: 'admin' }],
      tokens: [],
    };
    const sim = await startCluster({ access });
    const leader = await sim.waitForLeader();
    const bindings = [...access.bindings, { principal: 'client/app', role: 'reader' }];
    const call = { kind: 'setAccess', policy: { ...access, bindings }, expectedRevision: 1 };
    await new HostClient(sim).wait((done) => {
      leader.calls.admin(call, originOf('admin/a'), 5_000, done);
    });
    const watcher = new Watcher(sim, {}, originOf('client/app'));
    await watcher.at(leader);
    await split(sim, leader, 0, 3);
    await untilSplit(sim, 4);
    await sim.time.run(500);
    expect(watcher.ends).toEqual([]);
    expect(watcher.positions).toHaveLength(4);
  });

  it('never loses an expiry silently while slots move', async () => {
    const sim = await startCluster();
    const leader = await leaderOf(sim, 0);
    const many = Array.from({ length: 150 }, (_, at) => `ttl${at}`);
    const watchers = many.map((prefix) => new Watcher(sim, { prefix, isKey: true }));
    for (const watcher of watchers) watcher.start(leader);
    await sim.time.until(() => watchers.every(({ parts }) => parts > 0), 5_000, 'the watches');
    const client = new HostClient(sim);
    await client.open(leader);
    const ops = many.map((key, at) => opFor.set(key, new Uint8Array(1), 1 + 4 * at));
    expect((await client.write(leader, ops)).code).toBe(Code.OK);
    await split(sim, leader, 0, 2);
    await untilSplit(sim, 3);
    await sim.time.run(3_000);
    expect(groupsOf(sim).count).toBe(3);
    const silent = watchers.filter(({ changes, gaps }) => changes.length < 2 && gaps.length === 0);
    expect(silent.map(({ texts }) => texts)).toEqual([]);
  });
});

it.each([
  [{}, { slotHash: 'redis' }],
  [{ slotHash: 'redis' }, { slotHash: 'murmur3' }],
  [{}, { keyGroups: 'key*' }],
])('resumes from before a split and a merge when %j has become %j', async (before, after) => {
  const sim = await startCluster({ nodes: 1, settings: before });
  const node = await sim.waitForLeader();
  const client = new ShardedClient(sim);
  await new Watcher(sim, { prefix: 'key' }).at(node);
  const watchers = keys.map((prefix) => new Watcher(sim, { prefix, isKey: true }));
  for (const watcher of watchers) {
    await watcher.at(node);
    watcher.stop();
  }
  await split(sim, node, 0, 2);
  await untilShards(sim, 2);
  for (const key of keys) await client.run(`SET ${key} 1`);
  await sim.time.run(1_500);
  await merge(sim, node, 2, 1);
  await untilShards(sim, 1);
  await admin(sim, node, { kind: 'changeSettings', changes: after });
  expect(node.replica.store.settings()).toMatchObject(after);
  for (const [at, watcher] of watchers.entries()) {
    await watcher.at(node);
    await client.run(`SET ${keys[at]} 2`);
    await sim.time.until(() => watcher.texts.at(-1)?.endsWith('=2'), 5_000, 'the last change');
    if (watcher.gaps.length === 0) expect(watcher.texts).toHaveLength(2);
  }
});
