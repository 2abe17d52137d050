/**
 * A near cache for one client or namespace. A watch drops its values as they change, and syncs
 * bound their staleness. The client's own writes are visible immediately.
 *
 * It uses a NearStore with decoded values. The watch carries no values, and usually reports a
 * change long before `maxStaleMs`. Without syncs, the watch alone confirms the entries.
 */

import { nearRead } from '@cashe/codec/api';
import type { Cashe } from '../api/cashe.js';
import type { ValueFormat, ValueOf } from '../api/values.js';
import type { OptionRules, OptionTable } from '../core/option-check.js';
import { realTimers } from '../core/real-timers.js';
import {
  callback,
  checkedOptions,
  invalid,
  optionTables,
  text,
  wholeNumber,
} from '../options/known-options.js';
import type { Entry, ReadOptions, Watching } from '../options/options.js';
import type { Lookup } from '../recipes/cache-ops.js';
import type { OwnWriteSource } from '../recipes/own-writes.js';
import { heapBytesOf } from './heap-bytes.js';
import { type NativeSource, nativeSourceOf } from './native-source.js';
import { NEAR_BYTES_MAX_DEFAULT, NearStore } from './near-store.js';
import { Scopes } from './scopes.js';

export interface NearCacheOptions<V> {
  /**
   * Limits the near cache to keys with this prefix; `get` rejects other keys. Default: all keys.
   */
  readonly prefix?: string | undefined;
  /** Maximum number of cached values. The least recently used are evicted. Default: 10,000. */
  readonly maxEntries?: number | undefined;
  /** Approximate memory limit in bytes. Default: 64 MiB. */
  readonly maxBytes?: number | undefined;
  /**
   * Bounds staleness, also if the watch stalls: no read misses a write that was acknowledged more
   * than this many ms before it. Default: 10,000.
   */
  readonly maxStaleMs?: number | undefined;
  /** Returns the size of a value in bytes. Default: an estimate of its memory. */
  readonly sizeOf?: ((value: V) => number) | undefined;
}

const rules: OptionRules<NearCacheOptions<unknown>> = {
  prefix: text,
  maxEntries: wholeNumber,
  maxBytes: wholeNumber,
  maxStaleMs: wholeNumber,
  sizeOf: callback,
};
const optionTable: OptionTable = { name: 'nearCache', rules, example: '{ maxEntries: 1000 }' };

/** The methods that a near cache needs. Both a client and a namespace have them. */
export interface NearCacheSource<V> {
  getEntry(key: string, options?: ReadOptions): Promise<Entry<V> | undefined>;
  watch(options: { readonly prefix?: string | undefined }): Watching<V>;
}

/**
 * Serves reads from process memory. Values can lag behind the cluster, usually by milliseconds.
 * Returned objects are shared with the cache, so do not modify them.
 */
export class NearCache<V> {
  /** Resolves once the watch is established. Until then every `get` reads from the cluster. */
  readonly ready: Promise<void>;
  readonly #source: NearCacheSource<V>;
  readonly #native: NativeSource<V> | undefined;
  readonly #prefix: string;
  readonly #staleMsMax: number;
  readonly #scopes: Scopes;
  readonly #watch: Watching<unknown> & OwnWriteSource;
  readonly #store: NearStore<V>;
  #isWatching = false;
  /** When the watch last missed changes. */
  #gapMs = Number.NEGATIVE_INFINITY;

