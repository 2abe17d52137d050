/** The public types of read-through caching and of near namespaces. */
import type { CallOptions } from '../../calls/options.js';
import type { Untyped } from '../../calls/type-helpers.js';
import type { Tagged } from '../../keys/options.js';

/** The options of `getOrSet` for which a namespace holds defaults. */
export interface LoadOptions {
  /**
   * With `cluster`, a distributed lock lets only one process load the key while the others wait for
   * its result, which prevents a cache stampede. By default, loads are deduplicated only within
   * each client.
   */
  readonly lock?: 'cluster' | undefined;
  /**
   * Another process takes over the cluster lock if its holder dies or blocks its event loop for
   * this many ms. Default: a third of the timeout, but between 300 and 2,000.
   */
  readonly lockTtlMs?: number | undefined;
  /**
   * A miss returns as soon as its loader has, without waiting until the value is stored. `close`
   * waits for those stores, and so do further misses while 16 MiB are pending. Default: true for
   * cached functions, and otherwise false.
   */
  readonly storeInBackground?: boolean | undefined;
  /**
   * A call that has failed open also shares a load that began before it. That saves queries, but
   * the result can lack a change that another process made before the call.
   */
  readonly shareInOutage?: boolean | undefined;
  /** Returns a key's own tags, which it gets in addition to `tags`. */
  tagsOf?(key: string): readonly string[];
  /**
   * While the cluster is unavailable, calls the loader and returns its result without caching it.
   * Default: as given to `connect`.
   */
  readonly failOpen?: boolean | undefined;
  /**
   * For this many ms after the TTL has passed, the stale value is returned while a fresh one loads
   * in the background.
   */
  readonly staleWhileRevalidateMs?: number | undefined;
  /** For this many ms after the TTL has passed, the stale value is returned if loading fails. */
  readonly staleIfErrorMs?: number | undefined;
  /**
   * How long a miss waits for its value to be loaded, in ms. `timeoutMs` then limits only the
   * requests to the cluster. By default, `timeoutMs` limits the whole call.
   */
  readonly loadTimeoutMs?: number | undefined;
  /**
   * Called when a load fails but its callers get the stale value, or when a store in the
   * background is invalid. Default: one process warning, `CASHE_REFRESH_FAILED`.
   */
  readonly onRefreshError?: ((error: unknown, key: string) => void) | undefined;
  /**
   * The share of the hits, from 0 to 1, that are loaded again in the background to find forgotten
   * invalidations. Other values are ignored, because programs have a `verify` of their own.
   */
  readonly verify?: Untyped;
  /**
   * Gets the findings of `verify`, which runs at most 64 loads at once. The entry stays cached.
   * Default: the process warning `CASHE_STALE_VALUE`, once for each name and field.
   */
  readonly onMismatch?: ((mismatch: Mismatch) => void) | undefined;
}

/** A cached value that differs from a new load, although nothing has invalidated it. */
export interface Mismatch {
  /** The name of the cached function or the namespace. */
  readonly name: string;
  readonly key: string;
  /** How long the value had been cached. Undefined if its TTL does not show that. */
  readonly ageMs: number | undefined;
  /** The path of the first field that differs, or '' for the value as a whole. */
  readonly field: string;
}

// Pass `Stated<V>` where V is inferred, or options of a wider type would widen the call's result.
export interface LoadedTtl<V> {
  /**
   * Returns the TTL of a loaded value in ms: 0 to not cache it, null for no expiry, or undefined
   * for `ttlMs`.
   */
  ttlMsOf?(value: V, key: string): number | null | undefined;
  /**
   * Returns further tags of a loaded value, such as one for each row of a list. The value is not
   * stored if one of them was invalidated during its load.
   */
  tagsOfValue?(value: V, key: string): readonly string[];
}

/** What the loader of `getOrSetMany` has found, by key. A number stands for its decimal text. */
export type LoadedMany<V> =
  | ReadonlyMap<string | number | bigint, V | undefined>
  | Readonly<Record<string, V | undefined>>;

export interface NearOptions {
  /**
   * A read may miss the writes of other clients from the last this many ms, and so needs no round
   * trip.
   */
  readonly maxStaleMs?: number | undefined;
}

export interface CachedNearOptions extends NearOptions {
  /**
   * A hit needs no round trip, and is still never older than an invalidation that has returned.
   * Instead, invalidations wait for this process, for about half a second at most.
   */
  readonly lease?: boolean | undefined;
}

/** Counts the keys that were read by `getOrSet`, `getOrSetMany` and near caches. */
export interface CacheStats {
  /** Served from the memory of this process. */
  readonly localHits: number;
  /** Served by the cluster, including stale values that are refreshed in the background. */
  readonly hits: number;
  readonly misses: number;
  /** The keys that were passed to a loader, and those of them for which it failed. */
  readonly loads: number;
  readonly loadErrors: number;
}

/** The result of a `getOrSet` loader. Undefined is returned to the caller but not cached. */
export type Loaded = string | Uint8Array | undefined;

export type Load = (key: string) => Loaded | Promise<Loaded>;

export interface GetOrSetOptions extends CallOptions, Tagged, LoadOptions {
  /**
   * The TTL of the loaded value in ms, or null for no expiry. Default: one hour, or the cluster's
   * `cache.default_ttl_ms` if that is shorter.
   */
  readonly ttlMs?: number | null | undefined;
}

export interface GetOrSetManyOptions extends Omit<GetOrSetOptions, 'lock'> {}
