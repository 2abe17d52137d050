/**
 * The cached reads of a client or a namespace. Each tries the memory of this process if the keys
 * are near, then the cluster, and for `getOrSet` then the loader.
 */
import { type CacheRead, nearRead, printable, quoted } from '@cashe/codec/api';
import type { CallPolicy } from '../api/callers.js';
import type { Calls } from '../api/calls.js';
import { checkedTags } from '../api/set-entries.js';
import type { NearStore } from '../near/near-store.js';
import type { ParsedValues } from '../near/parsed-values.js';
import type { Scopes } from '../near/scopes.js';
import type { CacheStats, LoadedTtl, NearOptions } from '../options/caching-options.js';
import { hasTtl, invalid, optionTables } from '../options/known-options.js';
import type { Entry, GetOrSetOptions, ReadOptions } from '../options/options.js';
import type { Time } from '../platform/time.js';
import { batchLoader } from './batch-loader.js';
import type { CacheOps, Lookup } from './cache-ops.js';
import { failsOpenOn, type KeyLoader, type LoadedValue } from './load-run.js';
import type { OwnWrites } from './own-writes.js';
import { isUsable, type LoadCall, type ReadThrough } from './read-through.js';
import { withSharedSignal } from './shared-signal.js';

/** What the keys of all of a client's namespaces share. */
interface SharedCaching {
  readonly calls: Calls;
  readonly time: Time;
  readonly readThrough: ReadThrough;
  readonly ownWrites: OwnWrites;
  readonly ops: CacheOps;
  readonly scopes: Scopes;
  readonly parsed: ParsedValues;
  readonly counts: Counts;
  warnOfRefresh(message: string): void;
  nearStoreFor(prefix: string): NearStore<Uint8Array>;
}

export type Counts = { -readonly [Name in keyof CacheStats]: number };

export function zeroCounts(): Counts {
  return { localHits: 0, hits: 0, misses: 0, loads: 0, loadErrors: 0 };
}

/** A call reads this many keys from the cluster at a time, so that it fits the client's queue. */
const KEYS_AT_ONCE = 4096;

/** Keys and tags are relative to the prefix, except in `encode`. */
export interface Source<V> {
  readonly options: GetOrSetOptions & LoadedTtl<V> & { tagsOf?(key: string): readonly string[] };
  load(key: string): V | undefined | Promise<V | undefined>;
  encode(fullKey: string, value: V): Uint8Array;
}

/** Undefined if the read has failed open. */
type Found = (Lookup & { readonly isLocal?: true }) | undefined;

interface Reading {
  readonly policy: CallPolicy;
  readonly signal: AbortSignal | undefined;
  readonly failsOpen: boolean;
  readonly graceMs: number;
  queryOf(key: string): CacheRead;
}

export class CachedKeys {
  /** Makes the `Source.load` of `getOrSetMany`. */
  readonly batched: typeof batchLoader = batchLoader;
  readonly counts: Counts = zeroCounts();
  readonly #caching: SharedCaching;
  readonly #prefix: string;
  readonly #near: NearStore<Uint8Array> | undefined;
  readonly #maxStaleMs: number | undefined;

  constructor(caching: SharedCaching, prefix: string, near?: NearOptions) {
    this.#caching = caching;
    this.#prefix = prefix;
    this.#near = near && caching.nearStoreFor(prefix);
    this.#maxStaleMs = near?.maxStaleMs;
  }

  /** If so, the bytes that the reads return are shared with later reads. */
  get isNear(): boolean {
    return this.#near !== undefined;
  }

