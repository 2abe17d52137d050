/** The lock of `getOrSet` with `lock: 'cluster'`, as one process uses it for one load. */
import { hashTag } from '@cashe/codec/api';
import { type LockWaiter, lockClaim, RetryDelays, type Time } from '@cashe/engine/api';
import { randomId } from '@cashe/engine/unpatched';
import { Contender } from '../../locks/contender.js';
import { isLockQuotaError, tryToAcquire, type WaitLimits } from '../../locks/lock.js';
import type { Lock } from '../../locks/options.js';
import type { LoadCall } from './load-call.js';
import type { LoadClient, LoadPorts } from './ports.js';
import type { Found, Read } from './source.js';

/**
 * The lock of a holder that has died must expire while its waiters still have time to load. So its
 * default TTL is a third of the call's time, within these limits.
 */
const TTL_MS_MIN = 300;
const TTL_MS_MAX = 2_000;
/** The waiters poll more often than this, so they all see that a load has stored nothing. */
const MARK_TTL_MS = 2_000;
/** A shorter load that met no other process probably has no waiters. */
const CONTENDED_MS_MIN = 100;
/** A waiter reads the key at least this often within its timeout, to notice invalidations. */
const READS_MIN = 8;
/** A waiter keeps this many times a holder's query time for its last requests and its query. */
const QUERY_MARGIN = 1.5;

/** Marks that a lock holder leaves for the waiters. Each mark has its own key. */
const MARKS = ['no-value', 'rejected'] as const;

const LOCK_HELD = 'another process holds the lock and is still loading the value';

export class LoadLock {
  readonly #client: LoadClient;
  readonly #time: Time;
  readonly #signal: AbortSignal | undefined;
  readonly #call: LoadCall<unknown>;
  /** In the same slot as the loaded key, so that a tag's invalidation removes both atomically. */
  readonly #lockKey: string;
  readonly #owner: string = randomId();
  readonly #contender: Contender;
  readonly #beganMs: number;
  readonly #timeoutMs: number;
  readonly #waiter: LockWaiter;
  readonly #delays: RetryDelays;
  /** The key's generations that the waiter has seen. Each observed invalidation adds one. */
  readonly #generations: Set<string | undefined>;
  #lock: Lock | undefined;
  #blockedBy: string | undefined;
  #hasWaited = false;
  /** The duration of the last query whose result the cluster has rejected. */
  #rejectedMs = 0;

