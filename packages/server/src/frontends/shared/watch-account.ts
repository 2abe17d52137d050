import type { Origin } from '@cashe/codec';
import type { Holder, OutputBudget } from './output-budget.js';

/** The events that one watcher has not accepted yet. It has a fair-share quota of the budget. */
export class WatchAccount implements Holder {
  readonly origin: Origin;
  unsentBytes = 0;
  progressMs = 0;
  readonly #budget: OutputBudget;
  readonly #onDropped: () => void;
  readonly #sentBytes: () => number;
  #sentAtProgress = 0;

  /** `sentBytes` counts the output of a connection that the watch shares with other streams. */
  constructor(
    budget: OutputBudget,
    origin: Origin,
    onDropped: () => void,
    sentBytes = (): number => 0,
  ) {
    this.#budget = budget;
    this.origin = origin;
    this.#onDropped = onDropped;
    this.#sentBytes = sentBytes;
  }

  get passedBytes(): number {
    return Math.max(0, this.#sentBytes() - this.#sentAtProgress);
  }

  /** If this returns false, the watch reads the events again later. */
  take(origin: Origin, bytes: number): boolean {
    const budget = this.#budget;
    const isTaken = budget.quotas.take(origin, bytes);
    if (this.unsentBytes === 0) {
      if (isTaken) this.#noteProgress();
      else budget.starve(this, bytes);
    }
    if (!isTaken) return false;
    this.unsentBytes += bytes;
    budget.holders.add(this);
    budget.starved.delete(this);
    return true;
  }

  give(origin: Origin, bytes: number): void {
    const budget = this.#budget;
    // `close` has given everything back.
    if (!budget.holders.has(this)) return;
    this.unsentBytes -= bytes;
    if (this.unsentBytes === 0) budget.holders.delete(this);
    else this.#noteProgress();
    budget.quotas.give(origin, bytes);
    budget.grant();
  }

  #noteProgress(): void {
    this.progressMs = this.#budget.options.clock.nowMs();
    this.#sentAtProgress = this.#sentBytes();
  }

  drop(): void {
    this.#onDropped();
    this.close();
  }

  /** Call it when the client is gone. gRPC never completes the writes of a cancelled call. */
  close(): void {
    this.give(this.origin, this.unsentBytes);
  }
}
