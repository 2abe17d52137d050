/** The history of which shard gave which slots to which. Watches use it to order changes. */
import { SLOT_COUNT } from '@cashe/codec';
import type { GroupsState, RangeMove } from '../slots/types.js';

/** Older moves are forgotten, except for the last one of each slot. */
const MOVES_KEPT = 256;

/** Returns the moves of all splits and merges, including the one in progress, oldest first. */
export function rangeMoves(groups: GroupsState): readonly RangeMove[] {
  return groups.moves ?? movesOfSplits(groups);
}

export function withMoves(groups: GroupsState, added: readonly RangeMove[]): readonly RangeMove[] {
  const covered = new Uint8Array(SLOT_COUNT);
  const newestFirst = [...rangeMoves(groups), ...added].toReversed();
  const kept = newestFirst.filter(({ end, first }, age) => {
    const isLast = covered.subarray(first, end).includes(0);
    covered.fill(1, first, end);
    return isLast || age < MOVES_KEPT;
  });
  return kept.toReversed();
}

/**
 * Infers the moves of a cluster that has only been split. The groups of one split have the same
 * replica ids, which start at its log index. A split shard keeps the start of its range, so a
 * group's range ends at the next group that is no younger, and its source owns the nearest lower
 * slot that predates the split. If there is none it is group 0, which keeps no slots.
 */
function movesOfSplits({ later, slots, split }: GroupsState): RangeMove[] {
  const map = slots.slice();
  for (const { end, first, group } of split?.parts ?? []) map.fill(group, first, end);
  const ids = new Map(later.map(({ group, voters }) => [group, voters[0] ?? 0]));
  const idOf = (group: number): number => ids.get(group) ?? 0;
  return later.map(({ group: target }) => {
    const id = idOf(target);
    const first = map.indexOf(target);
    const next = map.findIndex(
      (group, slot) => slot > first && group !== target && idOf(group) <= id,
    );
    const source = map.subarray(0, first).findLast((group) => idOf(group) < id) ?? 0;
    return { id, source, target, first, end: next < 0 ? SLOT_COUNT : next, revision: 0 };
  });
}
