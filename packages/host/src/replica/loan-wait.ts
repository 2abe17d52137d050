/**
 * Makes the writes of a nearly full shard wait while it borrows memory. A burst, such as a restore,
 * would otherwise outrun the loan. See docs/internals/sharding.md#memory-during-a-split.
 */
import type { StateMachine } from '@cashe/store';
import type { Clock } from '../ports.js';

/** Above the fraction at which a loan is returned, so that budgets do not alternate. */
export const BORROW_ABOVE: number = 13 / 16;
/** A shard that grows slowly has its loan before it is this full. */
const WAIT_ABOVE = BORROW_ABOVE + 1 / 32;
/** The lenders may be down, so writes wait only this long, and once per budget. */
const WAIT_MS_MAX = 2_000;

export class LoanWait {
  /** Whether other shards would lend to this one. */
  mayBorrow = false;
  #budget = 0;
  #untilMs = 0;

  holdsWrites(store: StateMachine, clock: Clock): boolean {
    if (!this.mayBorrow) return false;
    const budget = store.slots.state.grant?.slots ?? store.slots.count;
    if (budget !== this.#budget) {
      this.#budget = budget;
      this.#untilMs = 0;
    }
    if (store.slotsNeeded() <= budget * WAIT_ABOVE) return false;
    this.#untilMs ||= clock.nowMs() + WAIT_MS_MAX;
    return clock.nowMs() < this.#untilMs;
  }
}
