/** Questions about the meta group's table of groups. */

import { isTransitSlot } from '@cashe/codec';
import type { GroupsState, SlotPart, Split } from '../slots/types.js';

type SlotRange = Pick<SlotPart, 'first' | 'end'>;

/** The groups that own slots, in slot order. Each owns one range. */
export function shardsOf({ slots }: Pick<GroupsState, 'slots'>): SlotPart[] {
  const shards: SlotPart[] = [];
  for (let first = 0; first < slots.length; ) {
    const group = slots[first]!;
    const end = slots.lastIndexOf(group) + 1;
    shards.push({ group, first, end });
    first = end;
  }
  return shards;
}

/** The shards that a merge has emptied, and that no split is reusing. */
export function retiredGroups({ count, moves, slots, split }: GroupsState): number[] {
  if (moves === undefined) return [];
  const parts = [...shardsOf({ slots }), ...(split?.parts ?? [])];
  const active = new Set([0, ...parts.map(({ group }) => group)]);
  return Array.from({ length: count }, (_, group) => group).filter((group) => !active.has(group));
}

/** Whether a change of the key groups has begun this migration, rather than a split or merge. */
export function isKeyMove(split: Split | undefined): boolean {
  return isTransitSlot(split?.parts[0]?.first ?? 0);
}

/** The shard that receives the slots, if a merge is in progress. */
export function mergeTarget({ slots, split }: GroupsState): number | undefined {
  const target = split?.parts[0]?.group;
  return target !== undefined && slots.includes(target) && !isKeyMove(split) ? target : undefined;
}

/** Whether the slots of a cancelled split or merge are moving back. */
export function isReturning({ cancelId, id }: Split): boolean {
  return cancelId !== undefined && id === cancelId;
}

/** Whether a split or merge has ever started. */
export function isResharded({ later, moves }: GroupsState): boolean {
  return later.length > 0 || moves !== undefined;
}

/** A shard owns one range of slots, so the first and the last slot tell. */
export function hasOneShard({ slots, split }: GroupsState): boolean {
  return split === undefined && slots[0] === slots.at(-1);
}

/** The ranges of slots that a split of a shard leaves. */
export function splitRanges({ first, end }: SlotRange, into: number): SlotRange[] {
  const edge = (part: number): number => first + Math.floor(((end - first) * part) / into);
  return Array.from({ length: into }, (_, part) => ({ first: edge(part), end: edge(part + 1) }));
}

/** In a request to split, group 0 stands for the only shard, whatever its number. */
export function namedShard(groups: GroupsState, group: number): number {
  return group === 0 && hasOneShard(groups) ? groups.slots[0]! : group;
}
