/**
 * Makes writes that do not fit a shard's budget wait, if its nodes have the memory. A burst or a
 * large value would otherwise outrun the planner. See docs/internals/sharding.md#memory.
 */
import type { Usage } from '@cashe/store';
import type { StoreView } from '../context/replica-context.js';

/** The highest budgets that a shard could get, in slots. */
export interface Reach {
  /** If no other shard evicts. */
  readonly free: number;
  /** If the others evict all that they can. */
  readonly evictable: number;
  /** The budget that equals one node's cache limits. */
  readonly perNode: number;
}

export const noReach: Reach = { free: 0, evictable: 0, perNode: 1 };

/** A node is nearly full, and its shards may evict, once less than this part of it is free. */
export const FREE_PART_MIN: number = 1 / 16;
/** Writes count on only this fraction of `Reach.evictable`, because reports are not exact. */
const CERTAIN_PART = 63 / 64;
/** How long writes wait for each increase of the budget. The shard that must shrink may be down. */
const WAIT_MS_MAX = 2_000;
/** After this part of a wait, the shard takes free memory without the planner. */
const OVERDUE_MS = 1_500;
/** After a wait has timed out, no new one starts for this long. */
const GIVE_UP_MS = 30_000;
/** How long a write counts as demand after it was rejected or postponed. */
const WANT_MS = 1_000;
/**
 * Other shards get this long to report what they have freed, before they must evict for a write.
 */
const REPORT_DELAY_MS = 200;

export class LoanWait {
  reach: Reach = noReach;
  /** The budget without which recent writes cannot be stored, or 0. */
  #required = 0;
  #requiredSinceMs = 0;
  /** The budget that they did not fit. */
  #lacking = 0;
  /** The budget with which recent writes would evict nothing, or 0. */
  #useful = 0;
  #wantedUntilMs = 0;
  /** The highest budget during the present wait. */
  #highest = 0;
  #budget = 0;
  #waitingSinceMs: number | undefined;

  /** The budgets for which other shards should evict, and give up their free memory. */
  demand(store: StoreView, nowMs: number): { readonly wanted: number; readonly waiting: number } {
    this.#update(store, nowMs);
    // No shard evicts for a write that may have been abandoned.
    const isLive = nowMs <= this.#wantedUntilMs;
    const wanted = isLive && nowMs - this.#requiredSinceMs >= REPORT_DELAY_MS ? this.#required : 0;
    return { wanted, waiting: Math.min(Math.max(this.#useful, this.#required), this.reach.free) };
  }

  /** Called when keys have changed shards. Their writes must not claim memory in both. */
  forget(): void {
    this.#required = this.#useful = 0;
  }

  isOverdue(nowMs: number): boolean {
    return nowMs - (this.#waitingSinceMs ?? nowMs) >= OVERDUE_MS;
  }

  /**
   * Whether writes must wait. They add at most `added`, and cannot be stored unless the budget
   * reaches `required`.
   */
  holds(store: StoreView, added: Usage, required: number, nowMs: number): boolean {
    const { budget } = store.slots;
    const { evictable, free, perNode } = this.reach;
    this.#update(store, nowMs);
    const fits = store.hasRoomFor(added);
    // Other shards must not evict for a write that cannot fit anyway. Nor may it wait, or the
    // shards of a full node would pass their last free slots around, once for each such write.
    const isLacking = !fits && required > budget && required <= evictable;
    if (isLacking && this.#required === 0) [this.#requiredSinceMs, this.#lacking] = [nowMs, budget];
    if (isLacking) this.#required = Math.max(this.#required, required);
    const hasRoom = free - budget > perNode * FREE_PART_MIN;
    const useful = (hasRoom && !fits) || isLacking ? store.slotsNeeded(added) : 0;
    if (useful > budget) this.#useful = Math.max(this.#useful, useful);
    const reachable = Math.min(this.#required, evictable * CERTAIN_PART);
    const isShort = reachable > budget || (hasRoom && this.#useful > budget);
    const waitedMs = nowMs - (this.#waitingSinceMs ?? nowMs);
    const isTimely = waitedMs < WAIT_MS_MAX;
    if (waitedMs > GIVE_UP_MS || (isTimely && !isShort)) this.#waitingSinceMs = undefined;
    else if (isShort) this.#waitingSinceMs ??= nowMs;
    const isWanted = isLacking || useful > budget || (isShort && isTimely);
    if (isWanted) this.#wantedUntilMs = nowMs + WANT_MS;
    return isShort && isTimely;
  }

  #update(store: StoreView, nowMs: number): void {
    const { budget } = store.slots;
    const isWaiting = nowMs - (this.#waitingSinceMs ?? Number.NEGATIVE_INFINITY) < WAIT_MS_MAX;
    // Only a new high extends a wait, because shards that compete for too little memory can pass it
    // back and forth without end. After a timeout, any change allows another wait.
    const isGranted = isWaiting && budget > this.#highest;
    // The claim outlasts its grant, so that a postponed write has time to come back.
    if (isGranted) this.#wantedUntilMs = nowMs + WANT_MS;
    const hasLapsed = nowMs > this.#wantedUntilMs;
    const restarts = isWaiting ? isGranted || hasLapsed : budget !== this.#budget;
    if (restarts) this.#waitingSinceMs = undefined;
    this.#highest = isWaiting ? Math.max(this.#highest, budget) : budget;
    this.#budget = budget;
    if (hasLapsed) this.#useful = 0;
    // An unused grant outlasts the waits of other shards. If the parts of a transaction do not fit
    // together, one of them must time out, rather than take the memory of another.
    const isSpent =
      store.slotsNeeded() > this.#lacking || nowMs > this.#wantedUntilMs + WAIT_MS_MAX;
    if (this.#required <= budget ? isSpent : hasLapsed) this.#required = 0;
  }
}
