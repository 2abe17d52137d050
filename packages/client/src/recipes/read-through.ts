/**
 * What is missing is loaded from where it comes from, once for all callers of this client, and
 * kept. A value whose time is over may stay a while longer, to answer while the next one is loaded
 * or when that fails. It is then written with so much more time to live, and what is left of that
 * tells its age: no clocks are compared.
 */
import { randomUUID } from 'node:crypto';
import { hashTag } from '@cashe/codec';
import { isAway, type Waiting } from '../api/callers.js';
import { bytesOf, type ValueFormat, type ValueOf } from '../api/values.js';
import { CasheError, type CasheErrorCode } from '../core/index.js';
import { invalid } from '../options/known-options.js';
import type {
  Entry,
  GetOrSetOptions,
  Load,
  Lock,
  ReadOptions,
  SetResult,
} from '../options/options.js';
import { Pauses, type Time } from '../platform/time.js';
import { Flight, JOINED_MS_MAX, LoadsInFlight } from './loads-in-flight.js';
import { type LockVerbs, type Patience, tryToAcquire } from './lock.js';
import { isLockQuotaError } from './lock-errors.js';
import type { LockWaitQueues } from './lock-wait-queue.js';
import type { WriteScope } from './own-writes.js';

/** What it needs of a client. */
interface Cache extends LockVerbs {
  getEntry<A extends ValueFormat>(
    key: string,
    options: ReadOptions & { readonly as: A },
  ): Promise<Entry<ValueOf<A>> | undefined>;
}

/** So long after the death of who loads for the whole cluster somebody else may. */
const LOCK_TTL_MS = 10_000;
/** In front of a key: who loads its value for the whole cluster holds the lock of that name. */
const LOCK_PREFIX = 'loading:';

const LOCK_HELD = 'another process holds the lock and still loads it';

/** In the group of the key, so that its log says whether a tag was invalidated before a write. */
function lockOf(key: string): string {
  return LOCK_PREFIX + (hashTag(key) === key ? `{${key}}` : key);
}

/** With other failures the value is right all the same, though nobody keeps it. */
const MISTAKES: ReadonlySet<CasheErrorCode> = new Set<CasheErrorCode>([
  'INVALID_ARGUMENT',
  'TOO_LARGE',
  'PERMISSION_DENIED',
  'UNAUTHENTICATED',
  'CLOSED',
]);

export class ReadThrough {
  readonly #cache: Cache;
  readonly #time: Time;
  readonly #lines: LockWaitQueues;
  readonly #loads: LoadsInFlight = new LoadsInFlight();
  #isStoring = false;

  constructor(cache: Cache, lines: LockWaitQueues) {
    this.#cache = cache;
    this.#time = lines.time;
    this.#lines = lines;
  }

  /** Called for each write of this client, before it is submitted. */
  written(scope: WriteScope, name: string): void {
    if (!this.#isStoring) this.#loads.written(scope, name);
  }

  async get(
    key: string,
    load: Load,
    options: GetOrSetOptions,
    { deadlineMs, failsOpen }: Pick<Waiting, 'deadlineMs' | 'failsOpen'>,
  ): Promise<Uint8Array | undefined> {
    const { signal } = options;
    const whileMs = graceOf('staleWhileRevalidateMs', options);
    const onErrorMs = graceOf('staleIfErrorMs', options);
    const graceMs = Math.max(whileMs, onErrorMs);
    if (graceMs > 0 && typeof options.ttlMs !== 'number') {
      throw invalid('getOrSet needs ttlMs to know when a value is stale');
    }
    const patience = { deadlineMs, signal };
    const entry = await this.#there(key, patience, failsOpen);
    if (entry === 'away') {
      const alone = { graceMs, revision: undefined, failsOpen };
      return this.#until(patience, key, this.#load(key, load, alone, deadlineMs));
    }
    const leftMs = entry?.ttlMs ?? Number.POSITIVE_INFINITY;
    if (entry !== undefined && leftMs > graceMs) return entry.value;
    const how = { ...options, failsOpen, graceMs, revision: entry?.revision ?? 0 };
    const flight = this.#load(key, load, how, deadlineMs);
    const isServed = (graceOfOne: number): boolean => leftMs > graceMs - graceOfOne;
    if (entry !== undefined && isServed(whileMs)) {
      // Its failure is that of nobody's call: the next one loads again.
      flight.value.catch(() => undefined);
      return entry.value;
    }
    try {
      return await this.#until(patience, key, flight);
    } catch (error) {
      if (entry !== undefined && isServed(onErrorMs)) return entry.value;
      throw error;
    }
  }

  /** What the cluster has; one that is away takes no more than half of the time. */
  async #there(
    key: string,
    { deadlineMs, signal }: Patience,
    failsOpen: boolean,
  ): Promise<Entry<Uint8Array> | 'away' | undefined> {
    const leftMs = deadlineMs - this.#time.nowMs();
    const timeoutMs = failsOpen ? leftMs / 2 : leftMs;
    const options = { timeoutMs, signal, as: 'bytes', failOpen: false } as const;
    return this.#cache.getEntry(key, options).catch(awayIf(failsOpen));
  }

