/**
 * Read-through caching (`getOrSet`): on a miss, one load runs for all callers of this client, and
 * its result is stored.
 *
 * For stale-while-revalidate and stale-if-error, a value is stored with its TTL plus a grace
 * period. It is stale once its remaining TTL is within the grace period, so no clocks are compared.
 */
import { randomUUID } from 'node:crypto';
import { hashTag } from '@cashe/codec/api';
import { type CallPolicy, isUnavailable } from '../api/callers.js';
import { bytesOf, type ValueFormat, type ValueOf } from '../api/values.js';
import { CasheError, type CasheErrorCode } from '../core/error.js';
import { invalid } from '../options/known-options.js';
import type {
  Entry,
  GetOrSetOptions,
  Load,
  Lock,
  ReadOptions,
  SetResult,
} from '../options/options.js';
import { RetryDelays, type Time } from '../platform/time.js';
import { Flight, JOINED_MS_MAX, LoadsInFlight } from './loads-in-flight.js';
import { isLockQuotaError, type LockClient, tryToAcquire, type WaitLimits } from './lock.js';
import type { LockWaitQueues } from './lock-wait-queue.js';
import type { WriteScope } from './own-writes.js';

/** The client methods that read-through caching is built on. */
interface Cache extends LockClient {
  getEntry<A extends ValueFormat>(
    key: string,
    options: ReadOptions & { readonly as: A },
  ): Promise<Entry<ValueOf<A>> | undefined>;
}

/**
 * The TTL of the cluster-wide load lock. If the loading process crashes, another takes over after
 * this time.
 */
const LOCK_TTL_MS = 10_000;
/** The key prefix of the cluster-wide load locks. */
const LOCK_PREFIX = 'loading:';

const LOCK_HELD = 'another process holds the lock and is still loading the value';

/**
 * Returns the key of the lock that a process holds while it loads `key`. Both keys hash to the same
 * shard, so a tag invalidation removes the lock and the cached value atomically.
 */
function lockOf(key: string): string {
  return LOCK_PREFIX + (hashTag(key) === key ? `{${key}}` : key);
}

/**
 * Errors from storing a loaded value that are reported to the caller. After any other error the
 * value is returned without being cached.
 */
const REPORTED_ERRORS: ReadonlySet<CasheErrorCode> = new Set<CasheErrorCode>([
  'INVALID_ARGUMENT',
  'TOO_LARGE',
  'PERMISSION_DENIED',
  'UNAUTHENTICATED',
  'CLOSED',
]);

/**
 * Thrown by a loader whose value is fine but cannot be stored. It carries the value to every caller
 * that shares the load.
 */
export class NotStorableError extends CasheError {
  readonly #value: unknown;

  constructor({ message, key, cause }: CasheError, value: unknown) {
    super('INVALID_VALUE', message, { outcome: 'notCommitted', key, cause });
    this.#value = value;
  }

  /** A method, so that logging the error does not print the value. */
  loaded(): unknown {
    return this.#value;
  }
}

export class ReadThrough {
  readonly #cache: Cache;
  readonly #time: Time;
  readonly #waitQueues: LockWaitQueues;
  readonly #loads: LoadsInFlight = new LoadsInFlight();
  #isStoring = false;

  constructor(cache: Cache, waitQueues: LockWaitQueues) {
    this.#cache = cache;
    this.#time = waitQueues.time;
    this.#waitQueues = waitQueues;
  }

  /** Called for each write of this client, before it is submitted. */
  written(scope: WriteScope, name: string): void {
    if (!this.#isStoring) this.#loads.written(scope, name);
  }

  async get(
    key: string,
    load: Load,
    options: GetOrSetOptions,
    { deadlineMs, failsOpen }: Pick<CallPolicy, 'deadlineMs' | 'failsOpen'>,
  ): Promise<Uint8Array | undefined> {
    const { signal } = options;
    const whileMs = graceOf('staleWhileRevalidateMs', options);
    const onErrorMs = graceOf('staleIfErrorMs', options);
    const graceMs = Math.max(whileMs, onErrorMs);
    if (graceMs > 0 && typeof options.ttlMs !== 'number') {
      throw invalid('getOrSet needs ttlMs to know when a value is stale');
    }
    const limits = { deadlineMs, signal };
    const entry = await this.#readEntry(key, limits, failsOpen);
    if (entry === 'unavailable') {
      const uncached = { graceMs, revision: undefined, failsOpen };
      return this.#waitFor(limits, key, this.#load(key, load, uncached, deadlineMs));
    }
    const leftMs = entry?.ttlMs ?? Number.POSITIVE_INFINITY;
    if (entry !== undefined && leftMs > graceMs) return entry.value;
    const plan = { ...options, failsOpen, graceMs, revision: entry?.revision ?? 0 };
    const flight = this.#load(key, load, plan, deadlineMs);
    const isServed = (graceOfOne: number): boolean => leftMs > graceMs - graceOfOne;
    if (entry !== undefined && isServed(whileMs)) {
      // No caller waits for a background refresh, so its failure is ignored. The next call loads
      // again.
      flight.value.catch(() => undefined);
      return entry.value;
    }
    try {
      return await this.#waitFor(limits, key, flight);
    } catch (error) {
      const isLate = error instanceof CasheError && error.code === 'DEADLINE_EXCEEDED';
      if (failsOpen && isLate && flight.loaded !== undefined) return flight.loaded.value;
      const hasFailed = !(error instanceof NotStorableError);
      if (hasFailed && entry !== undefined && isServed(onErrorMs)) return entry.value;
      throw error;
    }
  }

  /**
   * Reads the cached entry. With `failOpen` the read gets only half of the remaining time, which
   * leaves the rest for the loader.
   */
  async #readEntry(
    key: string,
    { deadlineMs, signal }: WaitLimits,
    failsOpen: boolean,
  ): Promise<Entry<Uint8Array> | 'unavailable' | undefined> {
    const leftMs = deadlineMs - this.#time.nowMs();
    const timeoutMs = failsOpen ? leftMs / 2 : leftMs;
    const options = { timeoutMs, signal, as: 'bytes', failOpen: false } as const;
    return this.#cache.getEntry(key, options).catch(catchUnavailable(failsOpen));
  }

