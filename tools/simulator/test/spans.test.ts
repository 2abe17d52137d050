// Runs in which most of the load is transactions across shards, and most faults aim at their steps.
import { expect, it } from '@jest/globals';
import { planOf } from '../src/run/run-plan.js';
import { Simulation } from '../src/run/simulation.js';

/** With `reset`, no jump of a wall clock excuses an early expiry. */
const wrongClocks = {
  faults: ['faultInSpan', 'wallJump'],
  faultGapMs: 600,
  ttlAfterRestart: 'reset',
};

it.each([
  [
    'three shards',
    { shardCount: 3, splitGapMs: 0, mergeGapMs: 0, ...wrongClocks },
    ['cross-shard commits', 'gathered commits'],
  ],
  [
    'shards that split and merge',
    { shardCount: 1, splitGapMs: 200, mergeGapMs: 200, keyGroups: 'k0 k2', regroupGapMs: 1_500 },
    ['commits during splits', 'commits during merges', 'gathered during splits'],
  ],
])('keeps transactions across %s strictly serializable', async (_, shards, events) => {
  const cluster = {
    nodeCount: 3,
    replicationFactor: 3,
    faults: ['faultInSpan'],
    faultGapMs: 1_200,
  };
  const clients = { spanClients: 6, spanKeys: 6, thinkMs: 50, ttls: 0.2, ttlsMs: [30, 1_000] };
  const load = { steady: true, safetyMs: 5_000, clientCount: 2, callersPerClient: 1 };
  const fixed = { ...cluster, ...clients, ...shards };
  // Any change of timing alters what a seed reaches.
  let unseen = ['commits', 'aborts', ...events];
  for (let seed = 1; seed <= 8 && unseen.length > 0; seed++) {
    const simulation = new Simulation({ ...planOf(seed), ...load, fixed }, undefined);
    const { stats } = await simulation.run();
    const counts = { ...simulation.groups.spans.counts, ...Object.fromEntries(stats.sharding) };
    unseen = unseen.filter((name) => !(counts[name] > 0));
  }
  expect(unseen).toEqual([]);
});
