/**
 * Lets a key group grow beyond its shard's part of the cache limits. Emptier shards first lower
 * their budgets, and the group's shard then takes what no shard has. Each leader decides for its
 * own shard, from the reports of all. See docs/internals/sharding.md#memory-during-a-split.
 */
import { SLOT_COUNT } from '@cashe/codec';

/** Memory is counted in slots. */
export interface ShardMemory {
  readonly group: number;
  readonly slots: number;
  readonly budget: number;
  readonly used: number;
  readonly hasKeyGroup: boolean;
}

/** Above the fraction at which a loan is returned, so that budgets do not alternate. */
const BORROW_ABOVE = 13 / 16;
/** A lender gives a quarter of its budget at a time, and keeps a quarter of its share. */
const LENT_PART = 1 / 4;
const KEPT_PART = 1 / 4;

/** The fullest shard that has a key group and needs memory. No shard can use more than a node. */
export function borrowerOf(
  shards: readonly ShardMemory[],
  slotsPerNode: number,
): ShardMemory | undefined {
  const full = shards.filter(({ budget, hasKeyGroup, used }) => {
    return hasKeyGroup && budget < slotsPerNode && used > budget * BORROW_ABOVE;
  });
  return full.sort((a, b) => b.used / b.budget - a.used / a.budget)[0];
}

/** The shard's next budget, or undefined if it stays. */
export function budgetFor(
  own: ShardMemory,
  borrower: ShardMemory,
  shards: readonly ShardMemory[],
): number | undefined {
  const free = shards.reduce((left, { budget }) => left - budget, SLOT_COUNT);
  if (free > 0) return own === borrower ? own.budget + free : undefined;
  // A lender stays at most half full, since the loan also lowers what a slot is worth.
  const kept = Math.max(own.budget * (1 - LENT_PART), own.slots * KEPT_PART);
  const budget = Math.ceil(kept);
  return budget < own.budget && own.used <= budget / 2 ? budget : undefined;
}
