// Checks that no hit under a lease is older than an invalidation that has returned, under random
// faults of the holders, the cluster and all clocks.
import { describe, expect, it } from '@jest/globals';
import type { SeededRandom } from '../../src/environment/random.js';
import { Deployment } from './support/deployment.js';
import {
  clusterFaults,
  driftClocks,
  holderFaults,
  jumpWall,
  silences,
} from './support/lease-faults.js';
import { LeasedSite } from './support/leased-site.js';
import { seeds } from './support/seeds.js';

const CALM_UPDATE_COUNT = 5;
const FAULT_COUNT = 2;

async function run(deployment: Deployment, random: SeededRandom): Promise<LeasedSite> {
  const site = new LeasedSite(deployment, random);
  for (const way of ['leader', 'any', 'leader'] as const)
    site.define(await deployment.connect(way));
  const writer = deployment.instances[0]!;
  const updateAfter = (ms: number): Promise<void> =>
    deployment.sleep(ms).then(() => site.update(writer));
  driftClocks(deployment, random);
  const serving = site.serve();
  site.checksDelays = true;
  // These invalidations end as early as they may, so they race with reads and loads.
  for (let left = CALM_UPDATE_COUNT; left > 0; left--) {
    await deployment.sleep(random.between(10, 70));
    await site.update(random.pick(deployment.instances));
  }
  for (let left = FAULT_COUNT; left > 0; left--) {
    await deployment.sleep(random.between(100, 250));
    await Promise.all([
      random.pick(holderFaults)(deployment, random),
      updateAfter(random.below(160)),
    ]);
    await deployment.sleep(100);
    jumpWall(deployment, random);
  }
  site.checksDelays = false;
  site.losesResponses = true;
  for (let left = FAULT_COUNT; left > 0; left--) {
    await deployment.sleep(random.between(100, 250));
    await random.pick(clusterFaults)(deployment, random);
    const silence = random.pick(silences)(deployment, random);
    await Promise.all([silence, site.update(writer), updateAfter(100), updateAfter(250)]);
  }
  await deployment.sleep(100);
  site.close();
  await serving;
  return site;
}

describe.each(seeds(8))('with seed %i', (seed) => {
  it('no leased hit is older than an invalidation that has returned', () =>
    Deployment.run({ shardCount: 1 + (seed % 2) }, seed, async (deployment) => {
      const { counts, violations } = await run(deployment, deployment.simulation.random.fork());
      expect(violations.slice(0, 3)).toEqual([]);
      // An SDK that takes no leases would pass the other checks.
      expect(counts.leasedHits).toBeGreaterThan(counts.reads / 10);
    }));
});
