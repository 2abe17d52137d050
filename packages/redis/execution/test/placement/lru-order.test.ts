// After any kind of resharding, every shard still has its old keys before the recently used ones.
import { expect, it, jest } from '@jest/globals';
import {
  admin,
  groupsOf,
  merge,
  split,
  untilShards,
} from '../../../../core/host/test/support/splits.js';
import { startCluster } from '../support/command-cluster.js';
import { ShardedClient } from '../support/sharded-client.js';

const GENERATIONS = 4;
const KEYS = 60;

/** The generation of each key, least recently used first. */
function generationsOf({ engine: { entries, list, pages } }): number[] {
  const found = [];
  for (let record = list.first(); found.length < entries; record = list.next(record)) {
    const { bytes, valueStart } = pages.peek(record);
    found.push(Number(String.fromCharCode(bytes[valueStart])));
  }
  return found;
}

const replicasOf = (sim) =>
  sim.nodes.flatMap(({ cluster }) => [...(cluster?.host.replicas.values() ?? [])]);

async function splitHalfWay(sim) {
  await split(sim, sim.nodes[0], 0, 2);
  await sim.time.until(() => sim.nodes[0].replica.store.slots.count < 700, 30_000, 'moved slots');
}

it.each([
  [
    'a split whose leader fails',
    3,
    1,
    async (sim) => {
      await splitHalfWay(sim);
      sim.leader().crash();
      await untilShards(sim, 2);
    },
  ],
  [
    'a cancelled split',
    1,
    1,
    async (sim) => {
      await splitHalfWay(sim);
      await admin(sim, sim.nodes[0], { kind: 'cancelReshard' });
      await untilShards(sim, 1);
    },
  ],
  [
    'two merges',
    1,
    3,
    async (sim) => {
      for (const count of [2, 1]) {
        await merge(sim, sim.nodes[0], groupsOf(sim).slots[0]);
        await untilShards(sim, count);
        await sim.time.run(1_500);
      }
    },
  ],
  [
    'a new key group',
    1,
    3,
    async (sim) => {
      await admin(sim, sim.nodes[0], { kind: 'changeSettings', changes: { keyGroups: 'key:*' } });
    },
  ],
])('keeps the LRU order through %s', async (_, nodes, groups, reshard) => {
  const sim = await startCluster({ nodes, groups, config: { splitAfterMs: Infinity } });
  await sim.waitForLeader();
  const client = new ShardedClient(sim);
  for (let generation = 0; generation < GENERATIONS; generation++) {
    for (let at = 0; at < KEYS; at++) await client.run(`SET key:${generation}:${at} ${generation}`);
    await sim.time.run(1_000);
  }
  await reshard(sim);
  await sim.time.run(1_000);
  for (const { store } of replicasOf(sim)) {
    const found = generationsOf(store);
    const sorted = found.toSorted();
    const misplaced = found.filter((generation, at) => generation !== sorted[at]);
    expect(misplaced.length).toBeLessThanOrEqual(found.length / 5);
    // The planner compares these ages between shards.
    const { ageMs } = store.coldKeys(store.stats().clusterTimeMs);
    if (found.length > 0) expect(ageMs).toBeGreaterThan(3_000);
  }
});

it.each([
  ['split', 1, (sim) => split(sim, sim.nodes[0], 0, 2)],
  ['merge', 3, (sim) => merge(sim, sim.nodes[0], groupsOf(sim).slots[0])],
])('keeps an order that only reads have set through a %s', async (_, groups, reshard) => {
  const sim = await startCluster({ nodes: 1, groups, config: { splitAfterMs: Infinity } });
  await sim.waitForLeader();
  const client = new ShardedClient(sim);
  for (let at = 0; at < KEYS; at++) {
    for (let one = 0; one < GENERATIONS; one++) await client.run(`SET key:${one}:${at} ${one}`);
  }
  for (let generation = 0; generation < GENERATIONS; generation++) {
    for (let at = 0; at < KEYS; at++) await client.read(`GET key:${generation}:${at}`);
    await sim.time.run(200);
  }
  await reshard(sim);
  await untilShards(sim, 2);
  await sim.time.run(1_500);
  // A shard that took no part has not logged its reads yet.
  const importers = replicasOf(sim).filter(({ store }) => store.slots.count >= 512);
  expect(importers).not.toEqual([]);
  for (const { store } of importers) {
    const found = generationsOf(store);
    const sorted = found.toSorted();
    const misplaced = found.filter((generation, at) => generation !== sorted[at]);
    expect(misplaced.length).toBeLessThanOrEqual(found.length / 4);
  }
});

