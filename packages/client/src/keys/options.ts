/** The public types of the key-value calls, and the rules for their options. */

import {
  type CasheError,
  invalid,
  type OptionRule,
  type OptionRules,
  type OptionTable,
  oneOf,
  rule,
  strictRule,
} from '@cashe/engine/api';
import {
  bound,
  type CallOptions,
  callback,
  callRules,
  expires,
  flag,
  format,
  isInteger,
  type ReadOptions,
  ranges,
  table,
  text,
  waits,
} from '../calls/options.js';
import type { ValueFormat } from '../calls/values.js';

/** The option of calls that return values. */
export interface FormatOption<F extends ValueFormat> {
  /** The type in which this call returns values. Default: the `values` option of `connect`. */
  readonly as?: F | undefined;
}

export interface GetOptions<F extends ValueFormat> extends ReadOptions, FormatOption<F> {}

/** A key range. Keys are ordered by their UTF-8 bytes. The default is all keys. */
export interface CountOptions extends CallOptions {
  /** Only keys that start with this prefix. */
  readonly prefix?: string | undefined;
  /** The start of the range, inclusive. */
  readonly start?: string | undefined;
  /** The end of the range, exclusive. */
  readonly end?: string | undefined;
}

/**
 * Either a non-empty `prefix` or `all` is required, so that an accidentally missing prefix cannot
 * delete every key.
 */
export interface ClearOptions extends CallOptions {
  /** Deletes the keys that start with this prefix. */
  readonly prefix?: string | undefined;
  /** Deletes every key in the cluster. */
  readonly all?: boolean | undefined;
  /** Called after each batch with the numbers of keys deleted and of locks left so far. */
  readonly onProgress?: ((removed: number, keptLocks: number) => void) | undefined;
}

export interface ScanOptions<F extends ValueFormat> extends CountOptions {
  /**
   * Groups keys into folders, as in S3: keys that contain the delimiter after the prefix are
   * returned as one entry, whose key ends with the delimiter. So `/` lists one directory level.
   */
  readonly delimiter?: string | undefined;
  /** Omits the values. The `value` of each entry is then empty. */
  readonly keysOnly?: boolean | undefined;
  /** The type in which values are returned. Default: the `values` option of `connect`. */
  readonly as?: F | undefined;
}

export interface TouchOptions extends CallOptions {
  /** The new TTL in ms, an integer of at least 1. With null the key does not expire. */
  readonly ttlMs: number | null;
}

export interface Expiry {
  /**
   * The TTL in ms, an integer of at least 1. With null the key does not expire. Default: the
   * cluster's `cache.default_ttl_ms` if it is set, otherwise no expiry.
   */
  readonly ttlMs?: number | null | undefined;
  /** Keeps the key's current expiry. Cannot be combined with `ttlMs`. */
  readonly keepTtl?: boolean | undefined;
}

export interface Tagged {
  /**
   * Up to 256 invalidation tags, which replace the key's previous tags. `invalidateTag` removes all
   * keys that have a given tag.
   */
  readonly tags?: readonly string[] | undefined;
}

/** Makes a write conditional. Specify at most one of these options. */
export interface Condition {
  /** Writes only if the key does not exist. */
  readonly ifAbsent?: boolean | undefined;
  /** Writes only if the key exists. */
  readonly ifPresent?: boolean | undefined;
  /**
   * Compare-and-swap: writes only if the key's current revision equals this one. 0 means that the
   * key must not exist.
   */
  readonly ifRevision?: number | undefined;
}

/** The `returnPrevious` option of writes. Using it also requires read permission on the key. */
export interface PreviousValueOption {
  /** Returns the key's previous value, even if the condition does not hold. */
  readonly returnPrevious?: boolean | undefined;
}

/** Selects the overloads whose result includes the previous value. */
export interface ReturnPrevious {
  readonly returnPrevious: true;
}

export interface SetOptions<F extends ValueFormat = ValueFormat>
  extends CallOptions,
    Expiry,
    Condition,
    PreviousValueOption,
    Tagged,
    FormatOption<F> {}

export interface DeleteOptions<F extends ValueFormat = ValueFormat>
  extends DeleteManyOptions<F>,
    Pick<Condition, 'ifRevision'> {}

export interface DeleteManyOptions<F extends ValueFormat = ValueFormat>
  extends CallOptions,
    PreviousValueOption,
    FormatOption<F> {}

/** A key for `deleteMany`, with its own condition. */
export interface DeleteEntry {
  readonly key: string;
  /** Deletes the key only if its current revision equals this one. */
  readonly ifRevision?: number | undefined;
}