  #load(key: string, load: Load, plan: StorePlan, deadlineMs: number): Flight {
    const nowMs = this.#time.nowMs();
    const joined = this.#loads.joinable(key, plan, nowMs);
    if (joined !== undefined) {
      joined.deadlineMs = Math.max(joined.deadlineMs, deadlineMs);
      return joined;
    }
    // Registered before the loader runs, so that a write inside the loader is noticed.
    const flight = new Flight(plan, nowMs, deadlineMs);
    this.#loads.add(key, flight);
    const loaded =
      plan.lock === 'cluster'
        ? this.#loadExclusively(key, load, plan, flight)
        : this.#loadAndStore(key, load, plan, flight);
    flight.run(loaded.finally(() => this.#loads.remove(key, flight)));
    return flight;
  }

  /**
   * Loads under the cluster-wide lock, or waits for the process that holds it, until the last
   * caller's deadline.
   */
  async #loadExclusively(
    key: string,
    load: Load,
    plan: StorePlan,
    flight: Flight,
  ): Promise<Uint8Array | undefined> {
    const time = this.#time;
    const claim = { owner: randomUUID(), ttlMs: LOCK_TTL_MS, time, tags: plan.tags };
    const waiter = this.#waitQueues.createWaiter(lockOf(key), undefined);
    const delays = new RetryDelays(time, undefined);
    try {
      for (;;) {
        const nowMs = time.nowMs();
        const leftMs = flight.deadlineMs - nowMs;
        const deadlineMs = nowMs + (plan.failsOpen ? leftMs / 2 : leftMs);
        const limits = { deadlineMs, signal: undefined, wasHeld: flight.blockedBy !== undefined };
        const attempt = tryToAcquire(this.#cache, lockOf(key), claim, limits);
        const lock = await attempt
          .catch(catchUnavailable(plan.failsOpen))
          .catch((error: unknown) => {
            if (isLockQuotaError(error) && flight.deadlineMs > time.nowMs()) return error;
            throw error;
          });
        if (lock instanceof CasheError) {
          // The lock quota is full. Retry instead of failing, because other loads free it as they
          // finish.
          flight.blockedBy = lock.message;
          await delays.next(flight.deadlineMs - time.nowMs());
          continue;
        }
        flight.blockedBy = lock === undefined ? LOCK_HELD : undefined;
        if (lock === 'unavailable')
          return this.#loadAndStore(key, load, { ...plan, revision: undefined }, flight);
        // Leave the wait queue before loading, so that the next local waiter is woken when the lock
        // is free.
        if (lock !== undefined) waiter.end();
        try {
          // The previous lock holder may have stored the value.
          const entry = await this.#cache.getEntry(key, { as: 'bytes', failOpen: false });
          const revision = entry?.revision ?? 0;
          if (entry !== undefined && revision !== plan.revision) return entry.value;
          if (lock !== undefined)
            return await this.#loadHolding(lock, key, load, { ...plan, revision }, flight);
        } finally {
          // If the release fails, the lock expires.
          await lock?.release().catch(() => false);
        }
        if (flight.deadlineMs <= time.nowMs()) {
          const details = { outcome: 'notCommitted', key } as const;
          throw new CasheError('DEADLINE_EXCEEDED', LOCK_HELD, details);
        }
        await waiter.next(flight.deadlineMs - time.nowMs());
      }
    } finally {
      waiter.end();
    }
  }

  /**
   * Loads while holding the lock, but releases it after JOINED_MS_MAX, so that a hung loader cannot
   * block the key for the whole cluster.
   */
  async #loadHolding(
    lock: Lock,
    key: string,
    load: Load,
    plan: StorePlan,
    flight: Flight,
  ): Promise<Uint8Array | undefined> {
    const release = (): void => void lock.release().catch(() => false);
    const cancel = this.#time.after(JOINED_MS_MAX, release);
    // If a write makes this load outdated, release the lock so that other callers can load afresh.
    flight.onOutdated = release;
    try {
      return await this.#loadAndStore(key, load, { ...plan, held: lock }, flight);
    } finally {
      cancel();
    }
  }