  /** Like the following methods, this takes full keys and validated options. */
  get(keys: readonly string[], options: ReadOptions): Promise<(Entry<Uint8Array> | undefined)[]> {
    const policy = this.#caching.calls.policy(options, keys[0], optionTables.get);
    return withSharedSignal(options.signal, async (signal) => {
      const reading = { policy, signal, failsOpen: false, graceMs: 0, queryOf: () => nearRead };
      return (await this.#find(keys, reading)).map((found) => {
        this.#countRead(found, found?.entry !== undefined);
        return found?.entry;
      });
    });
  }

  async getOrSet<V>(key: string, source: Source<V>): Promise<Uint8Array | undefined> {
    const call = this.#callOf(key, source, source.options.signal);
    const found = this.#find([key], call);
    return this.#finish(key, (Array.isArray(found) ? found : await found)[0], source, call);
  }

  /** Resolves when all loads have ended, so that the caller can handle each key's failure. */
  getOrSetMany<V>(
    keys: readonly string[],
    source: Source<V>,
  ): Promise<PromiseSettledResult<Uint8Array | undefined>[]> {
    return withSharedSignal(source.options.signal, async (signal) => {
      const call = this.#callOf(undefined, source, signal);
      const found = await this.#find(keys, call);
      const finish = (): Promise<PromiseSettledResult<Uint8Array | undefined>[]> =>
        Promise.allSettled(keys.map((key, at) => this.#finish(key, found[at], source, call)));
      // The shared query runs in the scope of its first key, whose read may have failed open.
      const hasToken = found.some((one) => one?.token !== undefined);
      return hasToken ? this.#caching.scopes.run(finish, true) : finish();
    });
  }

  #callOf<V>(
    key: string | undefined,
    { options }: Source<V>,
    signal: AbortSignal | undefined,
  ): LoadCall & Reading {
    const { calls, readThrough, time } = this.#caching;
    const { staleWhileRevalidateMs: whileMs = 0, staleIfErrorMs: onErrorMs = 0 } = options;
    const { loadTimeoutMs, lock } = options;
    const graceMs = Math.max(whileMs, onErrorMs);
    if (graceMs > 0 && !hasTtl(options)) {
      throw invalid('getOrSet needs ttlMs to know when a value is stale');
    }
    const { deadlineMs, failsOpen } = calls.policy(options, key, optionTables.getOrSet);
    const timeoutMs = Math.max(1, deadlineMs - time.nowMs());
    // A read that fails open leaves half of the time to a loader that has none of its own.
    const keptMs = failsOpen && loadTimeoutMs === undefined ? timeoutMs / 2 : 0;
    return {
      policy: { deadlineMs: deadlineMs - keptMs, isStale: false, failsOpen: false },
      deadlineMs,
      signal,
      failsOpen,
      lock,
      graceMs,
      whileMs,
      onErrorMs,
      loadTimeoutMs,
      requestMs: loadTimeoutMs === undefined ? undefined : timeoutMs,
      startCount: readThrough.startCount,
      queryOf: (one) => {
        const tags = this.#tagsOf(one, options);
        return { load: true, tags, staleWithinMs: graceMs, near: this.isNear };
      },
      onRefreshError: (error, one) => this.#reportRefresh(error, one, options),
    };
  }

  #tagsOf<V>(key: string, { tags, tagsOf }: Source<V>['options']): readonly string[] {
    if (tags === undefined && tagsOf === undefined) return nearRead.tags;
    const own = tagsOf?.(key.slice(this.#prefix.length)) ?? [];
    const all = [...checkedTags(tags ?? []), ...checkedTags(own)];
    return checkedTags(all.map((tag) => this.#prefix + tag));
  }

  /** Returns at once if all the values are in memory, and need no sync. */
  #find(keys: readonly string[], reading: Reading): Found[] | Promise<Found[]> {
    const near = this.#near;
    if (near === undefined) return this.#readAll(keys, (key) => this.#read(key, reading));
    const { scopes } = this.#caching;
    const sinceMs = scopes.sinceMs(this.#maxStaleMs);
    if (this.#maxStaleMs !== undefined) near.keepWithin(this.#maxStaleMs);
    const local = (key: string): Found => {
      const entry = near.get(key, sinceMs);
      return isUsable(entry, reading) ? { entry, isLocal: true } : undefined;
    };
    const found = keys.map(local);
    if (!found.includes(undefined)) return found;
    // The scope's later reads will need the other shards.
    if (scopes.isInside) near.syncAll(sinceMs);
    const limits = { deadlineMs: reading.policy.deadlineMs, signal: reading.signal };
    const confirm = near.confirmer(sinceMs, limits);
    return this.#readAll(keys, (key, at) => {
      const afterSync = (): Found | Promise<Found> => local(key) ?? this.#read(key, reading);
      return found[at] ?? confirm(key)?.then(afterSync) ?? afterSync();
    });
  }

  async #readAll(
    keys: readonly string[],
    read: (key: string, at: number) => Found | Promise<Found>,
  ): Promise<Found[]> {
    if (keys.length === 1) return [await read(keys[0]!, 0)];
    const found: Found[] = [];
    while (found.length < keys.length) {
      const part = keys.slice(found.length, found.length + KEYS_AT_ONCE);
      found.push(...(await Promise.all(part.map(async (key, at) => read(key, found.length + at)))));
    }
    return found;
  }

  #read(key: string, reading: Reading): Promise<Found> {
    const read = this.#fetch(key, reading.queryOf(key), reading.policy, reading.signal);
    if (!reading.failsOpen) return read;
    return read.catch((error: unknown) => {
      if (failsOpenOn(error, reading)) return undefined;
      throw error;
    });
  }

  #fetch(key: string, query: CacheRead, policy: CallPolicy, signal?: AbortSignal): Promise<Lookup> {
    const read = (): Promise<Lookup> =>
      this.#caching.ops
        .read(key, query, policy, signal)
        .then((found) => (found?.token ? { ...found, token: found.generation } : found));
    return this.#near?.fetch(key, read) ?? read();
  }

  #finish<V>(
    key: string,
    found: Found,
    source: Source<V>,
    call: LoadCall & Reading,
  ): Uint8Array | undefined | Promise<Uint8Array | undefined> {
    this.#countRead(found, isUsable(found?.entry, call, call.whileMs));
    if (isUsable(found?.entry, call)) return found?.entry?.value;
    return this.#caching.readThrough.load(this.#loaderOf(key, source, call), found, call);
  }

  #loaderOf<V>(key: string, source: Source<V>, call: LoadCall & Reading): KeyLoader {
    const { calls, ops, scopes } = this.#caching;
    const query = call.queryOf(key);
    const limits = { timeoutMs: call.requestMs, failOpen: false };
    const policy = (): CallPolicy => calls.policy(limits, key, optionTables.get);
    // A loader may add to the array of tags. If its token is still valid, it gets one for them all.
    const storeWithLateTags: KeyLoader['store'] = async (value, options, token) => {
      if (token === undefined) return ops.store(key, value, options);
      const [own, wider] = await Promise.all([
        ops.read(key, query, policy()),
        ops.read(key, call.queryOf(key), policy()),
      ]);
      return ops.store(key, value, options, (own.generation === token && wider.token) || token);
    };
    return {
      key,
      tags: query.tags,
      read: (deadlineMs) =>
        this.#fetch(
          key,
          query,
          deadlineMs === undefined ? policy() : { ...call.policy, deadlineMs },
        ),
      // With the caller's scope, it could build its value from an outdated one in memory.
      load: (hasToken) => scopes.run(() => this.#load(key, source), hasToken),
      store: (value, options, token) => {
        const { tags } = this.#prefix === '' ? call.queryOf(key) : query;
        if (tags.some((tag) => !query.tags.includes(tag))) {
          return storeWithLateTags(value, { ...options, tags }, token);
        }
        const stored = ops.store(key, value, options, token);
        if (!this.isNear || token === undefined) return stored;
        // Only a read tells the value's position. If it fails, the next call reads again.
        return Promise.allSettled([stored, this.#fetch(key, nearRead, policy())]).then(
          () => stored,
        );
      },
    };
  }

  async #load<V>(fullKey: string, source: Source<V>): Promise<LoadedValue | undefined> {
    const { encode, load, options } = source;
    const key = fullKey.slice(this.#prefix.length);
    let value: V | undefined;
    this.#count('loads');
    try {
      value = await load(key);
    } catch (error) {
      this.#count('loadErrors');
      throw error;
    }
    if (value === undefined) return undefined;
    const ttlMs = checkedTtl(fullKey, options.ttlMsOf?.(value, key));
    return { value: encode(fullKey, value), ttlMs: ttlMs === undefined ? options.ttlMs : ttlMs };
  }

  #reportRefresh(error: unknown, key: string, { onRefreshError }: GetOrSetOptions): void {
    const warn = (cause: unknown): void => {
      const reason = cause instanceof Error ? `: ${printable(cause.message)}` : '';
      const advice = 'handle such errors with onRefreshError';
      this.#caching.warnOfRefresh(`getOrSet could not refresh ${quoted(key)}${reason}; ${advice}`);
    };
    if (onRefreshError === undefined) warn(error);
    else
      Promise.resolve(key.slice(this.#prefix.length))
        .then((own) => onRefreshError(error, own))
        .catch(warn);
  }

  #countRead(found: Found, isHit: boolean): void {
    this.#count(found?.isLocal ? 'localHits' : isHit ? 'hits' : 'misses');
  }

  #count(name: keyof Counts): void {
    this.counts[name] += 1;
    this.#caching.counts[name] += 1;
  }
}

/** A TTL that was computed from a date may be a fraction, or have passed. */
function checkedTtl(key: string, ttlMs: unknown): number | null | undefined {
  if (ttlMs === undefined || ttlMs === null) return ttlMs;
  if (typeof ttlMs === 'number' && Number.isFinite(ttlMs)) return Math.max(0, Math.floor(ttlMs));
  throw invalid('ttlMsOf must return a finite number of milliseconds, null or undefined', key);
}
