/**
 * An in-process cache that a watch keeps up to date. Its reads are not linearizable: another
 * client's change becomes visible when the watch reports it. The client's own writes are visible
 * immediately.
 */
import type { Cashe } from '../api/cashe.js';
import type { ValueFormat, ValueOf } from '../api/values.js';
import type { OptionRules, OptionTable } from '../core/option-check.js';
import { realTimers } from '../core/real-timers.js';
import { callback, checkedOptions, invalid, text, wholeNumber } from '../options/known-options.js';
import type { Entry, ReadOptions, WatchEvent, Watching } from '../options/options.js';
import type { OwnWriteSource, WriteScope } from './own-writes.js';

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
   * Bounds staleness if the watch stalls: a value is read again if neither the watch nor a read has
   * confirmed it for this many ms. Default: 10,000.
   */
  readonly maxStaleMs?: number | undefined;
  /**
   * Returns the size of a value in bytes. Default: an estimate from its length, or that of its
   * JSON.
   */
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

interface CacheEntry<V> {
  readonly value: V;
  readonly revision: number;
  readonly bytes: number;
  /** When the value was last read or received, and so known to be current. */
  readonly readMs: number;
  readonly expiryMs: number;
}

/** Approximate overhead per entry, in addition to its key and value. */
const ENTRY_BYTES = 200;

/**
 * Serves reads from process memory. Values can lag behind the cluster, usually by milliseconds.
 * Returned objects are shared with the cache, so do not modify them.
 */
export class NearCache<V> {
  /** Resolves once the watch is established. Until then every `get` reads from the cluster. */
  readonly ready: Promise<void>;
  readonly #source: NearCacheSource<V>;
  readonly #prefix: string;
  readonly #entriesMax: number;
  readonly #bytesMax: number;
  readonly #staleMsMax: number;
  readonly #sizeOf: (value: V) => number;
  readonly #watch: Watching<V>;
  /** In LRU order, least recently used first. */
  readonly #entries: Map<string, CacheEntry<V>> = new Map();
  /**
   * For each key with a read in flight: the newest revision that the watch reported during the
   * read.
   */
  readonly #reading: Map<string, { revision: number; readers: number }> = new Map();
  #bytes = 0;
  #isWatching = false;

