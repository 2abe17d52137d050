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
}

export const noReach: Reach = { free: 0, evictable: 0 };

/** Writes count on only this fraction of `Reach.evictable`, because reports are not exact. */
const CERTAIN_PART = 63 / 64;
/** A write that could evict instead waits for at most this fraction of `Reach.free`. */
const WORTHWHILE_PART = 3 / 4;
/** How long writes wait for each increase of the budget. The shard that must shrink may be down. */
const WAIT_MS_MAX = 2_000;
/** After a wait has timed out, no new one starts for this long. */
const GIVE_UP_MS = 30_000;
/** How long a write counts as demand after it was rejected or postponed. */
const WANT_MS = 1_000;

export class LoanWait {
  #reach: Reach = noReach;
  /** The size, in slots, of the largest recent write that did not fit even with eviction. */
  #lacking = 0;
  /** The budget with which recent writes would fit without eviction, or 0. */
  #useful = 0;
  #wantedUntilMs = 0;
  #budget = 0;
  /** The highest budget during the present wait. */
  #highest = 0;
  #waitingSinceMs: number | undefined;

  setReach(reach: Reach): void {
    this.#reach = reach;
  }

  /** The budgets that recent writes have lacked, or 0. */
  demand(store: StoreView, nowMs: number): { readonly wanted: number; readonly useful: number } {
    if (nowMs > this.#wantedUntilMs) this.#lacking = this.#useful = 0;
    const wanted = this.#lacking === 0 ? 0 : store.slotsPinned() + this.#lacking;
    if (wanted <= budgetOf(store)) this.#lacking = 0;
    return { wanted: this.#lacking === 0 ? 0 : wanted, useful: this.#useful };
  }

  /** Whether writes that add this much must wait. */
  holds(store: StoreView, added: Usage, nowMs: number): boolean {
    const budget = budgetOf(store);
    this.#noteBudget(budget, nowMs);
    const { evictable, free } = this.#reach;
    const pinned = store.slotsPinned(added);
    const size = pinned - store.slotsPinned();
    // Other shards must not evict for a value that cannot fit anyway.
    const isLacking = pinned > budget && size <= evictable;
    const wanted = Math.max(this.demand(store, nowMs).wanted, isLacking ? pinned : 0);
    if (isLacking) this.#lacking = Math.max(this.#lacking, size);
    const useful = Math.min(store.slotsNeeded(added), free * WORTHWHILE_PART);
    this.#useful = useful > budget ? useful : 0;
    const isShort = Math.max(useful, Math.min(wanted, evictable * CERTAIN_PART)) > budget;
    const waitedMs = nowMs - (this.#waitingSinceMs ?? nowMs);
    const isTimely = waitedMs < WAIT_MS_MAX;
    // A command's size is known only while it runs, so one call that fits does not end the wait.
    const isOver = isTimely && !isShort && nowMs > this.#wantedUntilMs;
    if (waitedMs > GIVE_UP_MS || isOver) this.#waitingSinceMs = undefined;
    else if (isShort) this.#waitingSinceMs ??= nowMs;
    if (isLacking || (isShort && isTimely)) this.#wantedUntilMs = nowMs + WANT_MS;
    return isShort && isTimely;
  }

  /**
   * Only a new high extends a wait, because shards that compete for too little memory can pass it
   * back and forth without end. After a timeout, any change allows another wait.
   */
  #noteBudget(budget: number, nowMs: number): void {
    const isWaiting = nowMs - (this.#waitingSinceMs ?? Number.NEGATIVE_INFINITY) < WAIT_MS_MAX;
    const restarts = isWaiting ? budget > this.#highest : budget !== this.#budget;
    if (restarts) this.#waitingSinceMs = undefined;
    this.#highest = isWaiting ? Math.max(this.#highest, budget) : budget;
    this.#budget = budget;
  }
}

export function budgetOf({ slots }: StoreView): number {
  return slots.state.grant?.slots ?? slots.count;
}
