/** The groups that a group has received its slots from. Watches order each key's changes by it. */
import type { GroupsState } from '@cashe/store';

export interface Lineage {
  /** The group that was split to create this one, then its source, and so on. */
  readonly sources: readonly number[];
  /** The split that created the group has not ended, so more slots may arrive. */
  readonly isReceiving: boolean;
}

export function lineageOf(groups: GroupsState, group: number): Lineage {
  if (group >= groups.count) {
    // This node has not applied the split yet. A source always has a lower number.
    const sources = Array.from({ length: group }, (_, at) => group - 1 - at);
    return { sources, isReceiving: true };
  }
  const sources: number[] = [];
  for (let at = sourceOf(groups, group); at !== undefined; at = sourceOf(groups, at)) {
    sources.push(at);
  }
  return { sources, isReceiving: isReceiving(groups, group) };
}

function isReceiving({ split }: GroupsState, group: number): boolean {
  return split?.parts.some((part) => part.group === group) === true;
}

/**
 * The table does not record sources. A shard keeps the first part of its slot range in a split, so
 * the source is the nearest shard to the left that is older than that split. Group 0 keeps nothing.
 */
function sourceOf(groups: GroupsState, group: number): number | undefined {
  const { later, slots, split } = groups;
  if (isReceiving(groups, group)) return split?.group;
  const created = later.find((one) => one.group === group);
  if (created === undefined) return undefined;
  // Groups of one split share their first replica ids, which come from the index of its entry.
  const eldestSibling = later.find(({ voters }) => voters[0] === created.voters[0]) ?? created;
  const left = slots.subarray(0, slots.indexOf(group));
  return left.findLast((other) => other < eldestSibling.group) ?? 0;
}
