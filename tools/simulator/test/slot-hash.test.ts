import { expect, it } from '@jest/globals';
import { planOf } from '../src/run/run-plan.js';
import { Simulation } from '../src/run/simulation.js';

it.each([
  ['at bootstrap', { shardCount: 2 }],
  ['online', { shardCount: 1, splitGapMs: 1_000 }],
])('keeps all guarantees of shards that take the hash of Redis %s', async (redisHash, shards) => {
  const cluster = { nodeCount: 3, replicationFactor: 3, splitGapMs: 0, mergeGapMs: 0, redisHash };
  const faults = { faults: ['crashAtHandOff'], faultGapMs: 2_000, regroupGapMs: 500 };
  const clients = {
    spanClients: 1,
    thinkMs: 100,
    keyWatcherCount: 2,
    rogueCount: 0,
    ranges: false,
  };
  const load = { steady: true, safetyMs: 3_000, clientCount: 2, callersPerClient: 1 };
  const fixed = { ...cluster, ...faults, ...clients, ...shards };
  // In some seeds the split comes first, and the hash then stays.
  let hasMovedKeys = false;
  for (let seed = 1; seed <= 8 && !hasMovedKeys; seed++) {
    const simulation = new Simulation({ ...planOf(seed), ...load, fixed }, undefined);
    await simulation.run();
    const { isSplit, meta } = simulation.groups;
    hasMovedKeys = isSplit && meta.ledger.settings.slotHash === 'redis';
  }
  expect(hasMovedKeys).toBe(true);
});
