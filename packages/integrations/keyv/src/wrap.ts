/** cache-manager's `wrap`, built on `getOrSet`. See docs/internals/caching.md#keyv. */
import type { Cashe } from '@cashe/client';
import { checkedOptions, type OptionTable, oneOf, rule } from '@cashe/engine/api';
import { serialized, toTtlMs } from './entries.js';
import { invalid } from './options.js';

/** Milliseconds, or a function that derives them from the value. */
type Duration<T> = number | ((value: T) => number);
/** With `null` or `undefined`, the store's `ttl` applies. */
type Ttl<T> = number | null | undefined | ((value: T) => number | null | undefined);

export interface WrapOptions<T> {
  /** Default: the store's `ttl`. */
  readonly ttl?: Ttl<T>;
  /** A hit with less than this left of its TTL loads the value again in the background. */
  readonly refreshThreshold?: Duration<T> | undefined;
}

interface RawEntry<T> {
  value?: T;
  expires?: number | undefined;
}

/**
 * Returns the cached value, or else runs `load` and caches its result, unless any instance writes
 * or deletes the key meanwhile. In an outage, it returns the result without caching it.
 */
export interface Wrap {
  <T>(
    key: string,
    load: () => T | Promise<T>,
    options: WrapOptions<T> & { readonly raw: true },
  ): Promise<RawEntry<T>>;
  <T>(
    key: string,
    load: () => T | Promise<T>,
    ttlOrOptions?: Ttl<T> | WrapOptions<T>,
    refreshThreshold?: Duration<T>,
  ): Promise<T>;
}

/** What `wrap` uses of Keyv 5, or else of Keyv 6, to read and write the same entries as Keyv. */
export type KeyvFormat = { readonly ttl?: number | undefined } & (
  | {
      _getKeyPrefix(key: string): string;
      serializeData(entry: RawEntry<unknown>): Promise<unknown>;
      deserializeData(text: string): Promise<unknown>;
    }
  | {
      readonly sanitize: { readonly enabled: boolean; cleanKey(key: string): string };
      encode(entry: RawEntry<unknown>): Promise<unknown>;
      decode(text: string): Promise<unknown>;
    }
);

/** Returns the client, and the key in the cluster. */
type Locate = (key: string) => Promise<readonly [Cashe<'string'>, string]>;

/** cache-manager has no limit, so this is far above the client's timeout. */
const LOAD_MS_MAX = 600_000;

const duration = rule(
  'a number of milliseconds, or a function that returns one',
  (ms) => typeof ms === 'function' || (typeof ms === 'number' && !Number.isNaN(ms)),
);
const ofWrap: OptionTable = {
  name: 'wrap',
  rules: { ttl: duration, refreshThreshold: duration, raw: oneOf(true, false) },
  example: '{ ttl: 60_000 }',
};

export function wrapOf(keyv: KeyvFormat, locate: Locate): Wrap {
  async function wrap<T>(
    key: string,
    load: () => T | Promise<T>,
    ttl?: Ttl<T> | (WrapOptions<T> & { readonly raw?: boolean }),
    refreshThreshold?: Duration<T>,
  ): Promise<RawEntry<T> | T | undefined> {
    if (typeof load !== 'function') throw invalid('wrap needs a loader function');
    const given = typeof ttl === 'object' && ttl !== null ? ttl : { ttl, refreshThreshold };
    const withoutNull = { ...given, ttl: given.ttl ?? undefined };
    const options = checkedOptions<WrapOptions<T> & { raw?: boolean }>(withoutNull, ofWrap);
    const [client, fullKey] = await locate(adapterKey(keyv, key));
    const entry = await getOrLoad(keyv, client, fullKey, load, options);
    return options.raw ? entry : entry.value;
  }
  return wrap as Wrap;
}

async function getOrLoad<T>(
  keyv: KeyvFormat,
  client: Cashe<'string'>,
  key: string,
  load: () => T | Promise<T>,
  { ttl, refreshThreshold }: WrapOptions<T>,
): Promise<RawEntry<T>> {
  const read = { as: 'string', failOpen: true } as const;
  if (typeof refreshThreshold === 'function') {
    const cached = await hitIn<T>(keyv, await client.get(key, read));
    refreshThreshold = cached && refreshThreshold(cached.value as T);
  }
  // To `getOrSet`, the last part of the TTL is a stale period.
  const refreshMs = toTtlMs(refreshThreshold);
  let loaded: { readonly text: string; readonly ttl: number } | undefined;
  async function loadText(): Promise<string | undefined> {
    const value = await load();
    if (value === undefined) return undefined;
    const given = typeof ttl === 'function' ? ttl(value) : ttl;
    // A call's 0 means "expired" to Keyv 6, and "no TTL" to Keyv 5. Not caching is safe for both.
    const ms = given === 0 ? -1 : (given ?? keyv.ttl ?? 0);
    const ttlMs = toTtlMs(ms);
    loaded = { text: await encode(keyv, { value, expires: ttlMs && Date.now() + ttlMs }), ttl: ms };
    return loaded.text;
  }
  const options = {
    ...read,
    loadTimeoutMs: LOAD_MS_MAX,
    staleWhileRevalidateMs: refreshMs,
    ttlMsOf: () => freshMsOf(loaded!.ttl, refreshMs ?? 0),
  };
  for (let isRetry = false; ; isRetry = true) {
    const text = await client.getOrSet(key, loadText, options);
    if (text === undefined) return {};
    // A miss returns what a hit would, so a Date is a string in both.
    if (text === loaded?.text) return decode(keyv, text);
    const hit = await hitIn<T>(keyv, text);
    if (hit !== undefined) return hit;
    if (isRetry) break;
    // Only this entry may be deleted, and not one that has been set since.
    const entry = await client.getEntry(key, read);
    if (entry?.value !== text) continue;
    await client.delete(key, { ifRevision: entry.revision }).catch(() => false);
  }
  const text = await loadText();
  return text === undefined ? {} : decode(keyv, text);
}

/** With 0, which means that the store has no TTL, the value gets the default TTL of `getOrSet`. */
function freshMsOf(ttl: number, refreshMs: number): number | null | undefined {
  if (ttl <= 0) return ttl === 0 ? undefined : 0;
  const ttlMs = toTtlMs(ttl);
  return ttlMs === undefined ? null : Math.max(1, ttlMs - refreshMs);
}

/** Like cache-manager, takes an entry for a miss if it is unreadable, undefined or expired. */
async function hitIn<T>(keyv: KeyvFormat, text?: string): Promise<RawEntry<T> | undefined> {
  const entry = text === undefined ? undefined : await decode<T>(keyv, text).catch(() => undefined);
  const hasExpired = typeof entry?.expires === 'number' && entry.expires <= Date.now();
  return hasExpired || entry?.value === undefined ? undefined : entry;
}

/** The key that Keyv passes to its store. */
export function adapterKey(keyv: KeyvFormat, key: string): string {
  if ('_getKeyPrefix' in keyv) return keyv._getKeyPrefix(key);
  return keyv.sanitize.enabled ? keyv.sanitize.cleanKey(key) : key;
}

async function encode(keyv: KeyvFormat, entry: RawEntry<unknown>): Promise<string> {
  return serialized(await ('encode' in keyv ? keyv.encode(entry) : keyv.serializeData(entry)));
}

function decode<T>(keyv: KeyvFormat, text: string): Promise<RawEntry<T>> {
  const entry = 'decode' in keyv ? keyv.decode(text) : keyv.deserializeData(text);
  return entry as Promise<RawEntry<T>>;
}
