// Upgrades a full cache of real processes from the previous release, under checked load from both
// releases' SDKs and from Redis clients. Runs on dist: build first.

import { afterEach, it } from '@jest/globals';
import { CYCLE } from './checked-load.js';
import { closeAll, expectUpgraded, fillSegment, startLoaded } from './mixed-cluster.js';
import { current, previousRelease } from './releases.js';

afterEach(closeAll);

it('replicates, elects and sends snapshots in both directions between the releases', async () => {
  const old = previousRelease();
  const { cluster, step, oldSdk, fill } = await startLoaded(old, 1);
  const catchUp = async (id: string, checkout: string): Promise<void> => {
    await (await cluster.start(id, checkout)).logged('snapshot installed');
  };
  await step(() => cluster.lead('a'), CYCLE);
  await step(() => cluster.upgrade('b'));
  await step(async () => {
    await cluster.compacts('a', fill);
    await catchUp('d', current);
  });
  await step(async () => {
    await cluster.lead('b');
    await cluster.stop('c');
    await fillSegment(oldSdk);
    await cluster.compacts('b', fill);
    await catchUp('c', old);
  });
  await step(() => cluster.lead('a'));
  for (const id of ['c', 'a']) await step(() => cluster.upgrade(id));
  await expectUpgraded(cluster, oldSdk);
  // The new format is now in use, on top of the old one. A restart reads both from disk.
  await step(async () => {}, CYCLE);
  await step(() => cluster.upgrade('b'));
});