  #load(key: string, load: Load, how: Keeping, deadlineMs: number): Flight {
    const nowMs = this.#time.nowMs();
    const joined = this.#loads.joinable(key, how, nowMs);
    if (joined !== undefined) {
      joined.deadlineMs = Math.max(joined.deadlineMs, deadlineMs);
      return joined;
    }
    // Registered before the loader runs, so that a write inside the loader is noticed.
    const flight = new Flight(how, nowMs, deadlineMs);
    this.#loads.add(key, flight);
    const loaded =
      how.lock === 'cluster'
        ? this.#loadAlone(key, load, how, flight)
        : this.#loadAndKeep(key, load, how, flight);
    flight.run(loaded.finally(() => this.#loads.remove(key, flight)));
    return flight;
  }

  /** Loads, or waits for another process that does, for as long as a caller waits. */
  async #loadAlone(
    key: string,
    load: Load,
    how: Keeping,
    flight: Flight,
  ): Promise<Uint8Array | undefined> {
    const time = this.#time;
    const claim = { owner: randomUUID(), ttlMs: LOCK_TTL_MS, time, tags: how.tags };
    const place = this.#lines.place(lockOf(key), undefined);
    const pauses = new Pauses(time, undefined);
    try {
      for (;;) {
        const nowMs = time.nowMs();
        const leftMs = flight.deadlineMs - nowMs;
        const deadlineMs = nowMs + (how.failsOpen ? leftMs / 2 : leftMs);
        const patience = { deadlineMs, signal: undefined, wasHeld: flight.blockedBy !== undefined };
        const asked = tryToAcquire(this.#cache, lockOf(key), claim, patience);
        const lock = await asked.catch(awayIf(how.failsOpen)).catch((error: unknown) => {
          if (isLockQuotaError(error) && flight.deadlineMs > time.nowMs()) return error;
          throw error;
        });
        if (lock instanceof CasheError) {
          // Loads that finish free the quota, so a burst of misses waits instead of failing.
          flight.blockedBy = lock.message;
          await pauses.next(flight.deadlineMs - time.nowMs());
          continue;
        }
        flight.blockedBy = lock === undefined ? LOCK_HELD : undefined;
        if (lock === 'away')
          return this.#loadAndKeep(key, load, { ...how, revision: undefined }, flight);
        // While this one loads another one here may have to hear when the lock is free.
        if (lock !== undefined) place.end();
        try {
          // Who had the lock before may have written the value.
          const entry = await this.#cache.getEntry(key, { as: 'bytes', failOpen: false });
          const revision = entry?.revision ?? 0;
          if (entry !== undefined && revision !== how.revision) return entry.value;
          if (lock !== undefined)
            return await this.#loadHolding(lock, key, load, { ...how, revision }, flight);
        } finally {
          // What cannot be given back expires.
          await lock?.release().catch(() => false);
        }
        if (flight.deadlineMs <= time.nowMs()) {
          const details = { outcome: 'notCommitted', key } as const;
          throw new CasheError('DEADLINE_EXCEEDED', LOCK_HELD, details);
        }
        await place.next(flight.deadlineMs - time.nowMs());
      }
    } finally {
      place.end();
    }
  }

  /** One that never ends must not stop the key for the whole cluster either. */
  async #loadHolding(
    lock: Lock,
    key: string,
    load: Load,
    how: Keeping,
    flight: Flight,
  ): Promise<Uint8Array | undefined> {
    const release = (): void => void lock.release().catch(() => false);
    const cancel = this.#time.after(JOINED_MS_MAX, release);
    // Callers that need a fresh value must not wait for an outdated load.
    flight.onOutdated = release;
    try {
      return await this.#loadAndKeep(key, load, { ...how, held: lock }, flight);
    } finally {
      cancel();
    }
  }