/** `N` is the counter's type: number, or bigint for a 64-bit counter. */
export interface IncrementOptions<N extends number | bigint = number> extends CallOptions {
  /** The value to start from if the key does not exist. Default: 0. */
  readonly initial?: N | undefined;
  /**
   * The increment is not applied if the result would be lower than this. Default: the smallest safe
   * integer, or for a bigint the smallest signed 64-bit integer.
   */
  readonly min?: N | undefined;
  /**
   * The increment is not applied if the result would be higher than this. Default: the largest safe
   * integer, or for a bigint the largest signed 64-bit integer.
   */
  readonly max?: N | undefined;
  /**
   * The TTL in ms if the increment creates the key, as for `set`. An existing key keeps its TTL.
   */
  readonly ttlMs?: number | null | undefined;
  /** Applies `ttlMs` to an existing key too. */
  readonly renewTtl?: boolean | undefined;
}

export interface IncrementResult<N extends number | bigint = number> {
  /** The counter's new value, or its unchanged value if the increment was not applied. */
  readonly count: N;
  /** False if the result would have been outside `min` and `max`, so nothing was written. */
  readonly applied: boolean;
  /** The key's remaining TTL in ms, or undefined if it does not expire. */
  readonly ttlMs: number | undefined;
}

/** The value that a key had before a write. */
export interface Previous<V> {
  readonly value: V;
  /** The revision of the write that stored this value. */
  readonly revision: number;
}

export interface DeleteResult<V> {
  /** Whether the key was deleted. */
  readonly applied: boolean;
  /** The previous value, or undefined if the key did not exist. */
  readonly previous: Previous<V> | undefined;
}

export interface SetResult<V = unknown> {
  /**
   * The revision of the write. Revisions increase with every change in a shard. If the write was
   * not applied, this is the key's current revision, or 0 if the key does not exist.
   */
  readonly revision: number;
  /** False if the condition did not hold, so nothing was written. */
  readonly applied: boolean;
  /** The previous value, if `returnPrevious` was set and the key existed. */
  readonly previous?: Previous<V> | undefined;
}

export interface TagsOption {
  /** Also returns the entry's tags. A stale read cannot return them. */
  readonly withTags?: boolean | undefined;
}

/** A value with its metadata. */
export interface Entry<V> {
  readonly value: V;
  /** With `withTags`: the tags that the caller may read. A namespace returns only its own. */
  readonly tags?: readonly string[];
  /**
   * The revision of the write that stored the value. Pass it as `ifRevision` for compare-and-swap.
   */
  readonly revision: number;
  /** The number of writes to this key: 1 when it is created, and one more with each write. */
  readonly version: number;
  /** The remaining TTL in ms, or undefined if the key does not expire. */
  readonly ttlMs: number | undefined;
}

export interface ScannedEntry<V> extends Entry<V> {
  readonly key: string;
  /**
   * True for a folder (see `delimiter`): `key` is the common prefix, and the other fields are empty
   * or 0.
   */
  readonly isFolder: boolean;
  /** Present if the key is a collection, whose `value` is empty. */
  readonly type?: 'hash' | 'set' | 'zset' | 'list' | 'stream';
  /** Present with `keysOnly`. `setMany` rejects such an entry until it is given a value. */
  readonly isValueOmitted?: true;
  /** Present if the value is not UTF-8 text. Reading `value` then throws this error. */
  readonly error?: CasheError;
}

export interface SetEntry extends Expiry, Condition, PreviousValueOption, Tagged {
  readonly key: string;
  readonly value: string | Uint8Array;
}

/** A Map, an object, or any iterable of pairs or of `{ key, value, ttlMs }`. */
export type SetEntries =
  | Iterable<readonly [string, string | Uint8Array] | SetEntry>
  | Readonly<Record<string, string | Uint8Array>>;

