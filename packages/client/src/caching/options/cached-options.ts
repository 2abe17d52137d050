/** The public types of cached functions and of their data sources. */

import type { Untyped } from '../../calls/type-helpers.js';
import type { CachedClass } from '../../keys/codecs/exact-json.js';
import type { ValueCodec } from '../../keys/codecs/types.js';
import type { CachedNearOptions, CacheStats, LoadedTtl, LoadOptions } from './caching-options.js';

/**
 * Unlike in `getOrSet`, `near`, `storeInBackground` and `failOpen` are on by default, and
 * `loadTimeoutMs` is 60,000. Tags are those of the client, without a prefix.
 */
export interface CachedOptions<Args extends unknown[], Value>
  extends Omit<LoadOptions, 'tagsOf'>,
    LoadedTtl<Value> {
  /**
   * How long a result is fresh, in ms, or null for a year. Default: one hour, or the cluster's
   * `cache.default_ttl_ms` if that is shorter. It never outlives a result that it was built from.
   */
  readonly ttlMs?: number | null | undefined;
  /** The limit on each request to the cluster, in ms. Default: as given to `connect`. */
  readonly timeoutMs?: number | undefined;
  /** The share of the hits, from 0 to 1, that run again to find forgotten invalidations. */
  readonly verify?: number | undefined;
  /** Tags that all of the function's results depend on. */
  readonly tags?: readonly string[] | undefined;
  /** Also keeps results in the memory of this process. Default: true. */
  readonly near?: boolean | CachedNearOptions | undefined;
  /** Replaces the client's `appVersion`, so that the function's results outlive deployments. */
  readonly version?: string | number | undefined;
  /** Returns what identifies a result, such as an id or an array. Default: all the arguments. */
  readonly key?: ((...args: Args) => unknown) | undefined;
  /** The classes that results may contain, such as `Decimal`. */
  readonly classes?: readonly CachedClass[] | undefined;
  /** Replaces the default codec, which either keeps a value exactly or does not cache it. */
  readonly codec?: ValueCodec<Value> | undefined;
}

/**
 * `cached` takes its function's type whole, because a declared signature would turn the type of a
 * parameter with a default into `unknown`.
 */
export type ArgsOf<Run> = Run extends (...args: infer Args) => unknown ? Args : never;
export type ResultOf<Run> = Run extends (...args: never) => infer Value ? Awaited<Value> : never;

export interface CachedFunction<Args extends unknown[], Value> {
  (...args: Args): Promise<Value>;
  /**
   * Removes the results whose arguments begin with these or leave some of them to defaults, and all
   * results that were built from them.
   */
  invalidate(...args: Args): Promise<void>;
  /** Removes all of the function's results, and all that were built from them. */
  invalidateAll(): Promise<void>;
  /** Returns a tag that `invalidate` invalidates, for `invalidateTags` or another client. */
  tagOf(...args: Args): string;
  /** Says what the result depends on, or why it is not cached. It does not run the function. */
  explain(...args: Args): Promise<CachedExplanation>;
  stats(): CachedStats & CachedPayoff;
}

export interface CachedStats extends CacheStats {
  /** The time spent in the function, including that of its inner functions. */
  readonly loadMs: number;
}

/**
 * Both fields are numbers. Existing programs mock `stats` without them, and also read each of its
 * values as a number, so the fields can be neither required nor `number | undefined`.
 */
export interface CachedPayoff {
  /**
   * An estimate of the time that the calls without a run of their own would have spent in the
   * function. It is missing until the function has run in this process.
   */
  readonly savedMs?: Untyped;
  /** The time that calls have spent outside a run of their own. Caching pays if below `savedMs`. */
  readonly addedMs?: Untyped;
}

export interface CachedExplanation {
  readonly key: string;
  readonly isCached: boolean;
  /** What the result depends on, including the tags of change logs. Empty if it is not cached. */
  readonly tags: string[];
  /** The remaining TTL, if the result is cached and expires. */
  readonly ttlMs: number | undefined;
  /** Why the last run for these arguments in this process bypassed the cache, if it did. */
  readonly reason: string | undefined;
  /** How the function could keep more hits, if its latest run in this process has shown that. */
  readonly hints?: readonly string[] | undefined;
}

/** A database whose changes an integration, such as `@cashe/postgres`, follows. */
export interface DataSourceOptions {
  /** Identifies the database in all processes. */
  readonly name: string;
  /** A result is served only after a `catchUp` that began at most this long before the call. */
  readonly maxLagMs: number;
  /**
   * A call waits at most this long for `catchUp`, and then runs uncached. Default: 1,000, and up to
   * 10,000 while uncached runs take even longer than `catchUp`.
   */
  readonly waitMs?: number | undefined;
  /**
   * Resolves once all changes that were committed before this call have been invalidated, or with
   * `changeLog` have been read. Only with `changeLog` does the client pass `nowMs`, the time of its
   * monotonic clock. Otherwise the function may have an optional parameter of its own.
   */
  catchUp(nowMs?: Untyped): Promise<unknown>;
  /** If set, the source's tags are stored inside results, and the cluster does not know them. */
  readonly changeLog?: ChangeLog | undefined;
}

/** What a process has read of a data source's changes. */
export interface ChangeLog {
  /** Names the database, and how far its changes have been read. Undefined if they cannot be. */
  position(): string | undefined;
  /**
   * Whether none of the stamp's tags has changed up to the position `asOf`. Returns undefined for
   * the stamp of another database. A promise must settle within a bounded time.
   */
  isCurrent(stamp: Stamp, asOf: string): boolean | undefined | Promise<boolean>;
}

export interface Stamp {
  /** The log's position, in any process, before the result was loaded. */
  readonly position: string;
  /** If there were too many, wildcard tags stand for some. */
  readonly tags: readonly string[];
}

export interface DataSource {
  /** The run of a cached function that the calling code belongs to. It may have ended. */
  currentLoad(): TrackedLoad | undefined;
  /** All of the client's runs in flight, for a query that could belong to any of them. */
  runningLoads(): TrackedLoad[];
  /**
   * Prevents storing any run of the client that begins before the returned function is called.
   * Meant for a source that cannot yet tell which runs use it.
   */
  doNotStoreAny(reason: string): () => void;
  /** Reports a commit of this process, so that even open scopes read the change log again. */
  changed?(): void;
  remove(): void;
}

/** One run of a cached function. */
export interface TrackedLoad {
  readonly name: string;
  readonly isRunning: boolean;
  /** Makes the result depend on these tags, and on the data source. */
  dependOn(tags: Iterable<string>): void;
  /** Keeps the result and all outer ones from being stored or shared, and warns once. */
  doNotCache(reason: string): void;
  /**
   * Like `doNotCache`, but calls whose `catchUp` has failed before this run may still share it.
   * With `isShared`, all calls from before the run may.
   */
  doNotStore?(reason: string, isShared?: boolean): void;
  /** Like `doNotStore(reason, true)`, unless the returned function is called during the run. */
  doNotStoreYet?(reason: string): () => void;
  /**
   * Reports that the calling code begins a write after the run has ended. The HTTP cache then stops
   * caching the response, because a hit would skip that write.
   */
  writesLate?(): void;
  /** Adds a line to the `hints` of `explain`, for this function and the outer ones. */
  hint?(text: string): void;
  /**
   * Has the calls that now wait for this run, or for an outer one, run the function themselves.
   * Call it repeatedly while the run waits for something that they may hold, such as a connection.
   */
  releaseWaiters?(): void;
  /** Like `releaseWaiters`, but only until this many released calls of one key are running. */
  releaseSomeWaiters?(countMax: number): void;
}
