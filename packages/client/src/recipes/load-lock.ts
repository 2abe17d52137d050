/** The lock of `getOrSet` with `lock: 'cluster'`, as one process uses it for one load. */
import { hashTag } from '@cashe/codec/api';
import { CasheError } from '../core/error.js';
import type { Lock } from '../options/options.js';
import { RetryDelays, type Time } from '../platform/time.js';
import { randomId } from '../platform/unpatched.js';
import type { Flight } from './loads-in-flight.js';
import { isLockQuotaError, LOCK_TTL_MS_DEFAULT, type LockClient, tryToAcquire } from './lock.js';
import type { LockWaiter, LockWaitQueues } from './lock-wait-queue.js';

/**
 * The lock of a holder that has died must expire while its waiters still have time to load. So its
 * TTL is a third of the call's time, within these limits.
 */
const TTL_MS_MIN = 300;
const TTL_MS_MAX = 2_000;
/** The waiters poll more often than this, so they all see that a load has stored nothing. */
const NO_VALUE_TTL_MS = 2_000;
/** A shorter load that met no other process probably has no waiters. */
const CONTENDED_MS_MIN = 100;

const LOCK_HELD = 'another process holds the lock and is still loading the value';

export class LoadLock {
  readonly #client: LockClient;
  readonly #time: Time;
  readonly #flight: Flight;
  readonly #key: string;
  /** It has the slot of the key, so that a tag's invalidation removes both atomically. */
  readonly #lockKey: string;
  readonly #ttlMs: number;
  readonly #beganMs: number;
  readonly #owner = randomId();
  readonly #waiter: LockWaiter;
  readonly #delays: RetryDelays;
  #lock: Lock | undefined;
  #hasWaited = false;

  constructor(client: LockClient, waitQueues: LockWaitQueues, key: string, flight: Flight) {
    this.#client = client;
    this.#time = waitQueues.time;
    this.#flight = flight;
    this.#key = key;
    this.#lockKey = `loading:${hashTag(key) === key ? `{${key}}` : key}`;
    this.#beganMs = this.#time.nowMs();
    const ttlMs = Math.min(Math.max(Math.round(this.#leftMs / 3), TTL_MS_MIN), TTL_MS_MAX);
    // Without a token, a value with tags is kept only if its lock outlasts the load.
    this.#ttlMs = flight.miss.token === undefined ? LOCK_TTL_MS_DEFAULT : ttlMs;
    this.#waiter = waitQueues.createWaiter(this.#lockKey, undefined);
    this.#delays = new RetryDelays(this.#time, undefined);
  }

  get #leftMs(): number {
    return this.#flight.deadlineMs - this.#time.nowMs();
  }

  /**
   * Returns whether this process should load: it has the lock, or a holder has stored nothing, in
   * which case the waiters would only repeat that load in turn.
   */
  async mayLoad(deadlineMs: number): Promise<boolean> {
    const flight = this.#flight;
    const claim = {
      owner: this.#owner,
      ttlMs: this.#ttlMs,
      time: this.#time,
      tags: flight.miss.tags,
    };
    const limits = { deadlineMs, signal: undefined, wasHeld: this.#hasWaited };
    try {
      this.#lock = await tryToAcquire(this.#client, this.#lockKey, claim, limits);
    } catch (error) {
      if (isLockQuotaError(error)) flight.blockedBy = error.message;
      throw error;
    }
    const mayLoad = this.#lock !== undefined || (await this.#hasNoValue());
    flight.blockedBy = mayLoad ? undefined : LOCK_HELD;
    // Leave the queue before loading, so that the next local waiter is woken when the lock is free.
    if (mayLoad) this.#waiter.end();
    return mayLoad;
  }

  async #hasNoValue(): Promise<boolean> {
    const options = { as: 'string', failOpen: true } as const;
    // The mark is only a hint, which a role may not be allowed to read.
    const read = this.#client.getEntry(`${this.#lockKey}:no-value`, options);
    return read.then(Boolean, () => false);
  }

  /** Waits until another attempt is worthwhile. Throws at the last caller's deadline. */
  async wait(): Promise<void> {
    const { blockedBy = LOCK_HELD } = this.#flight;
    if (this.#leftMs <= 0) {
      const details = { outcome: 'notCommitted', key: this.#key } as const;
      throw new CasheError('DEADLINE_EXCEEDED', blockedBy, details);
    }
    this.#hasWaited = true;
    // No event reports that the lock quota has room again.
    await (blockedBy === LOCK_HELD ? this.#waiter : this.#delays).next(this.#leftMs);
  }

  /** Tells the waiters that the load has found nothing, or was invalidated. */
  markNoValue(): void {
    const isBrief = this.#time.nowMs() - this.#beganMs < CONTENDED_MS_MIN;
    if (this.#lock === undefined || (isBrief && !this.#hasWaited)) return;
    if (this.#flight.miss.token === undefined) return;
    // Without the mark, the next holder loads and tries to write it.
    this.#client
      .set(`${this.#lockKey}:no-value`, '', { ttlMs: NO_VALUE_TTL_MS })
      .catch(() => false);
  }

  /** Returns whether the lock was held until now. If the release fails, the lock expires. */
  async release(): Promise<boolean> {
    this.#waiter.end();
    return (await this.#lock?.release().catch(() => false)) === true;
  }
}
