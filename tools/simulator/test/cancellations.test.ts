// Runs in which the operator keeps starting and cancelling splits and merges, under faults.
import { expect, it } from '@jest/globals';
import { planOf } from '../src/run/run-plan.js';
import { Simulation } from '../src/run/simulation.js';

it.each([1, 2])('keeps every guarantee when changes to %i shards are cancelled', async (shards) => {
  const fixed = {
    ...{ nodeCount: 3, replicationFactor: 3, shardCount: shards },
    ...{ splitGapMs: 300, mergeGapMs: 600, cancelGapMs: 400 },
    ...{ watcherCount: 3, keyWatcherCount: 2 },
  };
  // Any change of timing alters what a seed reaches.
  let cancelled = 0;
  for (let seed = 1; seed <= 8 && cancelled === 0; seed++) {
    await new Simulation({ ...planOf(seed), safetyMs: 4_000, fixed }, (_, line) => {
      if (line.includes('"result":"cancelling"')) cancelled += 1;
    }).run();
  }
  expect(cancelled).toBeGreaterThan(0);
});
