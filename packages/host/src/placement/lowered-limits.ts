/**
 * A lower cache limit shrinks all budgets by the same factor, however they are used. If the data
 * still fits its nodes, the same entry therefore has a plan that gives each shard what it holds.
 */
import { encodeShardBudgets, type Settings, SLOT_COUNT } from '@cashe/codec';
import { shardsOf, slotsFor } from '@cashe/store';
import type { GroupState } from '../ports.js';
import { type BudgetShard, divideMemory, fixedShard } from './budget-plan.js';
import { hasSoftBudgets, type Meta, nodeBudget, shardsByNode } from './shard-memory.js';

export type ReportedMemory = Partial<Pick<GroupState, 'budgetSlots' | 'demand'>>;

/**
 * Returns `cluster.shard_budgets` for the new settings, or undefined if no plan would save keys.
 */
export function planForLimits(
  meta: Meta,
  settings: Settings,
  reported: (group: number) => ReportedMemory | undefined,
): string | undefined {
  const before = meta.settings();
  const hasFewerKeys = (settings.entriesMax || Infinity) < (before.entriesMax || Infinity);
  const isLower = hasFewerKeys || settings.bytesMax < before.bytesMax;
  if (!isLower || !hasSoftBudgets(meta)) return undefined;
  const { count, later } = meta.groups();
  const shards: (BudgetShard & { readonly group: number })[] = [];
  for (const { end, first, group } of shardsOf(meta.groups())) {
    const { budgetSlots, demand } = reported(group) ?? {};
    const { bytes, entries } = demand ?? {};
    if (bytes === undefined || entries === undefined) return undefined;
    const used = slotsFor(settings, count - later.length, { bytes, entries });
    shards.push({ ...fixedShard(used, end - first), budget: budgetSlots || end - first, group });
  }
  if (shards.every(({ budget, usedSlots }) => usedSlots <= budget)) return undefined;
  const nodes = shardsByNode(meta).map((groups) => ({
    shards: [...shards.keys()].filter((at) => groups.includes(shards[at]!.group)),
    slots: nodeBudget(meta),
  }));
  const next = divideMemory(shards, nodes, SLOT_COUNT);
  if (shards.some(({ usedSlots }, at) => next[at]! < usedSlots)) return undefined;
  const budgets = new Map(shards.map(({ group }, at) => [group, next[at]!]));
  return encodeShardBudgets(meta.settingsRevision(), { budgets, evictions: new Map() });
}