  /** @internal */
  constructor(source: NearCacheSource<V>, options: NearCacheOptions<V>) {
    const { prefix = '', maxBytes = 64 * 1024 * 1024, maxEntries = 10_000 } = options;
    this.#source = source;
    this.#prefix = prefix;
    this.#entriesMax = maxEntries;
    this.#bytesMax = maxBytes;
    this.#staleMsMax = options.maxStaleMs ?? 10_000;
    this.#sizeOf = options.sizeOf ?? bytesIn;
    const watch: Watching<V> & OwnWriteSource = source.watch({ prefix });
    this.#watch = watch;
    watch.onOwnWrite?.((scope, name) => this.#invalidate(scope, prefix + name));
    this.ready = this.#watch.ready.then(() => {
      this.#isWatching = true;
    });
    // If the watch fails, every `get` reads from the cluster. Only callers that await `ready` see
    // the error.
    this.ready.catch(() => undefined);
    this.#follow().catch(() => this.#end());
  }

  /** The number of cached values. */
  get size(): number {
    return this.#entries.size;
  }

  /**
   * Returns the value from memory if it is cached and fresh, and otherwise reads it from the
   * cluster.
   */
  async get(key: string, options?: ReadOptions): Promise<V | undefined> {
    if (!key.startsWith(this.#prefix))
      throw invalid(`the keys of this near cache must start with ${this.#prefix}`);
    const cached = this.#entries.get(key);
    if (cached === undefined || !this.#isFresh(cached)) return this.#read(key, options);
    this.#entries.delete(key);
    this.#entries.set(key, cached);
    return cached.value;
  }

  /** Ends the watch and drops all cached values. Afterwards every `get` reads from the cluster. */
  async close(): Promise<void> {
    this.#end();
    await this.#watch[Symbol.asyncDispose]();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #isFresh({ expiryMs, readMs }: CacheEntry<V>): boolean {
    const nowMs = realTimers.nowMs();
    const silentMs = Math.min(this.#watch.silentMs, nowMs - readMs);
    return nowMs < expiryMs && silentMs <= this.#staleMsMax;
  }

  async #read(key: string, options: ReadOptions | undefined): Promise<V | undefined> {
    const readMs = realTimers.nowMs();
    const isCacheable = this.#isWatching && options?.consistency !== 'stale';
    const change = this.#reading.get(key) ?? { revision: 0, readers: 0 };
    this.#reading.set(key, change);
    change.readers += 1;
    try {
      const entry = await this.#source.getEntry(key, options);
      // A watch event can overtake a read's response, so do not cache a value that is already
      // outdated.
      if (entry === undefined) this.#remove(key);
      else if (isCacheable && entry.revision >= change.revision) this.#store(key, entry, readMs);
      return entry?.value;
    } finally {
      change.readers -= 1;
      if (change.readers === 0 && this.#reading.get(key) === change) this.#reading.delete(key);
    }
  }

  async #follow(): Promise<void> {
    for await (const event of this.#watch) this.#onEvent(event);
    this.#end();
  }

  #onEvent(event: WatchEvent<V>): void {
    if (event.kind === 'gap') {
      // Events were missed, so any key may have changed.
      this.#invalidate('prefix', '');
      return;
    }
    const { key, revision } = event;
    const change = this.#reading.get(key);
    if (change !== undefined) change.revision = Math.max(change.revision, revision);
    const cached = this.#entries.get(key);
    // A read may already have cached this revision or a newer one.
    if (cached === undefined || cached.revision > revision) return;
    // A transaction can evict a key in the revision that wrote it.
    if (cached.revision === revision && event.kind !== 'evict') return;
    const hasValue = event.kind === 'set' && event.type === undefined;
    if (hasValue) this.#store(key, event, realTimers.nowMs());
    else this.#remove(key);
  }

  /** Drops the affected values, and stops reads already in flight from caching their results. */
  #invalidate(scope: WriteScope, name: string): void {
    // Reads do not return tags, so any cached value may have the invalidated tag.
    const isAffected = (key: string): boolean => scope === 'tag' || key.startsWith(name);
    const keys =
      scope === 'key'
        ? [name]
        : [...this.#entries.keys(), ...this.#reading.keys()].filter(isAffected);
    for (const key of keys) {
      this.#remove(key);
      const change = this.#reading.get(key);
      if (change !== undefined) change.revision = Number.POSITIVE_INFINITY;
      this.#reading.delete(key);
    }
  }

  #store(
    key: string,
    { revision, ttlMs, value }: Pick<Entry<V>, 'revision' | 'ttlMs' | 'value'>,
    readMs: number,
  ): void {
    const existing = this.#entries.get(key);
    if (!this.#isWatching || (existing !== undefined && existing.revision > revision)) return;
    this.#remove(key);
    const bytes = this.#sizeOf(value) + 2 * key.length + ENTRY_BYTES;
    if (bytes > this.#bytesMax) return;
    const expiryMs = readMs + (ttlMs ?? Number.POSITIVE_INFINITY);
    this.#entries.set(key, { value, revision, bytes, readMs, expiryMs });
    this.#bytes += bytes;
    for (const oldest of this.#entries.keys()) {
      if (this.#entries.size <= this.#entriesMax && this.#bytes <= this.#bytesMax) return;
      this.#remove(oldest);
    }
  }

  #remove(key: string): void {
    this.#bytes -= this.#entries.get(key)?.bytes ?? 0;
    this.#entries.delete(key);
  }

  #removeAll(): void {
    this.#entries.clear();
    this.#bytes = 0;
  }

  #end(): void {
    this.#isWatching = false;
    this.#removeAll();
  }
}

/**
 * Creates a near cache, an in-process cache in front of a client or a namespace. It is opt-in: the
 * client's own `get` always reads from the cluster.
 */
export function nearCache<F extends ValueFormat>(
  source: Cashe<F>,
  options?: NearCacheOptions<ValueOf<F>>,
): NearCache<ValueOf<F>>;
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

function bytesIn(value: unknown): number {
  if (value instanceof Uint8Array) return value.length;
  const text = typeof value === 'string' ? value : JSON.stringify(value);
  return 2 * (text?.length ?? 0);
}
