/**
 * Makes writes that do not fit a shard's budget wait, if its nodes have the memory. A burst or a
 * large value would otherwise outrun the planner. See docs/internals/sharding.md#memory.
 *
 * Writes wait at most WAIT_MS_MAX for other shards to evict keys or release granted memory. A
 * transfer takes two plans, about half a second. While its nodes have room, a write waits until its
 * deadline, and then fails as not committed.
 *
 * The shard reserves the memory for a write that has waited or is large, until it is stored or no
 * longer retried. The parts of a transaction would otherwise take it from each other without end.
 */
import type { Usage } from '@cashe/store';
import type { StoreView } from '../context/replica-context.js';

type Shard = StoreView<'hasRoomFor' | 'slotsPerNode'>;

/** The highest budgets that a shard could get, in slots. */
export interface Reach {
  /** If no other shard evicts. */
  readonly free: number;
  /** Without a plan: if the others also keep what their waiting writes have been granted. */
  readonly unclaimed: number;
  /** If the others evict all that they can. */
  readonly evictable: number;
  /** The budget that equals one node's cache limits. */
  readonly perNode: number;
}

export const noReach: Reach = { free: 0, unclaimed: 0, evictable: 0, perNode: 1 };

/** A node is nearly full, and its shards may evict, once less than this part of it is free. */
export const FREE_PART_MIN: number = 1 / 16;
/** A write is large if it adds this part of a node. */
export const LARGE_NODE_PART: number = 1 / 32;
/** Writes count on only this fraction of `Reach.evictable`, because reports are not exact. */
const CERTAIN_PART = 63 / 64;
/** After this long without progress, writes wait only for `Reach.unclaimed`. */
const WAIT_MS_MAX = 2_000;
/**
 * After writes have waited this long, the shard takes free memory without the planner, which may
 * have no leader.
 */
const OVERDUE_MS = 1_500;
/** The same, if the planner may itself be waiting; see `MemoryView.mayPlansWait`. */
const OVERDUE_MS_MIN = 200;
/** Waits without progress add up, unless they are this far apart. */
const FORGET_MS = 10_000;
/** How long a write counts as demand after it was rejected or postponed. */
const WANT_MS = 1_000;
/** Other shards get this long to report what they have freed, before they evict for a write. */
const REPORT_DELAY_MS = 200;
/**
 * An empty shard may just have been flushed, which the others' reports show this much later. Until
 * then it waits for memory even on a full node, rather than evict new keys.
 */
const FLUSH_LAG_MS = 500;

export class LoanWait {
  reach: Reach = noReach;
  /** The budget without which recent writes cannot be stored, or 0. */
  #required = 0;
  #requiredSinceMs = 0;
  /** They count as stored once the shard's data and budget exceed this. */
  #mark = 0;
  /** The budget with which recent writes would evict nothing, or 0. */
  #useful = 0;
  #wantedAtMs = 0;
  /** The highest budget during the present wait. */
  #highest = 0;
  /** The `cluster.slots_per_node` that these amounts count in. */
  #perNode = 0;
  #waitedMs = 0;
  #heldAtMs: number | undefined;
  #emptyAtMs = Number.NEGATIVE_INFINITY;