  constructor(
    { locks, time, waitQueues }: LoadPorts['loads'],
    call: LoadCall<unknown>,
    { key, found }: { readonly key: string; readonly found: Read },
    { deadlineMs, signal }: WaitLimits,
  ) {
    const { lockTtlMs } = call.options;
    this.#client = locks;
    this.#time = time;
    this.#call = call;
    this.#signal = signal;
    this.#lockKey = `loading:${hashTag(key) === key ? `{${key}}` : key}`;
    this.#beganMs = time.nowMs();
    this.#timeoutMs = deadlineMs - this.#beganMs;
    const shortMs = Math.min(Math.max(Math.round(this.#timeoutMs / 3), TTL_MS_MIN), TTL_MS_MAX);
    const ttlMs = lockTtlMs ?? shortMs;
    const claim = lockClaim(this.#lockKey, ttlMs, this.#owner, call.tagsOf(key));
    this.#contender = new Contender(locks, claim, time);
    this.#waiter = waitQueues.createWaiter(this.#lockKey, signal);
    this.#delays = new RetryDelays(time, signal);
    this.#generations = new Set([found.generation]);
  }

  /** Why the last attempt did not get the lock. */
  get blockedBy(): string | undefined {
    return this.#blockedBy;
  }

  get #leftMs(): number {
    return this.#beganMs + this.#timeoutMs - this.#time.nowMs();
  }

  get #spareMs(): number {
    return this.#leftMs - QUERY_MARGIN * this.#rejectedMs;
  }

  /**
   * Returns whether this process should load: it has the lock, or a holder had nothing to store, in
   * which case the waiters would only repeat that load in turn.
   */
  async mayLoad(deadlineMs: number): Promise<boolean> {
    const limits = { deadlineMs, signal: undefined, wasHeld: this.#hasWaited };
    try {
      this.#lock = await tryToAcquire(this.#contender, limits);
    } catch (error) {
      if (isLockQuotaError(error)) this.#blockedBy = error.message;
      throw error;
    }
    const mayLoad = this.#lock !== undefined || (await this.#hasNoValue(deadlineMs));
    this.#blockedBy = mayLoad ? undefined : LOCK_HELD;
    // Leave the queue before loading, so that the next local waiter is woken when the lock is free.
    if (mayLoad) this.#waiter.end();
    return mayLoad;
  }

  async #hasNoValue(deadlineMs: number): Promise<boolean> {
    const [noValue, rejectedMs] = await Promise.all(
      MARKS.map((mark) => this.#read(`${this.#lockKey}:${mark}`, deadlineMs, undefined)),
    );
    this.#rejectedMs = Number(rejectedMs) || this.#rejectedMs;
    return noValue !== undefined;
  }

  /** Reads a mark or the lock. The value is only a hint, which a role may be denied. */
  async #read(
    key: string,
    deadlineMs: number,
    fallback: string | undefined,
  ): Promise<string | undefined> {
    const timeoutMs = Math.max(1, deadlineMs - this.#time.nowMs());
    try {
      return (await this.#client.getEntry(key, { as: 'string', failOpen: false, timeoutMs }))
        ?.value;
    } catch (error) {
      if (this.#call.failsOpenOn(error)) throw error;
      return fallback;
    }
  }

  /**
   * A tag's invalidation may have removed the lock before the holder read its token. The next
   * holder would then run the same query.
   */
  async isLost(found: Found, deadlineMs: number): Promise<boolean> {
    const [owner, { tags }] = [this.#owner, this.#contender.claim];
    if (!this.#lock || tags.length === 0 || this.#generations.has(found?.generation)) return false;
    if ((await this.#read(this.#lockKey, deadlineMs, owner)) === owner) return false;
    // This is awaited, because a late release could remove the lock of the next attempt.
    await this.release();
    this.#lock = undefined;
    this.#blockedBy = LOCK_HELD;
    return true;
  }

  /**
   * While a key is invalidated repeatedly, no holder can store it. A waiter that has seen two
   * invalidations therefore reserves half of its time for its own query. After a rejected store,
   * the waiter knows the query's duration, and waits only while its own query would still fit.
   */
  isFutile(found: Found): boolean {
    if (this.#generations.size < 3) this.#generations.add(found?.generation);
    const isLate = this.#leftMs - this.#timeoutMs / READS_MIN < this.#timeoutMs / 2;
    const isLastChance = this.#spareMs <= 0 && this.#leftMs > this.#rejectedMs;
    if (!isLastChance && (this.#generations.size < 3 || !isLate)) return false;
    this.#waiter.end();
    return true;
  }

  /** Waits until another attempt is worthwhile. Returns false if the call has ended. */
  async wait(): Promise<boolean> {
    this.#hasWaited = true;
    // No event reports that the lock quota has room again.
    const delays = this.#blockedBy === LOCK_HELD ? this.#waiter : this.#delays;
    const dueMs = this.#spareMs > 0 ? this.#spareMs : this.#leftMs;
    await delays.next(Math.ceil(Math.min(dueMs, this.#timeoutMs / READS_MIN)));
    return this.#leftMs > 0 && !this.#signal?.aborted;
  }

  /** Notifies the waiters that the load has found nothing that the cluster could store. */
  markNoValue(): void {
    this.#mark('no-value', '');
  }

  /**
   * Notifies the waiters that the result of a query of this duration was rejected, as the next may
   * be. The waiters are not released, because the next holder's query may serve them all.
   */
  markRejected(queryMs: number): void {
    this.#mark('rejected', `${Math.ceil(queryMs)}`);
  }

  #mark(mark: (typeof MARKS)[number], text: string): void {
    const isBrief = this.#time.nowMs() - this.#beganMs < CONTENDED_MS_MIN;
    if (this.#lock === undefined || (isBrief && !this.#hasWaited)) return;
    // If this write fails, the next holder runs the query and tries to write the mark.
    this.#client.set(`${this.#lockKey}:${mark}`, text, { ttlMs: MARK_TTL_MS }).catch(() => false);
  }

  /** If the release fails, the lock expires. */
  async release(): Promise<void> {
    this.#waiter.end();
    await this.#lock?.release().catch(() => false);
  }
}
