/**
 * Lets a key group grow during a rolling upgrade from 0.5.0, when no plan can be logged yet. Each
 * leader follows that release's rule for its own shard: mostly empty shards lower their budgets,
 * and the fullest shard with a key group then takes what no shard has.
 */
import { SLOT_COUNT } from '@cashe/codec';
import { type StateMachine, shardsOf } from '@cashe/store';
import type { GroupState } from '../ports.js';

interface ClusterMemory {
  /** The budget that equals one node's cache limits. */
  readonly perNode: number;
  /** The shards of each node. */
  readonly nodes: readonly (readonly number[])[];
  readonly reported: (group: number) => GroupState | undefined;
}

/** Estimates the budget that a shard keeps after it has lent all that it can. */
export function keptAfterLoans({ budgetSlots, slots, usedSlots }: GroupState): number {
  return Math.min(budgetSlots || slots, Math.max(slots / 4, 3 * usedSlots));
}

/** Returns the next budget of a shard that now has `budget`, or undefined if it stays. */
export function upgradeLoan(
  own: { readonly group: number; readonly budget: number },
  meta: Pick<StateMachine, 'groups' | 'settingsRevision' | 'slots'>,
  { nodes, perNode, reported }: ClusterMemory,
): number | undefined {
  if (meta.groups().split !== undefined) return undefined;
  const shards: (GroupState & { budget: number; isShort: boolean })[] = [];
  for (const { end, first, group } of shardsOf(meta.groups())) {
    const report = reported(group);
    if (report?.slots !== end - first || report.isMovingSlots) return undefined;
    if (report.settingsRevision !== meta.settingsRevision()) return undefined;
    const budget = report.budgetSlots || report.slots;
    const hasKeyGroup = meta.slots.keys.groups.groups.some(
      ({ slot }) => slot >= first && slot < end,
    );
    const isShort = hasKeyGroup && budget < perNode && report.usedSlots > budget * (13 / 16);
    shards.push({ ...report, budget, isShort });
  }
  const self = shards.find(({ group, budget }) => group === own.group && budget === own.budget);
  const [borrower] = shards
    .filter(({ isShort }) => isShort)
    .sort((a, b) => b.usedSlots / b.budget - a.usedSlots / a.budget);
  if (self === undefined || borrower === undefined) return undefined;
  const free = shards.reduce((left, { budget }) => left - budget, SLOT_COUNT);
  const loads = nodes
    .filter((groups) => groups.includes(borrower.group))
    .map((groups) => shards.filter(({ group }) => groups.includes(group)))
    .map((hosted) => hosted.reduce((sum, { budget }) => sum + budget, 0));
  const loan = Math.min(free, perNode - Math.max(...loads));
  if (loan > 0) return self === borrower ? self.budget + loan : undefined;
  const kept = Math.ceil(Math.max(self.budget * (3 / 4), self.slots / 4));
  return kept < self.budget && self.usedSlots <= kept / 2 ? kept : undefined;
}
