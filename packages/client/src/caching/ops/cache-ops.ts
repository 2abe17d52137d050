/** Sends the ops of `getOrSet` and near caches. */

import {
  type CacheRead,
  cacheGet,
  decodeNearState,
  groupOfToken,
  loadedSet,
  type NearState,
  type NearSync,
  nearSync,
  type Op,
  tagged,
  withAssumedStalePeriod,
  withStalePeriod,
} from '@cashe/codec/api';
import { watchSignal } from '@cashe/engine/api';
import type { CallPolicy, Conversion } from '../../calls/callers.js';
import type { Calls } from '../../calls/calls.js';
import { conversions, mismatch } from '../../keys/conversions.js';
import { type Entry, keyTables, type SetOptions, type SetResult } from '../../keys/options.js';
import { setOp, withWriteOptions } from '../../keys/set-entries.js';

export interface Lookup<V = Uint8Array> {
  readonly entry: Entry<V> | undefined;
  /** This and the rest are undefined if they were not requested. */
  readonly near?: NearState | undefined;
  /** The load token for storing the loaded value. It covers any tag as of this read. */
  readonly token?: string | undefined;
  /**
   * Equal for two misses only if neither the key nor a tag that the earlier misses have named was
   * invalidated between them.
   */
  readonly generation?: string | undefined;
  /** The shard that has served a read with `token` or `near`. */
  readonly group?: number | undefined;
  /** The stale period that the entry was stored with. */
  readonly graceMs?: number | undefined;
}

/** The size of a `set` in addition to its key and value. */
const OP_BYTES = 256;
/** By default a cluster evicts only keys with a TTL, so a loaded value gets one. */
const LOADED_TTL_MS = 3_600_000;

const lookup: Conversion<Lookup> = {
  written: mismatch,
  read: (key, result) => {
    const { exactToken, loadToken } = result;
    const near = result.near && decodeNearState(result.near);
    return {
      entry: conversions.bytes.entry.read(key, result),
      near,
      token: exactToken,
      generation: loadToken,
      group: loadToken === undefined ? near?.group : groupOfToken(loadToken),
      graceMs: result.stalePeriodMs,
    };
  },
};

export class CacheOps {
  readonly #calls: Calls;
  readonly #closed = new AbortController();
  #loadedTtlMs = LOADED_TTL_MS;
  readonly #lookup: Conversion<Lookup> = {
    ...lookup,
    read: (key, result) => {
      if (result.loadToken !== undefined)
        this.#loadedTtlMs = Math.min(LOADED_TTL_MS, result.defaultTtlMs ?? LOADED_TTL_MS);
      return lookup.read(key, result);
    },
  };

  constructor(calls: Calls) {
    this.#calls = calls;
    // Each sync would otherwise add the signal's listener, and remove it again.
    watchSignal(this.#closed.signal, () => undefined);
  }

  /** The default TTL of a loaded value, capped by the cluster's, which each miss reports. */
  get loadedTtlMs(): number {
    return this.#loadedTtlMs;
  }

  read(key: string, query: CacheRead, policy: CallPolicy, signal?: AbortSignal): Promise<Lookup> {
    const { confirm, load, near, staleWithinMs, tags } = query;
    const op = cacheGet(key, { load, tags, staleWithinMs, near, confirm, exact: true });
    return this.#calls.read(op, this.#lookup, policy, signal, keyTables.getEntry.name);
  }

  /**
   * Whether a store with this token and these tags would be accepted now. It is false once a loaded
   * value has been stored.
   */
  async confirm(
    key: string,
    token: string,
    tags: readonly string[],
    policy: CallPolicy,
  ): Promise<boolean> {
    const query = { load: false, tags, staleWithinMs: 0, near: false, confirm: token };
    return (await this.read(key, query, policy))?.token === token;
  }

  readonly sync = async (routingKey: string, sync: NearSync): Promise<NearState | undefined> => {
    const policy = this.#calls.policy({ failOpen: false }, undefined, keyTables.has);
    const op = nearSync(routingKey, sync);
    return (await this.#calls.read(op, lookup, policy, this.#closed.signal)).near;
  };

  readonly lease = (
    group: number,
    sync: NearSync | undefined,
    done: (state?: NearState) => void,
  ): void =>
    this.#calls.leases.renew(group, sync, (response) => {
      const near = response?.results[0]?.near;
      done(near && decodeNearState(near));
    });

  /** `graceMs` is recorded as the entry's stale period, and must be part of its TTL. */
  store(
    key: string,
    value: Uint8Array,
    options: SetOptions,
    token?: string,
    graceMs?: number,
  ): Promise<SetResult> {
    const makeOp = (checked: SetOptions): Op => {
      const plain = withWriteOptions(setOp({ key, value }, checked), checked);
      const tags = graceMs === undefined ? plain.tags : withStalePeriod(plain.tags, graceMs);
      return token === undefined ? tagged(plain, tags) : loadedSet(plain, tags, token);
    };
    const { set } = conversions.bytes;
    if (token === undefined || this.#calls.hasRoom(value.length + 3 * key.length + OP_BYTES)) {
      return this.#calls.single(keyTables.set, key, makeOp, set, options);
    }
    // Unlike a single call, this waits for room in the queue, which one `getOrSetMany` can fill.
    const makeOps = (checked: SetOptions): Op[] => [makeOp(checked)];
    return this.#calls.many(keyTables.set, makeOps, set, options).then(([result]) => result!);
  }

  /**
   * Adds a stale period to the tags of a write: 0, or if the write keeps the TTL, the stale period
   * which that TTL may include.
   */
  writtenTags(tags: readonly string[], keepsTtl: boolean): readonly string[] {
    return keepsTtl ? withAssumedStalePeriod(tags) : withStalePeriod(tags, 0);
  }

  /** Cancels the syncs, which would keep a closing client waiting for a shard that is down. */
  close(): void {
    this.#closed.abort();
  }
}
