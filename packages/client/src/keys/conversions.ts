/** Converts op results into the values that the API methods resolve to. */
import {
  type ClearPage,
  type Count,
  cacheGet,
  decodeClearPage,
  decodeCountPage,
  decodeNearState,
  HIDDEN_TAG,
  nearRead,
  type Op,
  type OpPayload,
  ownedBytes,
  type ReadResult,
} from '@cashe/codec/api';
import { CasheError, invalid } from '@cashe/engine/api';
import type { Conversion } from '../calls/callers.js';
import type { ReadOptions } from '../calls/options.js';
import { textOf, type ValueFormat, type ValueOf } from '../calls/values.js';
import type { DeleteResult, Entry, IncrementResult, Previous, SetResult } from './options.js';
import { type Page, pageOf } from './scan.js';

/** Unreachable: a read op always gets a read result, and a write op a write result. */
export function mismatch(): never {
  throw new Error('the kind of the result does not match the op');
}

const [incremented, incrementedBig] = [countedAs(Number), countedAs(BigInt)];

/**
 * Picks the conversion that returns the counter in the same type as `by`. With a number, the
 * default bounds keep the counter within the safe integer range.
 */
export function incrementedAs(by: number | bigint): Conversion<IncrementResult<number | bigint>> {
  return typeof by === 'bigint' ? incrementedBig : incremented;
}

function countedAs<N extends number | bigint>(
  convertCount: (count: Count) => N,
): Conversion<IncrementResult<N>> {
  return {
    written: (_key, _revision, _found, applied, payload) => {
      const counted = payload?.counted;
      if (counted === undefined) throw new Error('the increment response has no counter value');
      return { count: convertCount(counted.count), ttlMs: counted.ttlMs, applied };
    },
    read: mismatch,
  };
}

export const existence: Conversion<boolean> = {
  written: (_key, _revision, found, applied) => found && applied,
  read: (_key, { found }) => found,
};

export const timeLeft: Conversion<number | null | undefined> = {
  written: mismatch,
  read: (_key, { found, ttlMs = null }) => (found ? ttlMs : undefined),
};

/** Extracts the key's revision from the result of a `ttl` op. */
export const revisionIfFound: Conversion<number | undefined> = {
  written: mismatch,
  read: (_key, { found, revision }) => (found ? revision : undefined),
};

export const countPage: Conversion<{
  readonly count: number;
  readonly cursor: string | undefined;
}> = {
  written: mismatch,
  read: (_key, { value }) => {
    const { count, cursor } = decodeCountPage(value);
    return { count, cursor: cursor && textOf('', cursor) };
  },
};

export const clearPage: Conversion<ClearPage> = {
  written: mismatch,
  read: (_key, { value }) => {
    const { keptLocks, next, removed } = decodeClearPage(value);
    return { removed, keptLocks, next: next && ownedBytes(next) };
  },
};

export type Convert<V> = (key: string, value: Uint8Array) => V;

/** Returns undefined if the value does not decode. */
export function unlessInvalid<V>(
  convert: Convert<V>,
  key: string,
  bytes: Uint8Array,
): V | undefined {
  try {
    return convert(key, bytes);
  } catch {
    return undefined;
  }
}

interface Conversions<V> {
  readonly value: Conversion<V | undefined>;
  readonly entry: Conversion<Entry<V> | undefined>;
  readonly page: Conversion<Page<V>>;
  readonly set: Conversion<SetResult<V>>;
  readonly removed: Conversion<DeleteResult<V>>;
  /** Returns only the previous value of a write, for `getAndTouch`. */
  readonly found: Conversion<V | undefined>;
}

function conversionsFor<V>(convert: Convert<V>): Conversions<V> {
  const entryOf = (key: string, result: ReadResult): Entry<V> => ({
    value: convert(key, result.value),
    revision: result.revision,
    version: result.version,
    ttlMs: result.ttlMs,
  });
  return {
    value: {
      written: mismatch,
      read: (key, { found, value }) => (found ? convert(key, value) : undefined),
    },
    entry: {
      written: mismatch,
      read: (key, result) => (result.found ? entryOf(key, result) : undefined),
    },
    page: { written: mismatch, read: (_key, { value }) => pageOf(value, convert) },
    set: {
      written: (key, revision, _found, applied, payload) => {
        const previous = previousOf(key, payload, convert);
        return previous === undefined ? { revision, applied } : { revision, applied, previous };
      },
      read: mismatch,
    },
    removed: {
      written: (key, _revision, found, applied, payload) => {
        return { applied: found && applied, previous: previousOf(key, payload, convert) };
      },
      read: mismatch,
    },
    found: {
      written: (key, _revision, _found, _applied, payload) =>
        previousOf(key, payload, convert)?.value,
      read: mismatch,
    },
  };
}

function previousOf<V>(
  key: string,
  payload: OpPayload | undefined,
  convert: Convert<V>,
): Previous<V> | undefined {
  const previous = payload?.previous;
  if (previous === undefined) return undefined;
  const { revision, value } = previous;
  try {
    return { value: convert(key, value), revision };
  } catch (error) {
    if (!(error instanceof CasheError)) throw error;
    throw undecodablePreviousError(
      key,
      ownedBytes(value),
      "it is not UTF-8 text: use { as: 'bytes' }",
    );
  }
}

/**
 * The error for a committed write whose previous value cannot be decoded. The raw bytes go into
 * `cause`, because they may no longer exist in the cache.
 */
export function undecodablePreviousError(key: string, bytes: Uint8Array, why: string): CasheError {
  const error = 'the write completed, but the previous value cannot be decoded';
  const message = `${error} (error.cause has its bytes), because ${why}`;
  return new CasheError('INVALID_ARGUMENT', message, { outcome: 'committed', key, cause: bytes });
}

export const converts: { readonly [F in ValueFormat]: Convert<ValueOf<F>> } = {
  string: textOf,
  bytes: (_key, value) => ownedBytes(value),
};

/**
 * Conversions that copy a load's bytes, which the load also stores and passes to its other callers.
 */
export const loadedConverts: typeof converts = {
  string: textOf,
  bytes: (_key, value) => new Uint8Array(value),
};

export const conversions: { readonly [F in ValueFormat]: Conversions<ValueOf<F>> } = {
  string: conversionsFor(converts.string),
  bytes: conversionsFor(converts.bytes),
};

/**
 * The op for `getEntry` with `withTags`: a near-cache read, which returns the tags that the caller
 * may read.
 */
export function getWithTags(key: string, { consistency }: ReadOptions): Op {
  if (consistency === 'stale') throw invalid('a stale read cannot return tags', key);
  return cacheGet(key, nearRead);
}

export function addingTags<V>(
  plain: Conversion<Entry<V> | undefined>,
): Conversion<Entry<V> | undefined> {
  return {
    ...plain,
    read: (key, result) => {
      const entry = plain.read(key, result);
      if (entry === undefined || result.near === undefined) return entry;
      const { tags } = decodeNearState(result.near);
      return { ...entry, tags: tags.filter((tag) => tag !== HIDDEN_TAG) };
    },
  };
}

/** Keeps the tags of one namespace, without its prefix. */
export function tagsWithin(prefix: string, tags: readonly string[]): string[] {
  return tags.filter((tag) => tag.startsWith(prefix)).map((tag) => tag.slice(prefix.length));
}
