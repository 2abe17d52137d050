/**
 * Computes the shards' memory budgets and usage, in slots, from the meta group's state and the
 * shards' reports.
 */
import { budgetBytesMin, SLOT_COUNT } from '@cashe/codec';
import { isResharded, type StateMachine, shardsOf, slotsPerNode } from '@cashe/store';
import type { ReportedGroup } from './group-heartbeats.js';

export type Meta = Pick<
  StateMachine,
  'groups' | 'nodes' | 'placement' | 'settings' | 'settingsRevision'
>;
export type Reports = (group: number) => ReportedGroup | undefined;

/** Whether shards may have unequal budgets. The initial ones are equal until the first plan. */
export function hasBudgets(meta: Meta): boolean {
  const { keyGroups, shardBudgets, slotsPerNode: perNode } = meta.settings();
  return isResharded(meta.groups()) || keyGroups !== '' || shardBudgets !== '' || perNode !== 0;
}

/** The budget that equals one node's cache limits. */
export function nodeBudget(meta: Meta): number {
  const { count, later } = meta.groups();
  return slotsPerNode(meta.settings(), count - later.length);
}

/**
 * The part of a node that the store lets a shard use, whatever its planned budget. It holds one
 * key, and 1 MiB (by default) or 1/128 of a node, whichever is less, so most writes to an empty
 * shard need not wait. In a cache below 3 MiB, each shard may use the whole 1 MiB.
 */
export function leastPart(meta: Meta): number {
  const { bytesMax, entriesMax } = meta.settings();
  const bytes = budgetBytesMin(meta.settings(), true);
  return Math.max(bytes / bytesMax, entriesMax > 0 ? 1 / entriesMax : 0);
}

/** The sum of all reported budgets. */
export function assigned(meta: Pick<Meta, 'groups'>, reported: Reports): number {
  const reports = shardsOf(meta.groups()).flatMap(({ group }) => reported(group) ?? []);
  return reports.reduce((sum, { budgetSlots, slots }) => sum + (budgetSlots || slots), 0);
}

/** The shards of each node that has any, including replicas that are arriving or leaving. */
export function shardsByNode(meta: Meta): number[][] {
  const nodes = new Map<string, number[]>();
  for (const { group, nodeUid } of meta.placement())
    nodes.set(nodeUid, [...(nodes.get(nodeUid) ?? []), group]);
  return [...nodes.values()];
}

/** A new `cluster.slots_per_node` rounds each budget, and the sum of those on a node. */
export const ROUNDING_SLOTS = 2;

/** A full shard that cannot evict would otherwise block replica moves for ever. */
export function fitsButForRounding(
  meta: Meta,
  { budgetSlots, usedSlots }: Pick<ReportedGroup, 'budgetSlots' | 'usedSlots'>,
): boolean {
  if (meta.settings().eviction === 'lru') return false;
  return usedSlots > budgetSlots && usedSlots <= budgetSlots + ROUNDING_SLOTS;
}

/**
 * Returns each shard's budget, given its number of slots. After a restart some shards have not
 * reported yet. They may be lenders or borrowers, so they divide what the others leave.
 */
export function estimateBudgets(
  owned: ReadonlyMap<number, number>,
  reported: (group: number) => Pick<ReportedGroup, 'budgetSlots'> | undefined,
): Map<number, number> {
  const budgets = new Map<number, number>();
  let left = SLOT_COUNT;
  let unreportedSlots = 0;
  for (const [group, slots] of owned) {
    const report = reported(group);
    if (report === undefined) unreportedSlots += slots;
    else budgets.set(group, report.budgetSlots || slots);
    left -= budgets.get(group) ?? 0;
  }
  for (const [group, slots] of owned) {
    if (budgets.has(group)) continue;
    budgets.set(group, Math.max(1, Math.floor((left * slots) / unreportedSlots)));
  }
  return budgets;
}
