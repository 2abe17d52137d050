// During a split, one node must come to lead both the source and the next new shard.
import { SLOT_COUNT } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { splitLeaderTransfers } from '../../src/placement/split-leaders.js';

type Leadership = Parameters<typeof splitLeaderTransfers>[0];

/**
 * Node a leads group 0, which migrates all slots to group 1. Group 1 has replicas on nodes a and b.
 */
function movesWith(
  voters: readonly number[] | undefined,
  leaving = false,
): ReturnType<typeof splitLeaderTransfers> {
  const slots = { map: new Uint16Array(SLOT_COUNT), hasStrays: false };
  return splitLeaderTransfers({
    split: { group: 0, parts: [{ group: 1, first: 0, end: SLOT_COUNT }] },
    placement: [
      { group: 1, nodeUid: 'a', replicaId: 11, leaving: false },
      { group: 1, nodeUid: 'b', replicaId: 12, leaving: false },
    ],
    votersOf: () => voters,
    selfUid: 'a',
    leaderUid: 'a',
    source: { slots, able: [{ nodeUid: 'b', replicaId: 2, leaving }] } as Leadership['source'] &
      object,
  });
}

it('keeps leadership if the new shard votes here or has not reported', () => {
  expect([movesWith([11]), movesWith(undefined)]).toEqual([[], []]);
});

it('transfers leadership if the new shard has only a learner here', () => {
  expect(movesWith([12])).toEqual([{ group: 0, to: 2 }]);
});

it("does not transfer the source's leadership to a leaving replica", () => {
  expect(movesWith([12], true)).toEqual([]);
});

it.each([
  [false, [{ group: 1, to: 11 }]],
  [true, []],
])("moves a new shard's leader to the source's node unless it leaves: %s", (leaving, moves) => {
  const transfers = splitLeaderTransfers({
    split: { group: 0, parts: [{ group: 1, first: 0, end: SLOT_COUNT }] },
    placement: [{ group: 1, nodeUid: 'a', replicaId: 11, leaving }],
    votersOf: () => [11, 12],
    selfUid: 'b',
    leaderUid: 'a',
    source: undefined,
  });
  expect(transfers).toEqual(moves);
});
