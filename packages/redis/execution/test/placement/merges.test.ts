import { Code, opFor, SplitHold, slotOfKey } from '@cashe/codec';
import { checkInvariants, shardsOf } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import { CountingClient } from '../../../../core/host/test/support/counting-client.js';
import { leaderOf, replicaOf } from '../../../../core/host/test/support/groups.js';
import { HostClient } from '../../../../core/host/test/support/host-client.js';
import { leave, listed } from '../../../../core/host/test/support/moves.js';
import { Splits } from '../../../../core/host/test/support/placement-parts.js';
import {
  admin,
  checkSlots,
  groupsOf,
  merge,
  split,
  untilShards,
} from '../../../../core/host/test/support/splits.js';
import { execute, multi, query, repliesOf } from '../support/command-client.js';
import { startCluster } from '../support/command-cluster.js';
import { ShardedClient } from '../support/sharded-client.js';

const splitAfterMs = 500;
const longEnoughMs = 6 * splitAfterMs;
const keys = Array.from({ length: 12 }, (_, at) => `key${at}`);
const LOW = keys.find((key) => slotOfKey(key) < 512);
const HIGH = keys.find((key) => slotOfKey(key) >= 512);

async function start(options = {}) {
  const sim = await startCluster({ config: { splitAfterMs }, ...options });
  await sim.waitForLeader();
  return { sim, first: sim.nodes[0], client: new ShardedClient(sim) };
}

/** Two shards, 1 and 2, on a single node unless `options` say otherwise. */
async function halved(options = {}) {
  const started = await start({ nodes: 1, ...options });
  await split(started.sim, started.first, 0, 2);
  await untilShards(started.sim, 2);
  return started;
}

async function remove(sim, nodes) {
  for (const node of nodes) {
    const responses = leave(sim.nodes[0], node);
    await sim.time.until(() => responses.length > 0, 60_000, 'the removal');
    expect(responses[0].result).toBe('removed');
    node.crash();
  }
}

async function untilBalanced(sim) {
  for (let attempt = 0; attempt < 200; attempt++) {
    await sim.time.run(300);
    if ((await listed(sim, sim.nodes[0])).waitsFor.length === 0) return;
  }
  expect((await listed(sim, sim.nodes[0])).waitsFor).toEqual([]);
}

const replicasOf = (sim) =>
  sim.nodes.flatMap(({ cluster }) => [...(cluster?.host.replicas.values() ?? [])]);
const evictions = (sim) =>
  replicasOf(sim).reduce((sum, { store }) => sum + store.stats().evictions, 0);
const shardCount = (sim) => shardsOf(groupsOf(sim)).length;

async function fill(client, count, tag = '') {
  const names = Array.from({ length: count }, (_, at) => `${tag}fill${at}`);
  for (const name of names) await client.run(`SET ${name} 1`);
}