  async #loadAndStore(
    key: string,
    load: Load,
    plan: StorePlan,
    flight: Flight,
  ): Promise<Uint8Array | undefined> {
    flight.hasStarted = true;
    const loaded = await load(key);
    // While the loader runs, a write to the key by this client calls `onOutdated`, which releases
    // the lock so that another caller can load again. That is no longer needed: a write from now on
    // is ordered after the `set` below, and overwrites the loaded value.
    flight.onOutdated = undefined;
    const value = loaded === undefined ? undefined : bytesOf(key, loaded);
    flight.loaded = { value };
    if (value === undefined) return undefined;
    const { graceMs, held, revision, tags, ttlMs } = plan;
    if (revision === undefined) return value;
    const storedTtlMs = typeof ttlMs === 'number' ? ttlMs + graceMs : ttlMs;
    try {
      if (!flight.isOutdated) {
        // The write is conditional, because a value that was written during the load is newer.
        const options = { ttlMs: storedTtlMs, ifRevision: revision, tags };
        const written = await this.#withoutDetaching(() => this.#cache.set(key, value, options));
        if (written.applied) {
          if (held !== undefined && tags?.length) await this.#deleteIfLockLost(key, written, held);
          return value;
        }
      }
      const entry = await this.#cache.getEntry(key, { as: 'bytes', failOpen: false });
      return entry === undefined || entry.revision === revision ? value : entry.value;
    } catch (error) {
      if (error instanceof CasheError && !REPORTED_ERRORS.has(error.code)) return value;
      throw error;
    }
  }

  /**
   * Deletes the stored value if the lock was lost. The lock has the value's tags, so losing it may
   * mean that a tag was invalidated during the load.
   */
  async #deleteIfLockLost(key: string, { revision }: SetResult, held: Lock): Promise<void> {
    const isHeld = await held.release().catch(() => false);
    if (isHeld) return;
    await this.#withoutDetaching(() => this.#cache.delete(key, { ifRevision: revision }));
  }

  /**
   * Submits a write without marking the key's other loads as outdated. Caching a loaded value does
   * not mean that the source data changed.
   */
  #withoutDetaching<T>(submit: () => Promise<T>): Promise<T> {
    this.#isStoring = true;
    try {
      return submit();
    } finally {
      this.#isStoring = false;
    }
  }

  /**
   * Waits for the load until this caller's deadline or abort. The load itself continues, for the
   * other callers and to fill the cache.
   */
  #waitFor({ deadlineMs, signal }: WaitLimits, key: string, flight: Flight): Flight['value'] {
    return new Promise((resolve, reject) => {
      const fail = (code: 'DEADLINE_EXCEEDED' | 'ABORTED', message: string): void => {
        const cause: unknown = signal?.reason;
        reject(new CasheError(code, message, { outcome: 'notCommitted', key, cause }));
      };
      const onTimeout = (): void => {
        const reason = flight.blockedBy === undefined ? '' : `: ${flight.blockedBy}`;
        fail('DEADLINE_EXCEEDED', `the value was not loaded in time${reason}`);
      };
      const onAbort = (): void => fail('ABORTED', 'the call was aborted');
      const cancel = this.#time.after(deadlineMs - this.#time.nowMs(), onTimeout);
      signal?.addEventListener('abort', onAbort, { once: true });
      // The signal may have been aborted during the initial read.
      if (signal?.aborted) onAbort();
      flight.value.then(resolve, reject).finally(() => {
        cancel();
        signal?.removeEventListener('abort', onAbort);
      });
    });
  }
}

/** How a loaded value is stored. */
interface StorePlan extends Pick<GetOrSetOptions, 'ttlMs' | 'lock' | 'tags'> {
  readonly graceMs: number;
  /**
   * The revision that the loaded value replaces: 0 on a miss. Undefined if the read failed; the
   * value is then not stored.
   */
  readonly revision: number | undefined;
  readonly failsOpen: boolean;
  /** The cluster-wide load lock, if this load holds it. */
  readonly held?: Lock | undefined;
}

/**
 * Returns a rejection handler. With `failsOpen` it returns 'unavailable' if the cluster is
 * unavailable. It rethrows every other error.
 */
function catchUnavailable(failsOpen: boolean): (error: unknown) => 'unavailable' {
  return (error) => {
    if (failsOpen && error instanceof CasheError && isUnavailable(error)) return 'unavailable';
    throw error;
  };
}

function graceOf(
  name: 'staleWhileRevalidateMs' | 'staleIfErrorMs',
  options: GetOrSetOptions,
): number {
  const graceMs = options[name] ?? 0;
  if (Number.isSafeInteger(graceMs) && graceMs >= 0) return graceMs;
  throw invalid(`${name} must be a whole number of milliseconds`);
}
