/** Reads keys from the memory of this process if they are near, and otherwise from the cluster. */
import type { CacheRead } from '@cashe/codec/api';
import type { CallPolicy } from '../../calls/callers.js';
import type { NearStore, Unstored } from '../near/near-store.js';
import type { Lookup } from '../ops/cache-ops.js';
import type { CachedNearOptions } from '../options/caching-options.js';
import type { LoadPorts } from './ports.js';
import type { SilentShards } from './silent-shards.js';
import { type Found, type Result, usable } from './source.js';

/** A call reads this many keys from the cluster at a time, so that it fits the client's queue. */
const KEYS_AT_ONCE = 4096;

export interface Reading {
  readonly policy: CallPolicy;
  readonly options: { readonly signal?: AbortSignal | undefined };
  readonly graceMs: number;
  readonly failsOpen: boolean;
  queryOf(key: string): CacheRead;
  failsOpenOn(error: unknown): boolean;
  /** Whether the read fails open at once, unless the value is in memory. */
  skipsCluster?(key: string): boolean;
  readonly source?: { readonly silentShards?: SilentShards | undefined };
}

export class KeyReader {
  readonly #caching: LoadPorts;
  readonly #near: NearStore<Uint8Array> | undefined;
  readonly #maxStaleMs: number | undefined;
  readonly #takesLeases: boolean;

  constructor(caching: LoadPorts, prefix: string, near: CachedNearOptions | undefined) {
    this.#caching = caching;
    this.#near = near && caching.nearStoreFor(prefix);
    this.#maxStaleMs = near?.maxStaleMs;
    this.#takesLeases = near?.lease === true;
  }

  /**
   * Whether the keys have a near cache. Reads then return bytes that later reads share. Each hit
   * decodes them again, so that callers cannot change each other's values.
   */
  get isNear(): boolean {
    return this.#near !== undefined;
  }

  /**
   * Returns at once if all the values are in memory, and need no sync. The reads see all writes
   * before `sinceMsMin`, even if their scope is older. `callMs` is the result of `syncAhead`.
   */
  find(
    keys: readonly string[],
    reading: Reading,
    sinceMsMin: number = Number.NEGATIVE_INFINITY,
    callMs?: number,
  ): Found[] | Promise<Found[]> {
    const near = this.#near;
    if (near === undefined) {
      return readAll(keys, (key) => unlessDown(key, reading, () => this.#read(key, reading)));
    }
    const { scopes } = this.#caching;
    const sinceMs = Math.max(callMs ?? scopes.sinceMs(this.#maxStaleMs), sinceMsMin);
    if (this.#maxStaleMs !== undefined) near.keepWithin(this.#maxStaleMs);
    // Without `maxStaleMs`, `sinceMs` already covers the loads that are running.
    const loadMs = this.#maxStaleMs === undefined ? Number.NEGATIVE_INFINITY : scopes.loadMs;
    const local = (key: string): Found => {
      const kept = this.#leased(key, sinceMsMin) ?? near.lookUp(key, sinceMs, loadMs);
      return usable(kept, reading.graceMs) && kept;
    };
    const found = keys.map(local);
    if (!found.includes(undefined)) return found;
    // The scope's later reads will need the other shards, so syncing them now saves round trips.
    // This read waits only for its own, so a shard that is down affects only its keys.
    if (scopes.isInside) near.syncAll(sinceMs);
    const { signal } = reading.options;
    const confirm = near.confirmer(sinceMs, { deadlineMs: reading.policy.deadlineMs, signal });
    return readAll(keys, (key, at) => {
      const afterSync = (): Found | Promise<Found> => local(key) ?? this.#read(key, reading);
      if (found[at] !== undefined) return found[at];
      return unlessDown(key, reading, () => {
        // A sync could be the breaker's probe, or be queued after it.
        if (reading.failsOpen && this.#caching.calls.failsFast(key)) return afterSync();
        return confirm(key)?.then(afterSync) ?? afterSync();
      });
    });
  }

  /** Returns the key's value if a read that begins now can take it from memory without a sync. */
  peek(key: string): Found {
    const leased = this.#leased(key, Number.NEGATIVE_INFINITY);
    if (leased !== undefined) return leased;
    const { scopes } = this.#caching;
    if (this.#maxStaleMs !== undefined) this.#near?.keepWithin(this.#maxStaleMs);
    else if (!scopes.isInside) return undefined;
    return this.#near?.lookUp(key, scopes.sinceMs(this.#maxStaleMs), scopes.loadMs);
  }

  #leased(key: string, sinceMsMin: number): Found {
    if (!this.#takesLeases || !this.#near!.isLeased(key)) return undefined;
    const { scopes } = this.#caching;
    return this.#near!.lookUp(key, Math.max(scopes.leasedSinceMs(), sinceMsMin), scopes.loadMs);
  }

  /** Starts the sync that a read of the key would need, and returns that read's time. */
  syncAhead(key: string): number | undefined {
    if (this.#near === undefined || this.#maxStaleMs !== undefined) return undefined;
    if (this.#takesLeases && this.#near.isLeased(key)) return undefined;
    const { scopes } = this.#caching;
    const sinceMs = scopes.sinceMs(undefined);
    this.#near.syncAhead(sinceMs, scopes.isInside ? undefined : key);
    return sinceMs;
  }

  #read(key: string, reading: Reading): Promise<Found> {
    const { signal } = reading.options;
    return this.fetch(key, reading.queryOf(key), reading.policy, signal).catch((error: unknown) => {
      if (reading.failsOpenOn(error)) return undefined;
      throw error;
    });
  }

  /** Reads from the cluster, and keeps the value if it is near. */
  fetch(key: string, query: CacheRead, policy: CallPolicy, signal?: AbortSignal): Promise<Lookup> {
    const read = (): Promise<Lookup> => this.#caching.ops.read(key, query, policy, signal);
    return this.#near?.fetch(key, read) ?? read();
  }

  keepUnstoredThrough<T>(key: string, submit: () => T): T {
    return this.#near!.keepUnstoredThrough(key, submit);
  }

  keepUnstored(key: string, { bytes, ttlMs }: Result, unstored: Unstored): void {
    this.#near?.keepUnstored(key, bytes!, ttlMs ?? undefined, unstored);
  }
}

function unlessDown(
  key: string,
  reading: Reading,
  read: () => Found | Promise<Found>,
): Found | Promise<Found> {
  if (reading.skipsCluster?.(key)) return undefined;
  const silentShards = reading.source?.silentShards;
  return silentShards ? silentShards.read(key, read) : read();
}

export async function readAll(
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