describe('automatic merges', () => {
  it('follow the nodes down to one shard, which splits again into the same groups', async () => {
    const { sim } = await start({ joiners: 4 });
    const client = new CountingClient(sim, keys);
    for (const joiner of sim.nodes.slice(3, 5)) await sim.join(joiner);
    await untilShards(sim, 5);
    await untilBalanced(sim);
    await remove(sim, [sim.nodes[1]]);
    await untilShards(sim, 4);
    await remove(sim, [sim.nodes[3]]);
    await untilShards(sim, 1);
    await untilBalanced(sim);
    const listedGroups = (await listed(sim, sim.nodes[0])).replicas.map(({ group }) => group);
    expect(new Set(listedGroups).size).toBe(2);

    for (const joiner of sim.nodes.slice(5)) await sim.join(joiner);
    await untilShards(sim, 5);
    expect(groupsOf(sim).count).toBe(6);
    client.stop();
    await sim.time.until(() => client.isIdle, 10_000, 'the last write');
    const reader = new ShardedClient(sim);
    for (const key of keys) {
      expect(await reader.run(`GET ${key}`)).toBe(`${client.acknowledged.get(key)}`);
    }
    checkSlots(sim);
  });

  it('wait while cluster.auto_split is off', async () => {
    const { sim, first } = await start({
      nodes: 1,
      joiners: 1,
      settings: { replicationFactor: 1 },
    });
    const set = (autoSplit) =>
      admin(sim, first, { kind: 'changeSettings', changes: { autoSplit } });
    await sim.join(sim.nodes[1]);
    await untilShards(sim, 2);
    await set('off');
    await remove(sim, [sim.nodes[1]]);
    await sim.time.run(longEnoughMs);
    expect(shardCount(sim)).toBe(2);
    await set('auto');
    await untilShards(sim, 1);
  });

  it('ignore a node that is only down', async () => {
    const { sim } = await start({ joiners: 1 });
    await sim.join(sim.nodes[3]);
    await untilShards(sim, 4);
    await untilBalanced(sim);
    sim.nodes[3].crash();
    await sim.time.run(longEnoughMs);
    expect(shardCount(sim)).toBe(4);
  });

  it('leave the number of shards that an operator chose', async () => {
    const { sim, first } = await halved({ joiners: 2, settings: { replicationFactor: 1 } });
    for (const joiner of sim.nodes.slice(1)) await sim.join(joiner);
    await untilShards(sim, 3);
    await untilBalanced(sim);
    expect(await merge(sim, first)).toMatchObject({ result: 'merging' });
    await untilShards(sim, 2);
    await sim.time.run(longEnoughMs);
    expect(shardCount(sim)).toBe(2);
    await remove(sim, sim.nodes.slice(1));
    await sim.time.run(longEnoughMs);
    expect(shardCount(sim)).toBe(2);
  });

  it.each([
    ['by itself', 0, 1],
    ['into more shards than nodes', 3, 3],
  ])('treat a cluster that an older release split %s', async (_, into, left) => {
    const { sim, first } = await start({
      nodes: 1,
      joiners: 1,
      settings: { replicationFactor: 1 },
    });
    // Releases before 0.5.0 recorded no choice with a split.
    const control = { kind: 'splitGroup', group: 0, into: into || 2, nodeUids: [first.nodeUid] };
    first.replica.proposeControl(control, Infinity, () => undefined);
    await sim.join(sim.nodes[1]);
    await untilShards(sim, into || 2);
    await untilBalanced(sim);
    expect(groupsOf(sim).choice).toBeUndefined();
    await remove(sim, [sim.nodes[1]]);
    await untilBalanced(sim);
    expect(shardCount(sim)).toBe(left);
  });
});