  async #loadAndKeep(
    key: string,
    load: Load,
    how: Keeping,
    flight: Flight,
  ): Promise<Uint8Array | undefined> {
    flight.hasStarted = true;
    const loaded = await load(key);
    // From here on, a write of this client is ordered after the set below.
    flight.onOutdated = undefined;
    if (loaded === undefined) return undefined;
    const value = bytesOf(key, loaded);
    const { graceMs, held, revision, tags, ttlMs } = how;
    if (revision === undefined) return value;
    const keptMs = typeof ttlMs === 'number' ? ttlMs + graceMs : ttlMs;
    try {
      if (!flight.isOutdated) {
        // Only in the place of what was there: who wrote meanwhile knows better.
        const options = { ttlMs: keptMs, ifRevision: revision, tags };
        const written = await this.#withoutDetaching(() => this.#cache.set(key, value, options));
        if (written.applied) {
          if (held !== undefined && tags?.length) await this.#keepIfHeld(key, written, held);
          return value;
        }
      }
      const entry = await this.#cache.getEntry(key, { as: 'bytes', failOpen: false });
      return entry === undefined || entry.revision === revision ? value : entry.value;
    } catch (error) {
      if (error instanceof CasheError && !MISTAKES.has(error.code)) return value;
      throw error;
    }
  }

  /** The lock has the tags of the value: when it is gone the value may be older than that. */
  async #keepIfHeld(key: string, { revision }: SetResult, held: Lock): Promise<void> {
    const isHeld = await held.release().catch(() => false);
    if (isHeld) return;
    await this.#withoutDetaching(() => this.#cache.delete(key, { ifRevision: revision }));
  }

  /** Storing a loaded value says nothing about the source, so it leaves loads attached. */
  #withoutDetaching<T>(submit: () => Promise<T>): Promise<T> {
    this.#isStoring = true;
    try {
      return submit();
    } finally {
      this.#isStoring = false;
    }
  }

  /** The load goes on for others, and for the cache, when one caller leaves. */
  #until({ deadlineMs, signal }: Patience, key: string, flight: Flight): Flight['value'] {
    return new Promise((resolve, reject) => {
      const give = (code: 'DEADLINE_EXCEEDED' | 'ABORTED', message: string): void => {
        const cause: unknown = signal?.reason;
        reject(new CasheError(code, message, { outcome: 'notCommitted', key, cause }));
      };
      const late = (): void => {
        const reason = flight.blockedBy === undefined ? '' : `: ${flight.blockedBy}`;
        give('DEADLINE_EXCEEDED', `the value was not loaded in time${reason}`);
      };
      const left = (): void => give('ABORTED', 'the caller gave up');
      const cancel = this.#time.after(deadlineMs - this.#time.nowMs(), late);
      signal?.addEventListener('abort', left, { once: true });
      // While the cluster answered that there is no value.
      if (signal?.aborted) left();
      flight.value.then(resolve, reject).finally(() => {
        cancel();
        signal?.removeEventListener('abort', left);
      });
    });
  }
}

/** How a loaded value is kept. */
interface Keeping extends Pick<GetOrSetOptions, 'ttlMs' | 'lock' | 'tags'> {
  readonly graceMs: number;
  /** Of the value that it replaces; 0: there was none; undefined: nobody knows, none is kept. */
  readonly revision: number | undefined;
  readonly failsOpen: boolean;
  /** Of who loads for the whole cluster. */
  readonly held?: Lock | undefined;
}

/** For a promise that may fail because the cluster is away. */
function awayIf(failsOpen: boolean): (error: unknown) => 'away' {
  return (error) => {
    if (failsOpen && error instanceof CasheError && isAway(error)) return 'away';
    throw error;
  };
}

function graceOf(
  name: 'staleWhileRevalidateMs' | 'staleIfErrorMs',
  options: GetOrSetOptions,
): number {
  const graceMs = options[name] ?? 0;
  if (Number.isSafeInteger(graceMs) && graceMs >= 0) return graceMs;
  throw invalid(`${name} is a whole number of milliseconds`);
}
