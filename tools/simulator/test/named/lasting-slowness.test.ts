// Nodes that stay slow delay a cluster's work, but never prevent it. `sim --slow` draws further
// cases. Each run fails if a step takes out of proportion to the slowness.
import { expect, it } from '@jest/globals';
import type { Slowness } from '../../src/nemesis/slowness.js';
import { planOf } from '../../src/run/run-plan.js';
import { Simulation } from '../../src/run/simulation.js';
import { checkSlowCluster, type SlowRun } from '../../src/run/slow.js';

const all = (one: Slowness, count = 3): Slowness[] => Array.from({ length: count }, () => one);

async function check(run: SlowRun, shardCount = 1): Promise<void> {
  const nodeCount = run.slowness.length;
  const fixed = { nodeCount, replicationFactor: nodeCount, shardCount };
  const simulation = new Simulation({ ...planOf(1), slow: true, fixed }, undefined);
  const { stats } = await checkSlowCluster(simulation, run);
  expect(stats.calls).toBeGreaterThan(0);
}

it('elects a leader although every event loop is busy', () =>
  check({ slowness: all({ waitMs: 50 }), failure: 'crash' }));

it('elects a leader among three of five slow nodes while two are cut off', () =>
  check({ slowness: all({ waitMs: 200, isIrregular: true }, 5), failure: 'cut' }));

it('elects a leader over slow links, and transfers the leadership', () =>
  check({ slowness: all({ linkMs: 600 }), failure: 'crash', task: 'transfer' }));

it('keeps a leader if all disks are slower than a stall', () =>
  check({ slowness: all({ syncMs: 1_500 }), failure: 'crash' }));

it('keeps a healthy leader whose followers stall for longer than any timeout', () =>
  check({ slowness: [{}, ...all({ waitMs: 2_000 }, 2)] }));

it('keeps a leader whose own stalls could make equally slow disks look faster', () =>
  check({ slowness: all({ syncMs: 3_000, waitMs: 200, iterations: 2 }, 5) }));

it('acknowledges writes to an SDK that waits longer for each than for a silent connection', () =>
  check({ slowness: all({ syncMs: 7_000 }) }));

it('replaces a member over slow links', () =>
  check({ slowness: all({ linkMs: 250 }), task: 'join' }));

it('moves the replicas of several shards between nodes that stall for 2 s', () =>
  check({ slowness: all({ waitMs: 2_000 }), task: 'join' }, 2));

it('takes snapshots on a node whose disk is slower than the quorum', () =>
  check({ slowness: [{ syncMs: 800 }, {}, {}], task: 'compact' }));

it('commits transactions across shards over slow links', () =>
  check({ slowness: all({ linkMs: 600 }), task: 'gathered' }, 2));

it('commits transactions across shards on very slow disks', () =>
  check({ slowness: all({ syncMs: 5_000 }), task: 'span' }, 2));
