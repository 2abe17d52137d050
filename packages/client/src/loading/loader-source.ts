/** Turns the loader and the options of `getOrSet` or `getOrSetMany` into a source. */
import { checkedTags } from '../api/set-entries.js';
import type { LoadedMany, LoadedTtl } from '../options/caching-options.js';
import { invalid } from '../options/known-options.js';
import type { GetOrSetOptions } from '../options/options.js';
import { graceMsOf, noTags, type Result, type Source, TTL_MS_DEFAULT, type Verification } from './source.js';

/** Keys and tags are relative to the prefix, except in `encode` and `decode`. */
export type Loader<V, T> = {
  readonly options: LoaderOptions<V>;
  /** Returns undefined if the value is to be returned without being cached. */
  encode(fullKey: string, value: V): Uint8Array | undefined;
  decode(fullKey: string, result: Result): T;
} & (
  | { readonly load: (key: string) => V | undefined | Promise<V | undefined> }
  | { readonly loadMany: (keys: string[]) => LoadedMany<V> | Promise<LoadedMany<V>> }
);

export type LoaderOptions<V> = GetOrSetOptions & LoadedTtl<V>;

export class LoaderSource<V, T> implements Source<T> {
  readonly options: LoaderOptions<V>;
  readonly #prefix: string;
  readonly #loader: Loader<V, T>;

  constructor(prefix: string, loader: Loader<V, T>) {
    this.options = loader.options;
    this.#prefix = prefix;
    this.#loader = loader;
  }

  /** A loader may add to the array of `tags`. */
  get findsTags(): boolean {
    return this.options.tagsOfValue !== undefined || this.options.tags !== undefined;
  }

  tagsOf(key: string): readonly string[] {
    const { tags, tagsOf } = this.options;
    if (tags === undefined && tagsOf === undefined) return noTags;
    return checkedTags(this.#namedTags(key.slice(this.#prefix.length)));
  }

  #namedTags(key: string): string[] {
    const { tags, tagsOf } = this.options;
    return [...fullTags(this.#prefix, tags), ...fullTags(this.#prefix, tagsOf?.(key))];
  }

  decode(key: string, result: Result): T {
    return this.#loader.decode(key, result);
  }

  async query(fullKeys: readonly string[]): Promise<(key: string) => Result> {
    const keys = fullKeys.map((key) => key.slice(this.#prefix.length));
    if ('load' in this.#loader) {
      const value = await this.#loader.load.call(undefined, keys[0]!);
      return (key) => this.#resultOf(key, value);
    }
    const values = byKey(await this.#loader.loadMany.call(undefined, keys));
    return (key) => this.#resultOf(key, values.get(key.slice(this.#prefix.length)));
  }

  verification(): Verification {
    const { ttlMs = TTL_MS_DEFAULT, ttlMsOf } = this.options;
    return {
      query: (keys) => this.query(keys),
      decode: (key, result) => this.decode(key, result),
      firstTtlMsOf: ({ graceMs }) => (ttlMs && !ttlMsOf ? ttlMs + graceMs : undefined),
    };
  }

  #resultOf(fullKey: string, value: V | undefined): Result {
    const { options } = this;
    const key = fullKey.slice(this.#prefix.length);
    const found = value === undefined ? undefined : options.tagsOfValue?.(value, key);
    const tags = [...this.#namedTags(key), ...fullTags(this.#prefix, found)];
    const nothing = { bytes: undefined, ttlMs: 0, graceMs: 0, tags, group: undefined };
    if (value === undefined) return nothing;
    const freshMs = freshMsOf(options, value, key);
    const graceMs = freshMs ? graceMsOf(options) : 0;
    const bytes = this.#loader.encode(fullKey, value);
    if (bytes === undefined) return { ...nothing, unencoded: { value } };
    return { ...nothing, bytes, ttlMs: freshMs && freshMs + graceMs, graceMs };
  }
}

/** Checks each tag alone, because a load replaces too many tags with coarser ones. */
export function fullTags(prefix: string, tags: readonly string[] | undefined): string[] {
  const list = Array.isArray(tags) ? tags : checkedTags(tags ?? []);
  return list.map((tag) => prefix + checkedTags([tag])[0]);
}

/** A TTL that was computed from a date may be a fraction, or have passed. */
export function freshMsOf<V>(options: LoaderOptions<V>, value: V, key: string): Result['ttlMs'] {
  const ttlMs: unknown = options.ttlMsOf?.(value, key);
  if (ttlMs === undefined) return options.ttlMs === undefined ? TTL_MS_DEFAULT : options.ttlMs;
  if (ttlMs === null) return null;
  if (typeof ttlMs === 'number' && Number.isFinite(ttlMs)) return Math.max(0, Math.floor(ttlMs));
  throw invalid('ttlMsOf must return a finite number of milliseconds, null or undefined', key);
}

/**
 * An array is rejected, because rows in a database's order would be stored under the wrong keys.
 */
function byKey<V>(loaded: LoadedMany<V>): Map<string, V | undefined> {
  const kind = Object.prototype.toString.call(loaded);
  if (kind !== '[object Map]' && kind !== '[object Object]') {
    throw invalid(
      'the loader of getOrSetMany must return its values by key, in a Map or an object, ' +
        'such as new Map(rows.map((row) => [row.id, row]))',
    );
  }
  const entries = Symbol.iterator in loaded ? loaded : Object.entries(loaded);
  return new Map(Array.from(entries, ([key, value]) => [String(key), value]));
}
