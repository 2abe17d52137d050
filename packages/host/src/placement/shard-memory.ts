/**
 * Computes the shards' memory budgets and usage, in slots, from the meta group's state and the
 * shards' reports.
 */
import { FeatureFormat, type Settings, SLOT_COUNT, shardBytesMin } from '@cashe/codec';
import { isResharded, type StateMachine, slotsPerNode } from '@cashe/store';
import { keptAfterLoans } from '../compat/upgrade-loans.js';
import { noReach, type Reach } from '../replica/loan-wait.js';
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

export function canPlan(meta: Meta): boolean {
  return meta.nodes().every((node) => node.formatVersionMax >= FeatureFormat.shardBudgets);
}

export function hasSoftBudgets(meta: Pick<Meta, 'nodes'>): boolean {
  return meta.nodes().every((node) => node.formatVersionMax >= FeatureFormat.softBudgets);
}

/** The budget that equals one node's cache limits. */
export function nodeBudget(meta: Meta): number {
  const { count, later } = meta.groups();
  return slotsPerNode(meta.settings(), count - later.length);
}

/** The budget below which a shard's limit on bytes falls no further. */
export function leastBudget({ bytesMax, valueBytesMax }: Settings, perNode: number): number {
  return Math.ceil(perNode * Math.min(1, shardBytesMin(valueBytesMax) / bytesMax));
}

/** The shards of each node that has any, including replicas that are arriving or leaving. */
export function shardsByNode(meta: Meta): number[][] {
  const nodes = new Map<string, number[]>();
  for (const { group, nodeUid } of meta.placement())
    nodes.set(nodeUid, [...(nodes.get(nodeUid) ?? []), group]);
  return [...nodes.values()];
}

/** Estimates how far the planner could raise the budget of a shard with the settings `own`. */
export function reachOf(group: number, own: Settings, meta: Meta, reported: Reports): Reach {
  if (group === 0 || meta.groups().split !== undefined) return noReach;
  // A lower `cluster.slots_per_node` raises all limits. Until the shard has applied it, its budget
  // counts in the old slots, and would seem to fill the node.
  const perNode = Math.max(nodeBudget(meta), own.slotsPerNode);
  const least = leastBudget(meta.settings(), perNode);
  const nodes = shardsByNode(meta).filter((groups) => groups.includes(group));
  const leftBy = (keptBy: (report: ReportedGroup) => number | undefined): number => {
    const kept = (other: number): number => {
      const report = reported(other);
      if (report === undefined) return least;
      const budget = report.budgetSlots || report.slots;
      return Math.max(Math.min(least, budget), keptBy(report) ?? budget);
    };
    const loads = nodes.map((groups) =>
      groups.reduce((sum, one) => sum + (one === group ? 0 : kept(one)), 0),
    );
    return perNode - Math.max(0, ...loads);
  };
  if (!canPlan(meta)) {
    const lent = leftBy(keptAfterLoans);
    return meta.settings().keyGroups === '' ? noReach : { free: 0, evictable: lent, perNode };
  }
  return {
    free: leftBy(({ usedSlots }) => usedSlots),
    evictable: leftBy(({ demand }) => demand?.pinnedSlots),
    perNode,
  };
}

/** A new `cluster.slots_per_node` rounds each budget, and the sum of those on a node. */
const ROUNDING_SLOTS = 2;

/** A full shard that cannot evict would otherwise block replica moves for ever. */
export function fitsButForRounding(
  meta: Meta,
  { budgetSlots, usedSlots }: Pick<ReportedGroup, 'budgetSlots' | 'usedSlots'>,
): boolean {
  if (meta.settings().eviction === 'lru' || !canPlan(meta)) return false;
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
