// Checks against a model database that an invalidation is final, and that near reads are as recent
// as their call, scope or bound. `CACHING_SEEDS=100` searches further from `TEST_SEED`.
import { describe, expect, it } from '@jest/globals';
import type { Swarm } from '../../src/run/swarm.js';
import { Deployment } from './support/deployment.js';
import {
  type Fault,
  failover,
  partition,
  pause,
  regroup,
  splitOrMerge,
  transfer,
} from './support/faults.js';
import type { Instance } from './support/instance.js';
import { seeds } from './support/seeds.js';
import { Shop } from './support/shop.js';

const cases: [string, Partial<Swarm>, Fault[]][] = [
  ['paused clients and eviction', { entriesMax: 20 }, [pause, pause, pause, pause]],
  ['failovers of one shard', {}, [failover, transfer, partition, pause, failover]],
  ['failovers of three shards', { shardCount: 3 }, [failover, partition, transfer, pause]],
  ['splits and merges', {}, [splitOrMerge, splitOrMerge, pause, splitOrMerge, failover]],
  ['changes of the key groups', { shardCount: 2 }, [regroup, regroup]],
];

/** Returns the outcomes that have been too rare for the run to say much about them. */
function rareIn(shop: Shop, instances: readonly Instance[]): [string, number][] {
  const total = (outcome: 'stored' | 'rejected'): number =>
    instances.reduce((sum, { stores }) => sum + stores[outcome], 0);
  return Object.entries({
    storedLoads: total('stored'),
    rejectedStores: total('rejected'),
    refreshes: shop.counts.refreshes,
    nearHits: shop.localHits('near'),
    boundedHits: shop.localHits('bounded'),
  }).filter(([, count]) => count < 20);
}

describe.each(seeds(1))('with seed %i, an application reads nothing outdated', (seed) => {
  it.each(cases)('during %s', (_name, fixed, faults) =>
    Deployment.run(fixed, seed, async (deployment) => {
      const { instances, simulation } = deployment;
      const random = simulation.random.fork();
      const shop = new Shop(deployment);
      for (const way of ['leader', 'any', 'leader'] as const) await deployment.connect(way);
      let isOpen = true;
      const serving = instances.map((instance) => shop.serve(instance, () => isOpen));
      const awaitUpdates = async (count: number): Promise<void> => {
        const target = shop.counts.updates + count;
        while (shop.counts.updates < target) await deployment.sleep(20);
        expect(shop.violations).toEqual([]);
      };
      for (const fault of faults) {
        await awaitUpdates(12);
        await fault(deployment, random);
      }
      await awaitUpdates(20);
      for (let left = 10; left > 0 && rareIn(shop, instances).length > 0; left--)
        await awaitUpdates(10);
      isOpen = false;
      await Promise.all(serving);
      expect(shop.violations).toEqual([]);
      expect(rareIn(shop, instances)).toEqual([]);
      expect(shop.counts.failures).toBeLessThan(shop.counts.reads / 100);
    }),
  );
});
