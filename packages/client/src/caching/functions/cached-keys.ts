/**
 * The cached reads of a client, a namespace or a cached function. They take full keys and
 * validated options.
 */

import { nearRead } from '@cashe/codec/api';
import type { ReadOptions } from '../../calls/options.js';
import { type Entry, keyTables } from '../../keys/options.js';
import { Caller } from '../loading/caller.js';
import { KeyReader } from '../loading/key-reader.js';
import type { ClientLoads } from '../loading/load.js';
import { LoadCall } from '../loading/load-call.js';
import type { LoadPorts } from '../loading/ports.js';
import { type Found, type Source, usable } from '../loading/source.js';
import type { Verifier } from '../loading/verifier.js';
import type { CachedNearOptions, CacheStats } from '../options/caching-options.js';
import { type Loader, type LoaderPorts, LoaderSource } from './loader-source.js';

export type Counts = { -readonly [Name in keyof CacheStats]: number };

export function zeroCounts(): Counts {
  return { localHits: 0, hits: 0, misses: 0, loads: 0, loadErrors: 0 };
}

interface SharedCaching extends LoadPorts, LoaderPorts {
  readonly loads: ClientLoads;
  readonly verifier: Verifier;
  readonly counts: Counts;
}

export class CachedKeys {
  readonly counts: Counts = zeroCounts();
  readonly prefix: string;
  readonly reader: KeyReader;
  readonly #caching: SharedCaching;

  constructor(caching: SharedCaching, prefix: string, near?: CachedNearOptions) {
    this.#caching = caching;
    this.prefix = prefix;
    this.reader = new KeyReader(caching, prefix, near);
  }

  async get(
    keys: readonly string[],
    options: ReadOptions,
  ): Promise<(Entry<Uint8Array> | undefined)[]> {
    const policy = this.#caching.calls.policy(options, keys[0], keyTables.get);
    const reading = {
      policy,
      options,
      graceMs: 0,
      failsOpen: policy.failsOpen,
      queryOf: () => nearRead,
      failsOpenOn: () => false,
    };
    return (await this.reader.find(keys, reading)).map((found) => {
      this.#countRead(found, found?.entry !== undefined);
      return found?.entry;
    });
  }

  getOrSet<V, T>(keys: readonly string[], loader: Loader<V, T>): T[] | Promise<T[]> {
    return this.getOrLoad(
      keys,
      new LoaderSource(this.#caching, this.prefix, loader, this.#caching.functions.current),
    );
  }

  /** Returns at once if all the values are in memory. See `KeyReader.find` for the times. */
  getOrLoad<T>(
    keys: readonly string[],
    source: Source<T>,
    sinceMsMin?: number,
    callMs?: number,
  ): T[] | Promise<T[]> {
    const call = new LoadCall(this.#caching, this, source, keys[0]);
    const reads = this.reader.find(keys, call, sinceMsMin, callMs);
    if (Array.isArray(reads)) return this.#screen(keys, reads, call);
    return reads.then((found) => this.#screen(keys, found, call));
  }

  /** Loads without the cache, as in a cluster outage. Only other such calls share the load. */
  async loadUncached<T>(key: string, source: Source<T>): Promise<T> {
    const call = new LoadCall(this.#caching, this, source, key);
    return (await this.#load([`${key} (uncached)`], [undefined], call, []))[0]!;
  }

  #screen<T>(keys: readonly string[], reads: Found[], call: LoadCall<T>): T[] | Promise<T[]> {
    for (const found of reads) call.source.check?.(found);
    if (reads.every((found) => found?.isLocal && call.isCurrent(found) === true))
      return this.#answer(keys, reads, call);
    const next = (): T[] | Promise<T[]> => this.#replaceOutdated(keys, reads, call);
    return call.source.missedMemory?.()?.then(next) ?? next();
  }

  #replaceOutdated<T>(
    keys: readonly string[],
    reads: Found[],
    call: LoadCall<T>,
  ): T[] | Promise<T[]> {
    if (reads.every((found) => call.isCurrent(found) === true))
      return this.#answer(keys, reads, call);
    const screened = keys.map((key, at) => call.replaceIfOutdated(key, reads[at]));
    return Promise.all(screened).then((found) => this.#answer(keys, found, call));
  }

  #answer<T>(keys: readonly string[], reads: Found[], call: LoadCall<T>): T[] | Promise<T[]> {
    const values: T[] = [];
    for (const key of keys) {
      const fresh = usable(reads[values.length], call.graceMs);
      const answer = fresh && call.decoded(key, fresh);
      if (answer?.status !== 'fulfilled') return this.#load(keys, reads, call, values);
      this.#countRead(reads[values.length], true);
      values.push(answer.value);
    }
    if (call.options.verify)
      this.#caching.verifier.sample(this.prefix.slice(0, -1), keys, reads, call);
    return values;
  }

  /** Loads the remaining keys. `values` holds the results of the leading keys, which were hits. */
  async #load<T>(
    keys: readonly string[],
    reads: Found[],
    call: LoadCall<T>,
    values: T[],
  ): Promise<T[]> {
    const rest = keys.slice(values.length);
    const answers = new Map<string, PromiseSettledResult<T>>();
    const needed = new Map<string, Found>();
    /** Returns false if the cached value cannot be decoded. */
    const take = (key: string, found: Found): boolean => {
      const cached = usable(found, call.graceMs, call.options.staleWhileRevalidateMs);
      const answer = cached && call.decoded(key, cached);
      if (answer?.status === 'rejected') return false;
      if (answer !== undefined) answers.set(key, answer);
      if (usable(found, call.graceMs) === undefined) needed.set(key, found);
      this.#countRead(found, answer !== undefined);
      return true;
    };
    const unreadable = rest.filter((key, at) => !take(key, reads[values.length + at]));
    if (unreadable.length > 0) {
      const again = await call.readAgain(unreadable, call.deadlineMs).catch((error: unknown) => {
        if (call.failsOpenOn(error)) return [];
        throw error;
      });
      for (const [at, key] of unreadable.entries()) if (!take(key, again[at])) take(key, undefined);
    }
    const caller = new Caller(this.#caching.loads, call, answers);
    for (const [key, found] of needed) caller.add(key, found);
    await caller.run();
    for (const key of rest) {
      const answer = answers.get(key)!;
      if (answer.status === 'rejected') throw answer.reason;
      values.push(answer.value);
    }
    return values;
  }

  #countRead(found: Found, isHit: boolean): void {
    this.count(found?.isLocal ? 'localHits' : isHit ? 'hits' : 'misses', 1);
  }

  async counted<T>(keyCount: number, query: () => Promise<T>): Promise<T> {
    this.count('loads', keyCount);
    try {
      return await query();
    } catch (error) {
      this.count('loadErrors', keyCount);
      throw error;
    }
  }

  count(name: keyof Counts, keyCount: number): void {
    this.counts[name] += keyCount;
    this.#caching.counts[name] += keyCount;
  }
}
