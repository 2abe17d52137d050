// Goal: how far moves are, as a count that grows to its end. Method: a small world that does what
// the planner says.
import { describe, expect, it } from '@jest/globals';
import { replicaProgress } from '../../src/placement/placement-progress.js';
import { PlacementWorld } from '../support/placement-world.js';

/** Each count that was told until all had come about. */
function countsOf(world: PlacementWorld): readonly number[] {
  const counts: number[] = [];
  for (let round = 0; round < 1_000; round++) {
    const { replicasInPlace, replicasWanted } = replicaProgress(world.input);
    expect(replicasWanted).toBe(18);
    if (replicasInPlace !== counts.at(-1)) counts.push(replicasInPlace);
    const { step, waitsFor } = world.round();
    if (step === undefined && waitsFor.length === 0) return counts;
  }
  throw new Error('it does not end');
}

describe('the progress of replicas that move', () => {
  it('grows by one with each, from a node that joined to where all have their share', () => {
    const world = new PlacementWorld({ nodes: 3, keyGroups: 6 });
    world.settle(1_000);
    const joined = world.join();
    joined.isAble = false;
    // Of 18 replicas a fourth node gets four, also while it has yet to catch up with group 0.
    expect(replicaProgress(world.input).replicasInPlace).toBe(14);
    joined.isAble = true;
    expect(countsOf(world)).toEqual([14, 15, 16, 17, 18]);
  });

  it('counts what a node that leaves still has as not in place', () => {
    const world = new PlacementWorld({ nodes: 4, keyGroups: 6 });
    world.settle(1_000);
    const [leaving] = world.hosts;
    const { nodeUid } = leaving!;
    const held = world.replicas.filter((replica) => replica.nodeUid === nodeUid).length;
    leaving!.leaving = true;
    const counts = countsOf(world);
    expect([counts[0], counts.at(-1)]).toEqual([18 - held, 18]);
    expect(counts).toEqual(counts.toSorted((a, b) => a - b));
  });
});
