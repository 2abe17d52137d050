import { SLOT_COUNT, slotOfKey } from '@cashe/codec';
import type { GroupsState } from '@cashe/store';

/**
 * The groups that may own `key` (any key, if undefined), including during a split. Also includes
 * groups below `reportedCount` that the local slot table does not know yet.
 */
export function groupsWith(
  { count, slots, split }: Pick<GroupsState, 'count' | 'slots' | 'split'>,
  reportedCount: number,
  key: string | undefined,
): readonly number[] {
  const first = key === undefined ? 0 : slotOfKey(key);
  const end = key === undefined ? SLOT_COUNT : first + 1;
  const groups = new Set(slots.subarray(first, end));
  for (const part of split?.parts ?? []) {
    if (part.first < end && part.end > first) groups.add(part.group);
  }
  for (let group = count; group < reportedCount; group++) groups.add(group);
  return [...groups];
}
