// Goal: while a group is split, some node comes to lead both it and the next new group (R41).
import { SLOT_COUNT } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { handedOver } from '../../src/placement/split-leaders.js';

type Leadership = Parameters<typeof handedOver>[0];

/** Node a leads group 0, which gives all to group 1; that has a replica on a and one on b. */
function movesWith(voters: readonly number[] | undefined): ReturnType<typeof handedOver> {
  const slots = { map: new Uint16Array(SLOT_COUNT), hasStrays: false };
  return handedOver({
    split: { group: 0, parts: [{ group: 1, first: 0, end: SLOT_COUNT }] },
    placement: [
      { group: 1, nodeUid: 'a', replicaId: 11, leaving: false },
      { group: 1, nodeUid: 'b', replicaId: 12, leaving: false },
    ],
    votersOf: () => voters,
    selfUid: 'a',
    leaderUid: 'a',
    source: { slots, able: [{ nodeUid: 'b', replicaId: 2 }] } as Leadership['source'] & object,
  });
}

it('keeps the group where the new one has a voter, or has yet to tell (R41)', () => {
  expect([movesWith([11]), movesWith(undefined)]).toEqual([[], []]);
});

it('hands the group over where the new one has only a learner (R41)', () => {
  expect(movesWith([12])).toEqual([{ group: 0, to: 2 }]);
});
