// Rebalancing progress is a count that only grows until it is complete. Uses the placement model.
import { describe, expect, it } from '@jest/globals';
import { replicaProgress } from '../../src/placement/placement-progress.js';
import { PlacementWorld } from '../support/placement-world.js';

/** Every count reported until rebalancing has finished. */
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

describe('rebalancing progress', () => {
  it('grows by one per move, from a join until the cluster is balanced', () => {
    const world = new PlacementWorld({ nodes: 3, keyGroups: 6 });
    world.settle(1_000);
    const joined = world.join();
    joined.isAble = false;
    // A fourth node gets 4 of the 18 replicas, even before it has caught up in the meta group.
    expect(replicaProgress(world.input).replicasInPlace).toBe(14);
    joined.isAble = true;
    expect(countsOf(world)).toEqual([14, 15, 16, 17, 18]);
  });

  it("does not count a leaving node's replicas as in place", () => {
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
