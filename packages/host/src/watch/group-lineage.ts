/**
 * The groups that a group has received its slots from. Watches use this to keep each key's changes
 * in order across splits.
 */
import type { GroupsState } from '@cashe/store';

export interface Lineage {
  /** The group that was split to create this one, then its source, and so on. */
  readonly sources: readonly number[];
  /**
   * Whether the split that created the group is still in progress, so that more slots may arrive.
   */
  readonly isReceiving: boolean;
}

export function lineageOf(groups: GroupsState, group: number): Lineage {
  if (group >= groups.count) {
    // This node has not applied the split yet, so treat every lower-numbered group as a possible
    // source.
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
 * The group that was split to create `group`. The group table does not record it, so it is
 * inferred. A split shard keeps the start of its slot range, so the source is the owner of the
 * nearest lower slot that predates the split. If there is none it is group 0, which keeps no slots.
 */
function sourceOf(groups: GroupsState, group: number): number | undefined {
  const { later, slots, split } = groups;
  if (isReceiving(groups, group)) return split?.group;
  const created = later.find((one) => one.group === group);
  if (created === undefined) return undefined;
  // Find the first group created by the same split. Such groups have the same initial replica ids,
  // which derive from the index of the split's entry.
  const eldestSibling = later.find(({ voters }) => voters[0] === created.voters[0]) ?? created;
  const left = slots.subarray(0, slots.indexOf(group));
  return left.findLast((other) => other < eldestSibling.group) ?? 0;
}