describe('a merge', () => {
  it('leaves a shard that returns cached responses and redirects new writes', async () => {
    const { sim, first } = await halved();
    const client = new HostClient(sim, undefined, 2);
    await client.open(first);
    const ops = [opFor.increment(HIGH, {})];
    const { exceptions } = await client.write(first, ops);
    await merge(sim, first, 2, 1);
    await untilShards(sim, 1);
    first.crash();
    await first.start();
    await leaderOf(sim, 2);
    expect(await client.write(first, ops, { sequence: 1 })).toMatchObject({ exceptions });
    const [redirect] = (await client.write(first, ops, { sequence: 2 })).exceptions;
    expect(redirect).toMatchObject({ code: Code.WRONG_GROUP, revision: 1 });
    expect(await new ShardedClient(sim).run(`GET ${HIGH}`)).toBe('1');
  });

  it('into one shard allows any keys in a command, which holds the next split', async () => {
    const { sim, first, client } = await halved({ joiners: 1, settings: { replicationFactor: 1 } });
    await client.run(`SET ${LOW} 1`);
    expect(await client.run(`RENAME ${LOW} ${HIGH}`)).toMatch(/^CROSSSLOT/);
    await merge(sim, first);
    await untilShards(sim, 1);
    expect(await client.run(`RENAME ${LOW} ${HIGH}`)).toBe('OK');
    await sim.join(sim.nodes[1]);
    await sim.time.run(longEnoughMs);
    expect(first.replica.store.settings().splitHolds).toBe(SplitHold.SPANNED_SLOTS);
    expect(shardCount(sim)).toBe(1);
  });

  it('aborts a transaction whose watched key changed in another shard', async () => {
    const { sim, first, client } = await halved();
    await merge(sim, first, 2, 1);
    await untilShards(sim, 1);
    const watcher = new HostClient(sim, undefined, 1);
    await watcher.open(first);
    const [[token]] = repliesOf(await watcher.read(first, [query(`WATCH ${HIGH}`)]));
    const exec = [execute(multi([`SET ${HIGH} mine`], [token]))];
    await split(sim, first, 1, 2);
    await untilShards(sim, 2);
    await client.run(`SET ${HIGH} theirs`);
    // The import of a key that still exists would count as a change by itself.
    await client.run(`DEL ${HIGH}`);
    await merge(sim, first, 2, 1);
    await untilShards(sim, 1);
    expect(repliesOf(await watcher.write(first, exec))).toEqual([
      expect.stringMatching(/^EXECABORT .* cannot tell/),
    ]);
  });

  it('is not undone by a node whose meta group still shows the split before it', async () => {
    const { sim, first } = await halved({ nodes: 3 });
    await merge(sim, first, 2, 1);
    await untilShards(sim, 1);
    const leader = await sim.waitForLeader();
    const late = sim.nodes.find((node) => node !== leader);
    await split(sim, leader, 1, 2);
    await sim.time.until(() => late.replica.store.groups().split !== undefined, 1_000, 'the split');
    late.holdApplying(true);
    await untilShards(sim, 2);
    await merge(sim, leader, 2, 1);
    await untilShards(sim, 1);
    for (const group of [1, 2]) {
      while (!replicaOf(late, group).leads) {
        await admin(sim, leader, { kind: 'transferLeadership', group, nodeId: late.nodeId });
      }
    }
    await sim.time.run(500);
    expect(replicaOf(late, 1).store.slots.state).toMatchObject({ grant: undefined, room: 1024 });
    expect(replicaOf(late, 2).store.slots.state).toMatchObject({ taking: undefined, room: 0 });
  });

  it('does not end on the reports of an earlier merge', async () => {
    const { sim, first } = await halved();
    await merge(sim, first, 2, 1);
    await untilShards(sim, 1);
    const reshard = groupsOf(sim).moves.at(-1).id;
    await split(sim, first, 1, 2);
    await untilShards(sim, 2);
    await merge(sim, first, 2, 1);
    const reported = (group) => ({ slots: group === 1 ? 1024 : 0, isMovingSlots: false, reshard });
    const parts = { clock: { nowMs: () => 0 }, splitAfterMs: Infinity, reported };
    const proposed = [];
    const meta = {
      raft: first.replica.raft,
      store: first.replica.store,
      isSettled: true,
      proposeControl: (control) => proposed.push(control),
    };
    new Splits(parts, meta).step(false);
    expect([groupsOf(sim).split.group, proposed]).toEqual([2, []]);
  });

  it('ends although each shard has only a learner where the other votes', async () => {
    const options = { joiners: 1, settings: { replicationFactor: 1 } };
    const { sim, first } = await halved(options);
    await sim.join(sim.nodes[1]);
    await untilBalanced(sim);
    await admin(sim, first, { kind: 'changeSettings', changes: { replicationFactor: 3 } });
    await untilBalanced(sim);
    const votes = sim.nodes.map((node) => [1, 2].filter((id) => replicaOf(node, id).raft.hasVote));
    expect(votes.sort()).toEqual([[1], [2]]);
    expect(await merge(sim, first)).toMatchObject({ result: 'merging' });
    await untilShards(sim, 1);
    checkSlots(sim);
  });

  it.each([
    ['a single shard', [], 0, 0, /only one shard/],
    ['shards that are no neighbours', [3], 1, 3, /do not own adjacent slots/],
    ['an unknown shard', [2], 7, 0, /shard 7 owns no slots/],
  ])('rejects %s', async (_, [parts], group, into, message) => {
    const { sim, first } = await start({ nodes: 1 });
    if (parts) await split(sim, first, 0, parts);
    await untilShards(sim, parts ?? 1);
    expect(await merge(sim, first, group, into)).toMatchObject({
      code: Code.INVALID_ARGUMENT,
      message: expect.stringMatching(message),
    });
  });
});

describe('memory when three of six nodes leave', () => {
  async function shrink(eviction, counts, meetsMerges = false) {
    const { sim, client } = await start({ joiners: 3, settings: { entriesMax: 400, eviction } });
    for (const joiner of sim.nodes.slice(3)) await sim.join(joiner);
    await untilShards(sim, 6);
    await untilBalanced(sim);
    for (const [tag, count] of Object.entries(counts)) await fill(client, count, tag);
    await sim.time.run(1_500);
    for (const node of sim.nodes.slice(3)) {
      await remove(sim, [node]);
      if (meetsMerges) await sim.time.until(() => !!groupsOf(sim).split, 20_000, 'a merge');
    }
    await untilShards(sim, 1);
    const [{ group }] = shardsOf(groupsOf(sim));
    const hasWarned = sim.nodes.some(({ warnings }) =>
      warnings.has('the data does not fit the remaining nodes'),
    );
    return { kept: replicaOf(sim.nodes[0], group).store.keyCount(), hasWarned };
  }

  it.each([
    ['lru', false],
    ['noeviction', false],
    ['lru', true],
  ])('keeps uneven data that fits under %s (during merges: %s)', async (eviction, meetsMerges) => {
    const counts = { '': 120, [`{${LOW}}`]: 95, [`{${HIGH}}`]: 95 };
    expect(await shrink(eviction, counts, meetsMerges)).toEqual({ kept: 310, hasWarned: false });
  });

  it('evicts the excess, and says so', async () => {
    const { kept, hasWarned } = await shrink('lru', { '': 600 });
    expect(kept).toBeGreaterThan(360);
    expect(hasWarned).toBe(true);
  });
});

