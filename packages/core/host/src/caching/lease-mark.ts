/**
 * Keeps the replicated mark that tells a shard's later leaders to expect client leases. Without the
 * mark, every failover would delay invalidations, even where no client has ever taken a lease.
 */
import type { ControlOp } from '@cashe/codec';

/** The mark is cleared after this long without a lease. */
const UNUSED_MS_MAX = 60_000;

export interface MarkedShard {
  readonly store: { readonly hasLeaseMark: boolean };
  proposeControl(control: ControlOp, deadlineMs: number, done: () => void): boolean;
}

export class LeaseMark {
  readonly #shard: MarkedShard;
  #isChanging = false;
  #usedMs = Number.NEGATIVE_INFINITY;

  constructor(shard: MarkedShard) {
    this.#shard = shard;
  }

  /** Returns whether the mark is set, and will stay so for a lease from now. If not, sets it. */
  use(nowMs: number): boolean {
    this.#usedMs = nowMs;
    if (!this.#shard.store.hasLeaseMark) this.#change(true);
    return this.#shard.store.hasLeaseMark && !this.#isChanging;
  }

  /** All leases, including those of earlier leaders, are over at `leasesEndMs`. */
  clearIfUnused(nowMs: number, leasesEndMs: number): void {
    if (nowMs - Math.max(this.#usedMs, leasesEndMs) > UNUSED_MS_MAX) this.#change(false);
  }

  /** Without a deadline, the change ends only with its outcome, or with the leadership. */
  #change(isMarked: boolean): void {
    if (this.#isChanging) return;
    const end = (): void => {
      this.#isChanging = false;
    };
    this.#isChanging = true;
    if (!this.#shard.proposeControl({ kind: 'markLeases', isMarked }, Infinity, end)) end();
  }
}
