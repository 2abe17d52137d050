/**
 * The memory budget for responses that clients have not read yet, across all protocols. The size of
 * a read's response is unknown until the read has run. But a read can be repeated, so a response
 * that does not fit is dropped, and the read runs again once its size is reserved. See
 * docs/internals/requests.md#quotas.
 */

import type { Origin } from '@cashe/codec';
import { FREE_BYTES, type OutputOwner, type OutputQuota } from '@cashe/frontend';
import { type Clock, callerName, Quotas, type Scheduler, type TimerHandle } from '@cashe/host';

/** Accounts that already have unsent output may fill only this part of the budget. */
const AHEAD_PART = 3 / 4;
/** Beyond that, each of them may still have this part of the free budget. */
const SMALL_PART = 1 / 64;
/** A client that holds at most this part of the budget need not queue behind others. */
const LIGHT_PART = 1 / 16;
const LIGHT_TOTAL = 5 / 4;
/** Responses to writes cannot be dropped. Above this multiple of the budget, their readers are. */
const OVERRUN_TOTAL = 3 / 2;
/** While others wait, a reader is dropped after this long without progress, at this lowest rate. */
const STALL_MS = 2000;
const BYTES_PER_MS_MIN = 4096;
const SWEEP_MS = 250;
/** One turn of the loop can drop more responses of this size than the node has memory for. */
const GARBAGE_BYTES_MIN = 256 * 1024;

interface OutputBudgetOptions {
  readonly bytesMax: () => number;
  readonly clock: Pick<Clock, 'nowMs'>;
  /** Judges stalls, so that a pause of the node is not blamed on its clients. */
  readonly deadlineClockMs?: () => number;
  readonly scheduler: Pick<Scheduler, 'after' | 'defer'>;
  /** Collects garbage if the node could not otherwise allocate this much. */
  readonly makeRoom?: ((bytes: number) => void) | undefined;
}

/** A connection, stream or call that has unsent output. */
export interface Holder {
  readonly origin: Origin;
  readonly unsentBytes: number;
  /** When the client last read something, or began to use the budget. */
  readonly progressMs: number;
  /** What its connection has sent since then, if it shares the connection with other streams. */
  readonly passedBytes?: number;
  /** Ends it, and frees its output. */
  drop(): void;
}

export class OutputBudget {
  /** The bytes held per client. */
  readonly quotas: Quotas;
  readonly options: OutputBudgetOptions;
  /** The accounts that use the budget. */
  readonly holders: Set<Holder> = new Set();
  /** The bytes that each waiting account needs, in order of arrival. */
  readonly waiters: Map<OutputAccount, number> = new Map();
  /** The watches without unsent output whose quota has rejected events since the last sweep. */
  readonly starved: Map<Holder, number> = new Map();
  #sweeper: TimerHandle | undefined;

  constructor(options: OutputBudgetOptions) {
    this.options = options;
    this.quotas = new Quotas('untakenBytes', options.bytesMax);
  }

  open(origin: Origin, owner: OutputOwner): OutputAccount {
    return new OutputAccount(this, origin, owner);
  }

  /** The most that an account may hold if it produces responses ahead of its client's reading. */
  aheadBytesMax(heldBytes: number): number {
    const [max, { total }] = [this.options.bytesMax(), this.quotas];
    if (this.waiters.size > 0) return FREE_BYTES;
    return Math.max(FREE_BYTES, max * AHEAD_PART - total + heldBytes, (max - total) * SMALL_PART);
  }

  /** Whether an account without output may have one response. It may overrun the budget. */
  fitsAlone(origin: Origin, bytes: number): boolean {
    const [max, { total }] = [this.options.bytesMax(), this.quotas];
    if (total < max && this.waiters.size === 0) return true;
    return total < max * LIGHT_TOTAL && this.quotas.heldBy(origin) + bytes <= max * LIGHT_PART;
  }

  wait(account: OutputAccount, bytes: number): void {
    this.waiters.set(account, bytes);
    this.#sweeper ??= this.options.scheduler.after(SWEEP_MS, () => this.#sweep());
  }

  starve(watch: Holder, bytes: number): void {
    this.starved.set(watch, bytes);
    this.#sweeper ??= this.options.scheduler.after(SWEEP_MS, () => this.#sweep());
  }

  /** Reserves the free budget for the waiting accounts. */
  grant(): void {
    for (const [account, bytes] of this.waiters) {
      if (this.quotas.total >= this.options.bytesMax()) return;
      this.waiters.delete(account);
      account.reserve(bytes);
    }
  }

  /** Drops the slowest readers. The largest is spared, since one response may exceed the budget. */
  limitOverrun(): void {
    const limit = this.options.bytesMax() * OVERRUN_TOTAL;
    if (this.quotas.total <= limit) return;
    const holders = [...this.holders];
    const largest = holders.reduce((a, b) => (b.unsentBytes > a.unsentBytes ? b : a));
    const isWithin = (): boolean => this.quotas.total - largest.unsentBytes <= limit;
    if (isWithin()) return;
    for (const account of holders.sort((a, b) => a.progressMs - b.progressMs)) {
      if (account !== largest && account.unsentBytes > 0 && !isWithin()) account.drop();
    }
  }