describe('memory during a merge', () => {
  it.each(['lru', 'noeviction'])('keeps a nearly full cache under %s', async (eviction) => {
    const { sim, first, client } = await start({
      nodes: 1,
      settings: { entriesMax: 400, eviction },
    });
    await fill(client, 150);
    await fill(client, 240, `{${HIGH}}`);
    await split(sim, first, 0, 3);
    await untilShards(sim, 3);
    let most = 0;
    for (const left of [2, 1]) {
      await merge(sim, first, shardsOf(groupsOf(sim)).at(-1).group);
      await sim.time.until(
        () => {
          const held = replicasOf(sim).reduce((sum, { store }) => sum + store.stats().entries, 0);
          most = Math.max(most, held);
          return groupsOf(sim).split === undefined;
        },
        20_000,
        `${left} shards`,
      );
    }
    await sim.time.run(1_000);
    const { store } = replicaOf(first, 1);
    checkInvariants(store);
    expect([store.keyCount(), evictions(sim)]).toEqual([390, 0]);
    expect(store.slots.state.grant).toBeUndefined();
    // Only the keys of 64 slots exist twice.
    expect(most).toBeLessThan(390 + 240 + 30);
  });

  it.each([
    [30, { result: 'merging' }, 1],
    [130, { code: Code.RESOURCE_EXHAUSTED, message: expect.stringMatching(/would not fit/) }, 2],
  ])('with %i keys on two nodes that hold 100 each', async (count, response, shards) => {
    const settings = { entriesMax: 100, replicationFactor: 1 };
    const { sim, first, client } = await start({ nodes: 1, joiners: 1, settings });
    await sim.join(sim.nodes[1]);
    await untilShards(sim, 2);
    await untilBalanced(sim);
    await sim.time.run(500);
    await fill(client, count);
    await sim.time.run(1_500);
    expect(await merge(sim, first)).toMatchObject(response);
    await untilShards(sim, shards);
    await untilBalanced(sim);
    expect(replicasOf(sim).reduce((sum, { store }) => sum + store.keyCount(), 0)).toBe(count);
    expect(first.replica.store.settings().slotsPerNode).toBe(1024 / shards);
  });

  it('keeps the keys of two shards whose minimum limits exceed the whole cache', async () => {
    const settings = { entriesMax: 1, eviction: 'noeviction' };
    const { sim, first, client } = await halved({ settings });
    for (const key of [LOW, HIGH]) await client.run(`INCR ${key}`);
    await merge(sim, first, 2, 1);
    await untilShards(sim, 1);
    await sim.time.run(1_000);
    const { store } = replicaOf(first, 1);
    expect([store.keyCount(), store.isWithinLimits()]).toEqual([2, false]);
    checkInvariants(store, { merges: 1 });
    expect(() => checkInvariants(store)).toThrow('entriesMax is respected');
  });

  it('moves a reused shard to the nodes of its source before it gets keys', async () => {
    const { sim, first } = await start({
      nodes: 1,
      joiners: 1,
      settings: { replicationFactor: 1 },
    });
    await sim.join(sim.nodes[1]);
    await untilShards(sim, 2);
    await untilBalanced(sim);
    const { group, into } = await merge(sim, first);
    await untilShards(sim, 1);
    await untilBalanced(sim);
    const nodesOf = (shard) => sim.nodes.filter((node) => replicaOf(node, shard) !== undefined);
    const [from] = nodesOf(into);
    const to = sim.nodes.find((node) => !nodesOf(group).includes(node));
    if (from !== to) {
      await admin(sim, first, {
        kind: 'moveReplica',
        group: into,
        from: from.nodeId,
        to: to.nodeId,
      });
      await untilBalanced(sim);
    }
    expect(nodesOf(group)).not.toEqual(nodesOf(into));
    await split(sim, first, into);
    const isTaking = (node) => replicaOf(node, group)?.store.slots.state.taking !== undefined;
    await sim.time.until(() => sim.nodes.some(isTaking), 10_000, 'the import');
    const placed = first.replica.store.placement().filter((one) => one.group === group);
    expect(placed.map(({ nodeUid }) => nodeUid)).toEqual([to.nodeUid]);
    await untilShards(sim, 2);
  });
});
