// Runs in which most of the load is transactions across shards, and most faults aim at their steps.
import { expect, it } from '@jest/globals';
import { planOf } from '../src/run/run-plan.js';
import { Simulation } from '../src/run/simulation.js';

it.each([
  ['three shards', { shardCount: 3, splitGapMs: 0, mergeGapMs: 0 }],
  ['shards that split and merge', { shardCount: 1, splitGapMs: 500, mergeGapMs: 1_000 }],
])('keeps transactions across %s strictly serializable', async (_, shards) => {
  const cluster = {
    nodeCount: 3,
    replicationFactor: 3,
    faults: ['faultInSpan'],
    faultGapMs: 1_200,
  };
  const clients = { spanClients: 6, spanKeys: 6, thinkMs: 50, ttls: 0.2, ttlsMs: [30, 1_000] };
  const load = { steady: true, safetyMs: 5_000, clientCount: 2, callersPerClient: 1 };
  const fixed = { ...cluster, ...clients, ...shards };
  const simulation = new Simulation({ ...planOf(1), ...load, fixed }, undefined);
  await simulation.run();
  const { commits, aborts } = simulation.groups.spans.counts;
  expect(Math.min(commits, aborts)).toBeGreaterThan(0);
});