  /** @internal */
  constructor(source: NearCacheSource<V>, options: NearCacheOptions<V>) {
    const { prefix = '', maxBytes = NEAR_BYTES_MAX_DEFAULT, maxEntries = 10_000 } = options;
    const native = nativeSourceOf<V>(source);
    const fullPrefix = (native?.prefix ?? '') + prefix;
    this.#source = source;
    this.#native = native;
    this.#prefix = prefix;
    this.#staleMsMax = options.maxStaleMs ?? 10_000;
    this.#scopes = native?.caching.scopes ?? new Scopes(realTimers);
    this.#scopes.isNeeded = true;
    this.#watch = native?.watchKeys(fullPrefix) ?? source.watch({ prefix });
    const ports = {
      time: native?.caching.time ?? realTimers,
      scopes: this.#scopes,
      sync: native?.caching.ops.sync ?? (async () => undefined),
      sizeOf: (value: V) => (options.sizeOf ?? heapBytesOf)(value),
      watchSilentMs: () => this.#watch.silentMs,
    };
    this.#store = new NearStore(ports, { maxBytes, maxEntries });
    this.#store.follow(fullPrefix);
    this.#watch.onOwnWrite?.((scope, name) => {
      this.#store.written(scope, scope === 'tag' ? name : fullPrefix + name);
    });
    this.ready = this.#watch.ready.then(() => {
      this.#isWatching = true;
    });
    // If the watch fails, every `get` reads from the cluster. Only callers that await `ready` see
    // the error.
    this.ready.catch(() => undefined);
    const end = (): void => this.#end();
    this.#follow().then(end, end);
  }

  /** The number of values that it can serve: none while its client is invalidating a tag. */
  get size(): number {
    return this.#isServing ? this.#store.size : 0;
  }

  get #isServing(): boolean {
    return this.#isWatching && !this.#native?.caching.ownWrites.isInvalidating;
  }

  /**
   * Returns the value from memory if it is cached and fresh, and otherwise reads it from the
   * cluster.
   */
  async get(key: string, options?: ReadOptions): Promise<V | undefined> {
    if (!key.startsWith(this.#prefix))
      throw invalid(`the keys of this near cache must start with ${this.#prefix}`);
    const native = this.#native;
    const fullKey = (native?.prefix ?? '') + key;
    const sinceMs = Math.max(this.#scopes.sinceMs(this.#staleMsMax), this.#gapMs);
    const { loadMs } = this.#scopes;
    const cached = this.#isServing ? this.#store.get(fullKey, sinceMs, loadMs) : undefined;
    if (native !== undefined) this.#store.keepWithin(this.#staleMsMax);
    if (cached !== undefined) {
      if (native !== undefined) native.caching.counts.localHits += 1;
      return cached.value;
    }
    const read = async () => ({ entry: await this.#source.getEntry(key, options) });
    if (!this.#isServing || options?.consistency === 'stale') return (await read()).entry?.value;
    this.#store.syncAll(sinceMs);
    const fetch = native === undefined ? read : () => readNatively(native, fullKey, options);
    return (await this.#store.fetch(fullKey, fetch)).entry?.value;
  }

  /** Ends the watch and drops all cached values. Afterwards every `get` reads from the cluster. */
  async close(): Promise<void> {
    this.#end();
    await this.#watch[Symbol.asyncDispose]();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #follow(): Promise<void> {
    for await (const event of this.#watch) {
      if (event.kind === 'gap') {
        this.#gapMs = this.#scopes.nowMs();
        this.#store.watchedGap();
      } else if (event.kind === 'set' && event.type === undefined && this.#native === undefined) {
        const { key, revision, ttlMs, value, version } = event;
        this.#store.watched(key, revision, { revision, ttlMs, value: value as V, version });
      } else {
        // A transaction can evict a key in the revision that wrote it.
        this.#store.watched(event.key, event.revision + (event.kind === 'evict' ? 1 : 0));
      }
    }
  }

  #end(): void {
    this.#isWatching = false;
    this.#store.close();
  }
}

async function readNatively<V>(
  { caching, decode }: NativeSource<V>,
  key: string,
  given: ReadOptions = {},
): Promise<Lookup<V>> {
  const options = checkedOptions(given, optionTables.getEntry, key);
  const policy = caching.calls.policy(options, key, optionTables.getEntry);
  const { entry, near } = await caching.ops.read(key, nearRead, policy, options.signal);
  caching.counts[entry === undefined ? 'misses' : 'hits'] += 1;
  return { entry: entry && { ...entry, value: decode(key, entry.value) }, near };
}

/**
 * Creates a near cache, an in-process cache in front of a client or a namespace. It is opt-in: the
 * client's own `get` always reads from the cluster.
 *
 * @deprecated Use a namespace with `near: { maxStaleMs }`. This function keeps working.
 */
export function nearCache<F extends ValueFormat>(
  source: Cashe<F>,
  options?: NearCacheOptions<ValueOf<F>>,
): NearCache<ValueOf<F>>;
/** @deprecated Use a namespace with `near: { maxStaleMs }`. This function keeps working. */
export function nearCache<V>(
  source: NearCacheSource<V>,
  options?: NearCacheOptions<V>,
): NearCache<V>;
export function nearCache<V>(
  source: NearCacheSource<V>,
  options: NearCacheOptions<V> = {},
): NearCache<V> {
  return new NearCache(source, checkedOptions(options, optionTable));
}
