/**
 * I10 against true time (R16, R17). Never early: between the call of a set and the removal of what
 * it wrote lies at least its TTL. Never late: while one leader serves, nobody who calls later than
 * the TTL after the answer still finds the value; each new leader may add the age of the newest
 * message its voters had from the last one.
 */
import { SimulationFailure } from '../run/failure.js';
import type { Effect, ReferenceRecord } from './reference-cache.js';

interface Lease {
  readonly ttlMs: number;
  /** It began after this, and before that. */
  readonly calledMs: number;
  readonly appliedMs: number;
  readonly term: number;
  /** `clockErrorMs` when it began. */
  readonly errorMs: number;
  /** Of the write that began it. */
  readonly revision: number;
  readonly isLock: boolean;
}

/** A touch that was answered. */
interface Touched {
  readonly key: string;
  readonly revision: number;
  readonly invokedMs: number;
}

/** Stamps are whole milliseconds of the leader's clock. */
const ROUNDING_MS = 2;
/**
 * How much faster or slower than true time the clocks of nodes may go: half of what the product
 * lets two of them differ by, so that the length of a term or of an outage adds nothing (R16).
 */
export const CLOCK_DRIFT_MAX = 0.001;
/** From the proposal of a clock entry, for what is due, to its commit. */
const SERVE_MS = 1;

export class LeaseCheck {
  /** Sets that were called and begin a lease if they have one: value → when. */
  readonly #calls: Map<string, number> = new Map();
  readonly #leases: Map<string, Lease> = new Map();
  expiries = 0;
  /** By how much faults have moved the clocks of all nodes so far, beside their own drift. */
  clockErrorMs: () => number = () => 0;
  /** By how much wall clocks may have overstated downtime. That must not affect locks. */
  wallErrorMs: () => number = () => 0;

  called(value: string, nowMs: number): void {
    this.#calls.set(value, nowMs);
  }

  /** What a touch began is checked from its answer on, which says which one it was. */
  touched({ key, revision, invokedMs }: Touched): void {
    const lease = this.#leases.get(key);
    if (lease?.revision === revision) this.#leases.set(key, { ...lease, calledMs: invokedMs });
  }

  onEffect(effect: Effect, term: number, nowMs: number): void {
    const { kind, key, record } = effect;
    const lease = this.#leases.get(key);
    switch (kind) {
      case 'set':
        // With keepTtl no call of its own says when the lease began: an earlier one did.
        this.#begin(effect, this.#calls.get(record?.value ?? ''), term, nowMs);
        break;
      case 'touch':
        this.#begin(effect, Number.NEGATIVE_INFINITY, term, nowMs);
        break;
      case 'restart':
        if (lease !== undefined) this.#leases.set(key, { ...lease, appliedMs: nowMs, term });
        break;
      case 'delete':
      case 'evict':
      case 'clear':
      case 'invalidate':
      case 'expire':
        this.#leases.delete(key);
        if (kind === 'expire' && lease !== undefined) this.#checkNotEarly(key, lease, nowMs);
        break;
      default:
        kind satisfies never;
    }
  }

  #begin(
    { key, record, revision }: Effect,
    calledMs: number | undefined,
    term: number,
    appliedMs: number,
  ): void {
    const ttlMs = record?.ttlMs ?? 0;
    const before = this.#leases.get(key);
    // A set with keepTtl keeps the lease, but the key is no longer a lock.
    if (before !== undefined) this.#leases.set(key, { ...before, isLock: false });
    if (ttlMs === 0) this.#leases.delete(key);
    else if (calledMs !== undefined) {
      const errorMs = this.clockErrorMs();
      const isLock = record?.lockHolder !== undefined;
      this.#leases.set(key, { ttlMs, calledMs, appliedMs, term, errorMs, revision, isLock });
    }
  }

  /** A node hid the key as due though the log has not expired it. */
  hidden(key: string, nowMs: number): void {
    const lease = this.#leases.get(key);
    if (lease !== undefined) this.#checkNotEarly(key, lease, nowMs);
  }

  /** A linearizable read that was called then has found the key; `term` is that of the log now. */
  found(key: string, record: ReferenceRecord, calledMs: number, term: number): void {
    const lease = this.#leases.get(key);
    if (lease === undefined || lease.term !== term || record.ttlMs !== lease.ttlMs) return;
    const errorMs = this.clockErrorMs() - lease.errorMs;
    const slackMs = ROUNDING_MS + SERVE_MS + errorMs;
    const goneMs = lease.appliedMs + lease.ttlMs * (1 + CLOCK_DRIFT_MAX) + slackMs;
    if (calledMs <= goneMs) return;
    refute(`${key} was found by a call at ${calledMs} ms; its TTL ended at ${goneMs} ms at most`);
  }

  #checkNotEarly(key: string, { ttlMs, calledMs, isLock }: Lease, nowMs: number): void {
    this.expiries += 1;
    // Of all time so far: a follower's estimate may be ahead of a leader's that fell behind before.
    const slackMs = ROUNDING_MS + this.clockErrorMs() + (isLock ? 0 : this.wallErrorMs());
    const earliestMs = calledMs + ttlMs * (1 - CLOCK_DRIFT_MAX) - slackMs;
    if (nowMs >= earliestMs) return;
    refute(`${key} expired at ${nowMs} ms; its TTL of ${ttlMs} ms began after ${calledMs} ms`);
  }
}

function refute(message: string): never {
  throw new SimulationFailure('safety', message);
}
