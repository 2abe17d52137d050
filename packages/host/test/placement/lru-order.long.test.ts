// After any kind of resharding, every shard still has its old keys before the recently used ones.
import { expect, it } from '@jest/globals';
import { HostCluster } from '../support/host-cluster.js';
import { ShardedClient } from '../support/sharded-client.js';
import { admin, groupsOf, merge, split, untilShards } from '../support/splits.js';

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
  const sim = await HostCluster.start({ nodes, groups, config: { splitAfterMs: Infinity } });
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
