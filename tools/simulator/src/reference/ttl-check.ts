/**
 * Checks TTL expiry against true (virtual) time. Never early: at least the TTL passes between the
 * call of a set and its key's expiry. Never late: under one leader, a read that starts more than
 * the TTL after the write was applied must miss. A leader change may add some delay. See
 * docs/internals/store.md#cluster-time-and-expiry.
 */
import { fail } from '../run/failure.js';
import type { Effect, ReferenceRecord } from './reference-cache.js';

interface TrackedTtl {
  readonly ttlMs: number;
  /** The TTL started between `calledMs` and `appliedMs`. */
  readonly calledMs: number;
  readonly appliedMs: number;
  readonly term: number;
  /** The value of `clockErrorMs` when the TTL started. */
  readonly errorMs: number;
  /** Revision of the write that started the TTL. */
  readonly revision: number;
  readonly isLock: boolean;
}

/** A touch call that has returned. */
interface Touched {
  readonly key: string;
  readonly revision: number;
  readonly invokedMs: number;
}

/** Slack for rounding: log timestamps are whole milliseconds. */
const ROUNDING_MS = 2;
/**
 * Maximum natural drift of a node's clock from true time, as a fraction. Two clocks can then differ
 * by twice this, which is the most that Cashe tolerates.
 */
export const CLOCK_DRIFT_MAX = 0.001;
/**
 * Slack for the leader to propose and commit the log entry that advances time past a key's expiry.
 */
const SERVE_MS = 1;

export class TtlCheck {
  /** The call time of each set that starts a TTL, keyed by the set's unique value. */
  readonly #calls: Map<string, number> = new Map();
  readonly #ttls: Map<string, TrackedTtl> = new Map();
  expiries = 0;
  /** Total drift that faults have injected into all node clocks, on top of their natural drift. */
  clockErrorMs: () => number = () => 0;
  /**
   * Total forward jumps of all wall clocks. They can make the cluster overestimate its downtime and
   * expire ordinary keys early. Locks must not expire early even then.
   */
  wallErrorMs: () => number = () => 0;

  called(value: string, nowMs: number): void {
    this.#calls.set(value, nowMs);
  }

  /**
   * Records the call time of a touch as the earliest start of the key's new TTL. Call it when the
   * touch returns, because only the revision in the response identifies that TTL.
   */
  touched({ key, revision, invokedMs }: Touched): void {
    const lease = this.#ttls.get(key);
    if (lease?.revision === revision) this.#ttls.set(key, { ...lease, calledMs: invokedMs });
  }

  /** A command may give the key a TTL that ends no sooner than `ttlMs` after `calledMs`. */
  inherited(key: string, ttlMs: number, calledMs: number): void {
    const unknown = { appliedMs: Infinity, term: 0, errorMs: 0, revision: 0 };
    this.#ttls.set(key, { ...unknown, ttlMs, calledMs, isLock: false });
  }

  /** The key has migrated, and its new shard has rounded its own time down to a millisecond. */
  moved(key: string): void {
    const lease = this.#ttls.get(key);
    if (lease !== undefined) this.#ttls.set(key, { ...lease, calledMs: lease.calledMs - 1 });
  }

  onEffect(effect: Effect, term: number, nowMs: number): void {
    const { kind, key, record } = effect;
    const lease = this.#ttls.get(key);
    switch (kind) {
      case 'set':
        // A keepTtl set has no entry in `#calls`, because an earlier call started the TTL.
        this.#begin(effect, this.#calls.get(record?.value ?? ''), term, nowMs);
        break;
      case 'touch':
        this.#begin(effect, Number.NEGATIVE_INFINITY, term, nowMs);
        break;
      case 'restart':
        if (lease !== undefined) this.#ttls.set(key, { ...lease, appliedMs: nowMs, term });
        break;
      case 'delete':
      case 'evict':
      case 'clear':
      case 'invalidate':
      case 'expire':
        this.#ttls.delete(key);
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
    const before = this.#ttls.get(key);
    // A keepTtl set keeps the TTL, but the key is no longer a lock.
    if (before !== undefined) this.#ttls.set(key, { ...before, isLock: false });
    if (ttlMs === 0) this.#ttls.delete(key);
    else if (calledMs !== undefined) {
      const errorMs = this.clockErrorMs();
      const isLock = record?.lockHolder !== undefined;
      this.#ttls.set(key, { ttlMs, calledMs, appliedMs, term, errorMs, revision, isLock });
    }
  }

  /** A node reported the key as expired before the log did. Checks that this was not early. */
  hidden(key: string, nowMs: number): void {
    const lease = this.#ttls.get(key);
    if (lease !== undefined) this.#checkNotEarly(key, lease, nowMs);
  }

  /**
   * Checks that a linearizable read started at `calledMs` did not find an expired key. `term` is
   * the log's current term.
   */
  found(key: string, record: ReferenceRecord, calledMs: number, term: number): void {
    const lease = this.#ttls.get(key);
    if (lease === undefined || lease.term !== term || record.ttlMs !== lease.ttlMs) return;
    const errorMs = this.clockErrorMs() - lease.errorMs;
    const slackMs = ROUNDING_MS + SERVE_MS + errorMs;
    const goneMs = lease.appliedMs + lease.ttlMs * (1 + CLOCK_DRIFT_MAX) + slackMs;
    if (calledMs <= goneMs) return;
    fail(`${key} was found by a call at ${calledMs} ms; its TTL had ended by ${goneMs} ms`);
  }

  #checkNotEarly(key: string, { ttlMs, calledMs, isLock }: TrackedTtl, nowMs: number): void {
    this.expiries += 1;
    // Allow for all clock error since the run began, because a follower's estimate of the time can
    // still reflect the drift of an earlier leader.
    const slackMs = ROUNDING_MS + this.clockErrorMs() + (isLock ? 0 : this.wallErrorMs());
    const earliestMs = calledMs + ttlMs * (1 - CLOCK_DRIFT_MAX) - slackMs;
    if (nowMs >= earliestMs) return;
    fail(`${key} expired at ${nowMs} ms; its TTL of ${ttlMs} ms began after ${calledMs} ms`);
  }
}
