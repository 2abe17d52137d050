/** The two halves of a load, for adapters whose framework reads and writes in separate calls. */

import { checkedOptions, invalid } from '@cashe/engine/api';
import type { Calls } from '../calls/calls.js';
import { type CallOptions, requireKey } from '../calls/options.js';
import { bytesOf, type ValueFormat, type ValueOf } from '../calls/values.js';
import { type Convert, converts } from '../keys/conversions.js';
import type { Entry, Expiry, GetOptions, Tagged } from '../keys/options.js';
import { checkedTags } from '../keys/set-entries.js';
import type { Scopes } from './near/scopes.js';
import type { CacheOps } from './ops/cache-ops.js';
import { cachingTables } from './options/tables.js';

export interface GetForLoadOptions<F extends ValueFormat = ValueFormat>
  extends Omit<GetOptions<F>, 'consistency'> {
  /** The tags that the value will get. */
  readonly tags?: readonly string[] | undefined;
}

export interface SetLoadedOptions extends CallOptions, Tagged, Pick<Expiry, 'ttlMs'> {}

export interface GetForLoadResult<V> {
  readonly entry: Entry<V> | undefined;
  /** Undefined on a hit, and in an outage with `failOpen`. */
  readonly loadToken: string | undefined;
  /** Set with a token. Equal for two misses only if the key was not invalidated between them. */
  readonly generation?: string | undefined;
}

export class LoadTokens {
  readonly #calls: Calls;
  readonly #ops: CacheOps;
  readonly #scopes: Scopes;

  constructor(calls: Calls, ops: CacheOps, scopes: Scopes) {
    this.#calls = calls;
    this.#ops = ops;
    this.#scopes = scopes;
  }

  async get<F extends ValueFormat>(
    key: string,
    given: GetForLoadOptions<F>,
    defaultFormat: ValueFormat,
  ): Promise<GetForLoadResult<ValueOf<F>>> {
    requireKey(key);
    const options = checkedOptions(given, cachingTables.getForLoad, key);
    const policy = this.#calls.policy(options, key, cachingTables.getForLoad);
    const query = {
      load: true,
      tags: checkedTags(options.tags ?? []),
      staleWithinMs: 0,
      near: false,
    };
    // A read that fails open has no result.
    const { entry, token, generation } =
      (await this.#ops.read(key, query, policy, options.signal)) ?? {};
    // An entry in its stale period comes with a token, and counts as a miss.
    if (entry === undefined || token !== undefined) {
      this.#scopes.gotLoadToken();
      return { entry: undefined, loadToken: token, generation };
    }
    const convert = converts[options.as ?? defaultFormat] as Convert<ValueOf<F>>;
    return { entry: { ...entry, value: convert(key, entry.value) }, loadToken: undefined };
  }

  async set(
    key: string,
    value: string | Uint8Array,
    token: string | undefined,
    given: SetLoadedOptions,
  ): Promise<boolean> {
    requireKey(key);
    const options = checkedOptions(given, cachingTables.setLoaded, key);
    const bytes = bytesOf(key, value);
    if (token === undefined) return false;
    if (typeof token !== 'string' || token === '') {
      throw invalid('the third argument of setLoaded must be the loadToken from getForLoad', key);
    }
    const { ttlMs = this.#ops.loadedTtlMs } = options;
    return (await this.#ops.store(key, bytes, { ...options, ttlMs }, token)).applied;
  }
}