/** Accepts anything. Used for keys and values, which are checked when their op is encoded. */
const payload: OptionRule = strictRule('anything', () => true);
const revision = strictRule('the revision of an entry, or 0 for no entry', (value) =>
  isInteger(value, 0),
);
export const ttl: OptionRule = strictRule(
  'an integer of at least 1, or null for no expiry',
  (value) => value === null || isInteger(value, 1),
);
const counter = strictRule(
  'a safe integer or a bigint',
  (value) => typeof value === 'bigint' || Number.isSafeInteger(value),
);
export const tags: OptionRule = rule(
  'an array of strings',
  (value) => Array.isArray(value) && value.every((tag) => typeof tag === 'string'),
);
const read: OptionRules<ReadOptions> = {
  ...callRules,
  consistency: oneOf('linearizable', 'stale'),
  failOpen: flag,
};
const get: OptionRules<GetOptions<ValueFormat>> = { ...read, as: format };
const clear: OptionRules<ClearOptions> = {
  prefix: bound,
  all: strictRule('true or false', (value) => typeof value === 'boolean'),
  onProgress: callback,
  ...callRules,
};
const count: OptionRules<CountOptions> = { prefix: text, start: bound, end: bound, ...callRules };
const scan: OptionRules<ScanOptions<ValueFormat>> = {
  ...count,
  delimiter: bound,
  keysOnly: flag,
  as: format,
};
const touch: OptionRules<TouchOptions> = { ttlMs: ttl, ...callRules };
const expiry: OptionRules<Expiry> = { ttlMs: ttl, keepTtl: flag };
const condition: OptionRules<Condition> = { ifAbsent: flag, ifPresent: flag, ifRevision: revision };
const set: OptionRules<SetOptions> = {
  ...expiry,
  ...condition,
  returnPrevious: flag,
  ...callRules,
  as: format,
  tags,
};
const removeMany: OptionRules<DeleteManyOptions> = {
  returnPrevious: flag,
  ...callRules,
  as: format,
};
const remove: OptionRules<DeleteOptions> = { ifRevision: revision, ...removeMany };
const counting: OptionRules<Omit<IncrementOptions, keyof CallOptions>> = {
  initial: counter,
  min: counter,
  max: counter,
  ttlMs: ttl,
  renewTtl: flag,
};
const entry: OptionRules<SetEntry> = {
  key: payload,
  value: payload,
  ...expiry,
  // Only the type is checked here. The range is checked per op, so that an invalid TTL fails only
  // its own entry and not the whole `setMany`.
  ttlMs: strictRule(ttl.expected, (value) => value === null || typeof value === 'number'),
  ...condition,
  returnPrevious: flag,
  tags,
};
const deleteEntry: OptionRules<DeleteEntry> = { key: payload, ifRevision: revision };

type KeyTableName =
  | 'set'
  | 'get'
  | 'getEntry'
  | 'has'
  | 'delete'
  | 'increment'
  | 'touch'
  | 'getAndTouch'
  | 'ttl'
  | 'clear'
  | 'count'
  | 'scan'
  | 'setMany'
  | 'getMany'
  | 'deleteMany'
  | 'transaction'
  | 'entry'
  | 'deleteEntry';

export const keyTables: Readonly<Record<KeyTableName, OptionTable>> = {
  set: table('set', set, expires),
  get: table('get', get, waits),
  getEntry: table('getEntry', { ...get, withTags: flag }, waits),
  has: table('has', read, waits),
  delete: table('delete', remove, waits),
  increment: table('increment', { ...counting, ...callRules }, '{ max: 100 }'),
  touch: table('touch', touch, expires),
  getAndTouch: table('getAndTouch', { ...touch, as: format }, expires),
  ttl: table('ttl', read, waits),
  clear: table('clear', clear, ranges),
  count: table('count', count, ranges),
  scan: table('scan', scan, ranges),
  setMany: table('setMany', set, expires),
  getMany: table('getMany', get, waits),
  deleteMany: table('deleteMany', removeMany, waits),
  transaction: table('transaction', { ...callRules, as: format }, waits),
  entry: table('an entry of setMany', entry, "{ key: 'k', value: 'v' }"),
  deleteEntry: table('a key of deleteMany', deleteEntry, "{ key: 'k' }"),
};

const list = strictRule('an array', Array.isArray);

function step(command: string, rules: OptionTable['rules'], example: string): OptionTable {
  return table(`a ${command} of a transaction`, { [command]: payload, ...rules }, example);
}

type TransactionPart = 'request' | 'condition' | 'get' | 'set' | 'delete' | 'touch' | 'increment';

export const transactionTables: Readonly<Record<TransactionPart, OptionTable>> = {
  request: table(
    'transaction',
    { if: list, then: list, else: list },
    "{ then: [{ set: 'k', value: 'v' }] }",
  ),
  condition: table(
    'a condition of a transaction',
    {
      key: payload,
      exists: strictRule('true or false', (value) => typeof value === 'boolean'),
      revision,
      version: strictRule('an integer of at least 0', (value) => isInteger(value, 0)),
      value: payload,
    },
    "{ key: 'k', exists: true }",
  ),
  get: step('get', {}, "{ get: 'k' }"),
  set: step('set', { value: payload, ...expiry, tags }, "{ set: 'k', value: 'v' }"),
  delete: step('delete', {}, "{ delete: 'k' }"),
  touch: step('touch', { ttlMs: ttl }, "{ touch: 'k', ttlMs: 60000 }"),
  increment: step('increment', { by: counter, ...counting }, "{ increment: 'k', by: 1 }"),
};

export function touchTtlMs(method: string, { ttlMs }: TouchOptions): number {
  if (ttlMs || ttlMs === null) return ttlMs ?? 0;
  throw invalid(`${method} needs ttlMs: an integer of at least 1, or null for no expiry`);
}