  /** The budgets for which other shards should evict, and give up their free memory. */
  demand(store: Shard, nowMs: number): { readonly wanted: number; readonly waiting: number } {
    this.#update(store, nowMs);
    // No shard evicts for a write that may have been abandoned.
    const isLive = nowMs - this.#wantedAtMs <= WANT_MS;
    const wanted = isLive && nowMs - this.#requiredSinceMs >= REPORT_DELAY_MS ? this.#required : 0;
    return { wanted, waiting: Math.min(Math.max(this.#useful, this.#required), this.reach.free) };
  }

  /** Drops the claims, as when keys have changed shards: writes must not claim memory in both. */
  forget(): void {
    this.#required = this.#useful = 0;
  }

  /** A nearly full node is left to the planner, which may be granting the same memory. */
  isOverdue(usedSlots: number, mayPlansWait = false): boolean {
    const { perNode, unclaimed } = this.reach;
    const isLate = this.#waitedMs >= (mayPlansWait ? OVERDUE_MS_MIN : OVERDUE_MS);
    return isLate && unclaimed > usedSlots + perNode * FREE_PART_MIN;
  }

  /**
   * Whether writes must wait. They add at most `added`, and cannot be stored unless the budget
   * reaches `required`.
   */
  holds(store: Shard, added: Usage, required: number, nowMs: number): boolean {
    const { budget } = store.slots;
    const { evictable, perNode, unclaimed } = this.reach;
    this.#update(store, nowMs);
    const free = nowMs - this.#emptyAtMs < FLUSH_LAG_MS ? evictable : this.reach.free;
    const fits = store.hasRoomFor(added);
    // Other shards must not evict for a write that cannot fit anyway. Nor may it wait, or the
    // shards of a full node would pass their last free slots around, once for each such write.
    const isLacking = !fits && required > budget && required <= evictable;
    // A large write that fits must keep its memory too, while other parts of it wait for theirs.
    const mark = Math.min(budget, store.slotsNeeded() + perNode * LARGE_NODE_PART);
    const claims = isLacking || (required > mark && required <= budget);
    if (claims && this.#required === 0) this.#requiredSinceMs = nowMs;
    // It must not renew the larger grant of an earlier write.
    if (claims && this.#required <= budget)
      [this.#required, this.#useful] = [0, Math.min(this.#useful, store.slotsNeeded(added))];
    if (claims) this.#required = Math.max(this.#required, required);
    const nearlyFull = budget + perNode * FREE_PART_MIN;
    const useful = isLacking || (!fits && free > nearlyFull) ? store.slotsNeeded(added) : 0;
    if (useful > budget) this.#useful = Math.max(this.#useful, useful);
    this.#waitedMs += nowMs - (this.#heldAtMs ?? nowMs);
    const isTimely = this.#waitedMs < WAIT_MS_MAX;
    const reachable = Math.min(this.#required, isTimely ? evictable * CERTAIN_PART : 0);
    const hasRoom = (isTimely ? free : unclaimed) > nearlyFull;
    const holds = reachable > budget || (hasRoom && this.#useful > budget);
    this.#heldAtMs = holds ? nowMs : undefined;
    if (claims || useful > budget || (holds && isTimely))
      [this.#wantedAtMs, this.#mark] = [nowMs, mark];
    return holds;
  }

  /** A claim stands for the same memory when the size of a slot changes. */
  #countIn(perNode: number, budget: number): void {
    if (perNode === this.#perNode) return;
    const factor = perNode / (this.#perNode || perNode);
    this.#perNode = perNode;
    this.#required *= factor;
    this.#useful *= factor;
    this.#mark *= factor;
    // Larger slots raise every budget a little. That must not count as progress for this write.
    this.#highest = Math.max(this.#highest * factor, budget);
  }

  #update(store: Shard, nowMs: number): void {
    const { budget } = store.slots;
    this.#countIn(store.slotsPerNode(), budget);
    if (this.#heldAtMs === undefined && store.slotsNeeded() === 0) this.#emptyAtMs = nowMs;
    const idleMs = nowMs - this.#wantedAtMs;
    const hasGrown = Math.min(budget, store.slotsNeeded()) > this.#mark;
    // Only progress restarts the time, because shards that compete for too little memory can pass
    // it back and forth without end.
    if (hasGrown || budget > this.#highest || idleMs > FORGET_MS)
      [this.#waitedMs, this.#highest] = [0, budget];
    if (hasGrown && this.#required <= budget) this.forget();
    if (idleMs > WANT_MS) this.#heldAtMs = undefined;
    // An unused grant outlasts the waits of the other parts of its transaction.
    const isGranted = this.#required > 0 && this.#required <= budget;
    if (idleMs > WANT_MS + (isGranted ? WAIT_MS_MAX : 0)) this.forget();
  }
}
