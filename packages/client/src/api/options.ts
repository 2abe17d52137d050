/** The options of a namespace, and the tables of all methods of the client. */

import { type CasheError, type OptionRules, type OptionTable, rule } from '@cashe/engine/api';
import type { LoadedTtl, LoadOptions, NearOptions } from '../caching/options/caching-options.js';
import { cachingTables, codec, getOrSet, loading, nearRule } from '../caching/options/tables.js';
import { expires, hasMethod, table } from '../calls/options.js';
import type { Stated } from '../calls/type-helpers.js';
import type { StandardSchema, ValueCodec } from '../keys/codecs/types.js';
import { keyTables, ttl } from '../keys/options.js';
import { lockTables } from '../locks/options.js';
import { streamTables } from '../streams/options.js';

/**
 * `T` is the type that reads return. `Given` is the type that writes accept, which differs if the
 * schema transforms values.
 */
export interface NamespaceOptions<T, Given = T> extends LoadOptions, LoadedTtl<Stated<Given>> {
  /**
   * Serves `get`, `getEntry`, `getMany`, `getOrSet` and `getOrSetMany` from the memory of this
   * process. They stay linearizable, unless they run inside `scope` or `maxStaleMs` is set.
   */
  readonly near?: boolean | NearOptions | undefined;
  /** How values are encoded. Default: as JSON, rejecting values that JSON would change. */
  readonly codec?: ValueCodec<T, Given> | undefined;
  /**
   * Validates every value on write and on read. Any synchronous Standard Schema validator works,
   * such as a Zod or Valibot schema.
   */
  readonly schema?: StandardSchema<Given, T> | undefined;
  /** The default TTL in ms for writes that do not specify one, as for `set`. */
  readonly ttlMs?: number | null | undefined;
  /**
   * Called when `getOrSet` returns a loaded value without caching it, because the codec would
   * change it. Default: one process warning for the namespace.
   */
  readonly onNotCached?: ((error: CasheError) => void) | undefined;
  /**
   * Called when `entries`, `watch` or a live map passes over a value that does not decode.
   * `error.key` is its full key. Default: a process warning for each of the first 100 keys.
   */
  readonly onInvalidValue?: ((error: CasheError) => void) | undefined;
}

const namespace: OptionRules<NamespaceOptions<unknown>> = {
  codec,
  schema: rule('a validator with the Standard Schema interface', (value) =>
    hasMethod(Reflect.get(Object(value), '~standard'), 'validate'),
  ),
  ttlMs: ttl,
  onNotCached: rule('a function', (value) => typeof value === 'function'),
  onInvalidValue: rule('a function', (value) => typeof value === 'function'),
  ...loading,
  lock: getOrSet.lock,
  near: nearRule,
};

type Tables = typeof keyTables & typeof streamTables & typeof lockTables & typeof cachingTables;

/** The options of each method of the client. */
export const optionTables: Tables & { readonly namespace: OptionTable } = {
  ...keyTables,
  ...streamTables,
  ...lockTables,
  ...cachingTables,
  namespace: table('namespace', namespace, expires),
};
