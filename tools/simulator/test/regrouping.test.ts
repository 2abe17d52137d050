import { expect, it } from '@jest/globals';
import { planOf } from '../src/run/run-plan.js';
import { Simulation } from '../src/run/simulation.js';

it('regroups stored keys under transactions, scans, watches and crashes', async () => {
  const shards = {
    nodeCount: 3,
    replicationFactor: 3,
    shardCount: 3,
    splitGapMs: 0,
    mergeGapMs: 0,
  };
  const faults = { faults: ['crashAtHandOff', 'faultInSpan'], faultGapMs: 2_000 };
  const groups = { keyGroups: 'k1*', regroupGapMs: 300, rogueCount: 0, keyCount: 12 };
  const clients = { spanClients: 2, spanKeys: 6, thinkMs: 100, ranges: true };
  const fixed = {
    ...shards,
    ...faults,
    ...groups,
    ...clients,
    watcherCount: 3,
    keyWatcherCount: 2,
  };
  const load = { steady: true, safetyMs: 4_000, clientCount: 2, callersPerClient: 1 };
  // Any change of timing alters what a seed reaches.
  let unseen = ['regroupings', 'commits during key moves', 'gathered during key moves'];
  for (let seed = 1; seed <= 8 && unseen.length > 0; seed++) {
    const { stats } = await new Simulation({ ...planOf(seed), ...load, fixed }, undefined).run();
    const counts = Object.fromEntries(stats.sharding);
    unseen = unseen.filter((name) => !(counts[name] > 0));
  }
  expect(unseen).toEqual([]);
});