  #sweep(): void {
    this.grant();
    const nowMs = this.options.deadlineClockMs?.() ?? this.options.clock.nowMs();
    const stalled = [...this.holders].filter((holder) => this.#hasStalled(holder, nowMs));
    for (const account of stalled.sort((a, b) => b.unsentBytes - a.unsentBytes)) {
      if (this.waiters.size > 0) account.drop();
    }
    this.#feedWatches(stalled);
    const { scheduler } = this.options;
    this.#sweeper =
      this.waiters.size === 0 ? undefined : scheduler.after(SWEEP_MS, () => this.#sweep());
  }

  /**
   * The streams of a busy connection take turns, so the lowest rate applies to them together. A
   * stream whose client reads gets its turn before each of the others has sent as much as it holds.
   */
  #hasStalled({ passedBytes = 0, progressMs, unsentBytes }: Holder, nowMs: number): boolean {
    const dueBytes = unsentBytes + Math.min(passedBytes, this.holders.size * unsentBytes);
    return unsentBytes > 0 && nowMs - progressMs > STALL_MS + dueBytes / BYTES_PER_MS_MIN;
  }

  /**
   * Frees what the starved watches need, from the readers that have stalled for longest. Those of
   * other clients are dropped only if the whole budget is used up.
   */
  #feedWatches(stalled: Holder[]): void {
    const wanted = new Map<string, number>();
    for (const [{ origin }, bytes] of this.starved) {
      wanted.set(callerName(origin), (wanted.get(callerName(origin)) ?? 0) + bytes);
    }
    this.starved.clear();
    if (wanted.size === 0) return;
    for (const holder of stalled.sort((a, b) => a.progressMs - b.progressMs)) {
      if (!this.holders.has(holder)) continue;
      const name = callerName(holder.origin);
      const bytes = wanted.get(name) ?? 0;
      wanted.set(name, bytes - holder.unsentBytes);
      if (bytes > 0 || this.quotas.total >= this.options.bytesMax()) holder.drop();
    }
  }
}

/** The unsent output of one connection, stream or call. */
export class OutputAccount implements OutputQuota, Holder {
  readonly origin: Origin;
  unsentBytes = 0;
  progressMs = 0;
  readonly #budget: OutputBudget;
  readonly #owner: OutputOwner;
  #reservedBytes = 0;
  #chargedBytes = 0;
  /** The size of a rejected response that waits for the account's own output to be read. */
  #wantedBytes = 0;
  #isClosed = false;

  constructor(budget: OutputBudget, origin: Origin, owner: OutputOwner) {
    this.#budget = budget;
    this.origin = origin;
    this.#owner = owner;
  }

  /** How many more bytes of responses may be built now. One response may always be tried. */
  get room(): number {
    const held = this.#chargedBytes;
    return Math.max(0, this.#budget.aheadBytesMax(held) - this.unsentBytes, this.#reservedBytes);
  }

  /** `admit` has rejected a response, and `onRoom` has not been called yet. */
  get isWaiting(): boolean {
    return this.#wantedBytes > 0 || this.#budget.waiters.has(this);
  }

  /**
   * Whether to keep the response to a read. If so, add it to the output and call `update`. If not,
   * drop it and repeat the read after `onRoom`.
   */
  admit(bytes: number): boolean {
    if (this.unsentBytes + bytes <= FREE_BYTES || this.#isClosed) return true;
    if (bytes <= this.room) return true;
    // The response has outgrown any reservation.
    const reserved = this.#reservedBytes;
    this.#reservedBytes = 0;
    this.#charge(this.#chargedBytes - reserved);
    if (this.unsentBytes > FREE_BYTES) this.#wantedBytes = bytes;
    else if (this.#budget.fitsAlone(this.origin, bytes)) return true;
    else this.#budget.wait(this, bytes);
    if (bytes >= GARBAGE_BYTES_MIN) this.#budget.options.makeRoom?.(bytes);
    return false;
  }

  /** Records the current size of the unsent output. New output uses up any reservation. */
  update(unsentBytes: number): void {
    if (this.#isClosed) return;
    const hasGrown = unsentBytes > this.unsentBytes;
    const hasShrunk = unsentBytes < this.unsentBytes;
    this.unsentBytes = unsentBytes;
    if (unsentBytes <= FREE_BYTES && this.#chargedBytes === 0) return;
    const budget = this.#budget;
    if (hasShrunk || this.#chargedBytes === 0) this.progressMs = budget.options.clock.nowMs();
    if (hasGrown) this.#reservedBytes = 0;
    if (this.#wantedBytes > 0 && unsentBytes <= FREE_BYTES) {
      budget.wait(this, this.#wantedBytes);
      this.#wantedBytes = 0;
    }
    this.#charge((unsentBytes > FREE_BYTES ? unsentBytes : 0) + this.#reservedBytes);
  }

  reserve(bytes: number): void {
    this.#reservedBytes = bytes;
    this.progressMs = this.#budget.options.clock.nowMs();
    this.#charge(this.#chargedBytes + bytes);
    this.#budget.options.scheduler.defer(() => this.#owner.onRoom());
  }

  drop(): void {
    this.close();
    this.#owner.onDropped();
  }

  close(): void {
    this.#isClosed = true;
    this.#wantedBytes = 0;
    this.#budget.waiters.delete(this);
    this.#charge(0);
  }

  #charge(bytes: number): void {
    const budget = this.#budget;
    const growth = bytes - this.#chargedBytes;
    this.#chargedBytes = bytes;
    if (bytes > 0) budget.holders.add(this);
    else budget.holders.delete(this);
    if (growth > 0) {
      budget.quotas.add(this.origin, growth);
      if (this.#reservedBytes === 0) budget.limitOverrun();
    } else if (growth < 0) {
      budget.quotas.give(this.origin, -growth);
      budget.grant();
    }
  }
}