it('evicts the keys that were not read before a merge and a split', async () => {
  const sim = await startCluster({
    nodes: 1,
    groups: 4,
    config: { splitAfterMs: Infinity },
    settings: { bytesMax: 1024 * 1024, valueBytesMax: 8192 },
  });
  await sim.waitForLeader();
  await sim.time.run(3_000);
  const client = new ShardedClient(sim);
  const fill = async (generation: number, count: number): Promise<string[]> => {
    const keys = Array.from({ length: count }, (_, at) => `key:${generation}:${at}`);
    for (const key of keys) await client.run(`SET ${key} ${String(generation).repeat(2500)}`);
    await sim.time.run(100);
    return keys;
  };
  const countHits = async (keys: string[]): Promise<number> => {
    let hits = 0;
    for (const key of keys) if ((await client.read(`GET ${key}`)) !== null) hits++;
    return hits;
  };
  const hot = await fill(1, 125);
  const cold = await fill(0, 125);
  await sim.time.run(2_500);
  await countHits(hot);
  await sim.time.run(500);
  await admin(sim, sim.nodes[0], { kind: 'mergeGroup', group: 2, into: 1 });
  await untilShards(sim, 3);
  await sim.time.run(1_000);
  await split(sim, sim.nodes[0], 1, 2);
  await untilShards(sim, 4);
  await sim.time.run(500);
  await fill(2, 200);
  expect(await countHits(cold)).toBeLessThan(100);
  expect(await countHits(hot)).toBe(125);
});

const MANY = 8_000;
const HOT = 400;

/** Starts a merge of shards with cold keys of many ages (value 0) and hot keys (value 1). */
async function startWithHotKeys() {
  const sim = await startCluster({ nodes: 3, groups: 6, config: { splitAfterMs: Infinity } });
  await sim.waitForLeader();
  const client = new ShardedClient(sim);
  for (let at = 0; at < MANY; at += 20) {
    const value = at < MANY - HOT ? 0 : 1;
    const pairs = Array.from({ length: 20 }, (_, one) => `{${at}}${one} ${value}`);
    await client.run(`MSET ${pairs.join(' ')}`);
    await sim.time.run(at === MANY - HOT - 20 ? 1_000 : 10);
  }
  await admin(sim, sim.nodes[0], { kind: 'mergeGroup', group: 2, into: 1 });
  const stores = [1, 3, 4, 5, 6].map(
    (group) => sim.nodes[0].cluster.host.replicas.get(group).store,
  );
  return { sim, stores };
}

it('has cold keys at the front all the while that it restores the order', async () => {
  const { sim, stores } = await startWithHotKeys();
  const [store] = stores;
  await sim.time.until(() => store.slots.count > 340, 30_000, 'the last slots');
  let [coldMin, seenIndex] = [Infinity, 0];
  const isRestored = (): boolean => {
    if (store.appliedIndex > seenIndex)
      coldMin = Math.min(coldMin, generationsOf(store).indexOf(1));
    seenIndex = store.appliedIndex;
    return store.ages.misplaced === 0;
  };
  await sim.time.until(isRestored, 30_000, 'the restored order');
  expect(coldMin).toBeGreaterThan(store.engine.entries / 10);
  expect(generationsOf(store).indexOf(1)).toBeGreaterThan(store.engine.entries * 0.8);
});

it.each([3_000, 2_000])('evicts only cold keys for a limit of %i after a merge', async (limit) => {
  const { sim, stores } = await startWithHotKeys();
  // The reordering starts late, as it does while the node reorders another shard.
  for (const { store } of replicasOf(sim)) {
    const paused = jest.spyOn(store, 'reorderKeys').mockReturnValue(undefined);
    sim.time.at(sim.time.nowMs + 3_000, () => paused.mockRestore());
  }
  await sim.time.until(() => groupsOf(sim).split === undefined, 30_000, 'the merge');
  expect(stores[0].needsReorder()).toBe(true);
  await admin(sim, sim.nodes[0], { kind: 'changeSettings', changes: { entriesMax: limit } });
  const fits = (): boolean => stores.reduce((sum, { engine }) => sum + engine.entries, 0) <= limit;
  await sim.time.until(fits, 10_000, 'the evictions');
  expect(stores.flatMap(generationsOf).filter((value) => value === 1)).toHaveLength(HOT);
});

/** Ends a merge whose reordering never starts, and lowers the limit, so that a plan is held. */
async function startWithHeldPlan() {
  const { sim, stores } = await startWithHotKeys();
  for (const { store } of replicasOf(sim))
    jest.spyOn(store, 'reorderKeys').mockReturnValue(undefined);
  await sim.time.until(() => groupsOf(sim).split === undefined, 30_000, 'the merge');
  await admin(sim, sim.nodes[0], { kind: 'changeSettings', changes: { entriesMax: 2_000 } });
  expect(stores[0].settings().entriesMax).not.toBe(2_000);
  return { sim, store: stores[0] };
}

it('lets no other setting wait for the order', async () => {
  const { sim, store } = await startWithHeldPlan();
  await admin(sim, sim.nodes[0], { kind: 'changeSettings', changes: { eviction: 'noeviction' } });
  expect(store.settings().eviction).toBe('noeviction');
});
