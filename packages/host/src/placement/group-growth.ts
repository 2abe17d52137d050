/**
 * Lets a key group grow beyond its shard's part of the cache limits. Emptier shards first lower
 * their budgets, and the group's shard then takes what no shard has. Each leader decides for its
 * own shard, from the reports of all. See docs/internals/sharding.md#memory-during-a-split.
 */
import { BORROW_ABOVE } from '../replica/loan-wait.js';
import { KEPT_PART, type ShardMemory, unassigned } from './shard-memory.js';

/** A lender gives this fraction of its budget at a time. */
const LENT_PART = 1 / 4;

/** Whether the shard would get a loan if it needed one. */
export function mayBorrow(
  own: ShardMemory,
  shards: readonly ShardMemory[],
  slotsPerNode: number,
): boolean {
  if (!own.hasKeyGroup || own.budget >= slotsPerNode) return false;
  return (
    unassigned(shards) > 0 ||
    shards.some((one) => one !== own && budgetFor(one, own, shards) !== undefined)
  );
}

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
  const free = unassigned(shards);
  if (free > 0) return own === borrower ? own.budget + free : undefined;
  // A lender stays at most half full, since the loan also lowers what a slot is worth.
  const kept = Math.max(own.budget * (1 - LENT_PART), own.slots * KEPT_PART);
  const budget = Math.ceil(kept);
  return budget < own.budget && own.used <= budget / 2 ? budget : undefined;
}
