/** The memory of all shards, as their leaders have reported it. It is counted in slots. */
import { SLOT_COUNT } from '@cashe/codec';
import { isResharded, type StateMachine, shardsOf, slotsPerNode } from '@cashe/store';
import type { ReportedGroup } from './group-heartbeats.js';

export type Meta = Pick<
  StateMachine,
  'groups' | 'nodes' | 'settings' | 'settingsRevision' | 'slots'
>;
export type Reports = (group: number) => ReportedGroup | undefined;

export interface ShardMemory {
  readonly group: number;
  readonly slots: number;
  readonly budget: number;
  readonly used: number;
  readonly hasKeyGroup: boolean;
}

/** A lender keeps this fraction of its share, so that it can still cache. */
export const KEPT_PART: number = 1 / 4;

/** Whether shards may have unequal budgets. The initial ones need them only for key groups. */
export function hasBudgets(meta: Meta): boolean {
  const { keyGroups, slotsPerNode: perNode } = meta.settings();
  return isResharded(meta.groups()) || keyGroups !== '' || perNode !== 0;
}

/** The budget that equals one node's cache limits. */
export function nodeBudget(meta: Meta): number {
  const { count, later } = meta.groups();
  return slotsPerNode(meta.settings(), count - later.length);
}

/** Empty unless no slots are migrating, and every shard has reported its present state. */
export function memoryOf(meta: Meta, reported: Reports): ShardMemory[] {
  if (meta.groups().split !== undefined) return [];
  const keyGroups = meta.slots.keys.groups.groups;
  const shards: ShardMemory[] = [];
  for (const { end, first, group } of shardsOf(meta.groups())) {
    const report = reported(group);
    if (report?.slots !== end - first || report.isMovingSlots) return [];
    const { budgetSlots, slots, usedSlots: used } = report;
    const hasKeyGroup = keyGroups.some(({ slot }) => slot >= first && slot < end);
    shards.push({ group, slots, budget: budgetSlots || slots, used, hasKeyGroup });
  }
  return shards;
}

/** The memory that lenders have given up, and that no borrower has taken yet. */
export function unassigned(shards: readonly ShardMemory[]): number {
  return shards.reduce((left, { budget }) => left - budget, SLOT_COUNT);
}
