import { ownedBytes, quoted } from '@cashe/codec/api';
import {
  CasheError,
  checkedOptions,
  invalid,
  messageOf,
  type OptionTable,
} from '@cashe/engine/api';
import type { Caching } from '../caching/caching.js';
import type { CachedKeys } from '../caching/functions/cached-keys.js';
import type { LoaderOptions } from '../caching/loading/loaded-values.js';
import type { Result } from '../caching/loading/source.js';
import type {
  CacheStats,
  GetOrSetManyOptions,
  GetOrSetOptions,
  LoadedMany,
  LoadedTtl,
} from '../caching/options/caching-options.js';
import { hasTtl } from '../caching/options/tables.js';
import { noOptions } from '../calls/calls.js';
import { endable, endingWith } from '../calls/iterators.js';
import type { CallOptions, ReadOptions } from '../calls/options.js';
import type { Stated } from '../calls/type-helpers.js';
import { copiedBytesOf, type ValueFormat, type ValueOf } from '../calls/values.js';
import { warnerOf } from '../calls/warnings.js';
import { checked, checkedCodec, jsonCodec } from '../keys/codecs/codecs.js';
import { keepingTypes, LossError, strictJson } from '../keys/codecs/json-values.js';
import { encodeRichJson } from '../keys/codecs/rich-json.js';
import type { ValueCodec } from '../keys/codecs/types.js';
import { tagsWithin, undecodablePreviousError, unlessInvalid } from '../keys/conversions.js';
import type {
  ClearOptions,
  CountOptions,
  DeleteEntry,
  DeleteManyOptions,
  DeleteOptions,
  DeleteResult,
  Entry,
  IncrementOptions,
  IncrementResult,
  Previous,
  ReturnPrevious,
  ScannedEntry,
  ScanOptions,
  SetEntry,
  SetOptions,
  SetResult,
  TagsOption,
  TouchOptions,
} from '../keys/options.js';
import {
  checkedDeleteEntry,
  checkedSetEntry,
  checkedTags,
  distinctTags,
  ofPair,
  requireEntries,
  requireIterable,
} from '../keys/set-entries.js';
import {
  type AnyTransactionResult,
  type TransactionOptions,
  type TransactionRequest,
  type TransactionResult,
  transactionWithin,
} from '../keys/transaction.js';
import type { LockOptions, Registration } from '../locks/options.js';
import type {
  LiveMap,
  LiveOptions,
  WatchEvent,
  Watching,
  WatchOptions,
} from '../streams/options.js';
import type { Watches } from '../streams/watch/watches.js';
import { NamespaceWatch } from './namespace-watch.js';
import { type NamespaceOptions, optionTables } from './options.js';

/** The client methods that a namespace is built on, with values as bytes. */
interface BytesClient {
  set(
    key: string,
    value: string | Uint8Array,
    options: AsBytes<SetOptions>,
  ): Promise<SetResult<Uint8Array>>;
  setMany(
    entries: readonly SetEntry[],
    options: AsBytes<SetOptions>,
  ): Promise<SetResult<Uint8Array>[]>;
  getEntry(key: string, options: AsBytes<ReadOptions>): Promise<Entry<Uint8Array> | undefined>;
  getMany(
    keys: readonly string[],
    options: AsBytes<ReadOptions>,
  ): Promise<(Uint8Array | undefined)[]>;
  has(key: string, options?: ReadOptions): Promise<boolean>;
  delete<A extends ValueFormat>(
    key: string,
    options: DeleteOptions<A> & ReturnPrevious,
  ): Promise<DeleteResult<ValueOf<A>>>;
  delete(key: string, options?: DeleteOptions): Promise<boolean>;
  deleteMany<A extends ValueFormat>(
    keys: readonly DeleteEntry[],
    options: DeleteManyOptions<A> & ReturnPrevious,
  ): Promise<DeleteResult<ValueOf<A>>[]>;
  deleteMany(keys: readonly DeleteEntry[], options?: DeleteManyOptions): Promise<boolean[]>;
  touch(key: string, options: TouchOptions): Promise<boolean>;
  getAndTouch(key: string, options: AsBytes<TouchOptions>): Promise<Uint8Array | undefined>;
  ttl(key: string, options?: ReadOptions): Promise<number | null | undefined>;
  increment(
    key: string,
    by?: number | bigint,
    options?: IncrementOptions<number | bigint>,
  ): Promise<IncrementResult<number | bigint>>;
  count(options: CountOptions): Promise<number>;
  clear(options: ClearOptions): Promise<number>;
  register(key: string, value: string | Uint8Array, options?: LockOptions): Promise<Registration>;
  transaction(
    request: TransactionRequest,
    options: AsBytes<TransactionOptions>,
  ): Promise<AnyTransactionResult>;
  invalidateTag(tag: string, options?: CallOptions): Promise<void>;
  invalidateTags(tags: Iterable<string>, options?: CallOptions): Promise<void>;
  scan(options: AsBytes<ScanOptions<'bytes'>>): AsyncIterableIterator<ScannedEntry<Uint8Array>>;
  watch(options: AsBytes<WatchOptions<'bytes'>>): Watching<Uint8Array>;
}

/** The parts of the client that are not public methods. */
interface ClientParts {
  readonly caching: Caching;
  readonly timeoutMs: number;
  watches(): Watches;
}

type AsBytes<O> = Omit<O, 'as'> & { readonly as: 'bytes' };
/** Omits the `as` option, because the namespace's codec determines the type of values. */
type Decoded<O> = Omit<O, 'as'>;

/**
 * `[key, value]` pairs, a plain object, or `{ key, value, ttlMs }` entries with their own options.
 */
type NamespaceEntries<T> =
  | Iterable<readonly [string, T] | NamespaceEntry<T>>
  | Readonly<Record<string, T>>;
type NamespaceEntry<T> = Omit<SetEntry, 'value'> & { readonly value: T };

/** The options of the client's methods, without `as`: the codec decides what reads return. */
const tables = Object.fromEntries(
  Object.entries(optionTables).map(([method, table]) => {
    const { as: _, ...rules } = method === 'scan' ? optionTables.count.rules : table.rules;
    const name = method === 'scan' ? 'a scan of a namespace' : table.name;
    const places = [[/^as$/, "the namespace's codec decides the type of its values"]] as const;
    return [method, { ...table, name, rules, places } satisfies OptionTable];
  }),
) as Record<string, OptionTable> as typeof optionTables;

/** A key range relative to the namespace. The default is all of its keys. */
type NamespaceRange = CountOptions;

/**
 * A typed view of the keys that start with `NAME:`. It has no state in the cluster: it contains
 * every key with that prefix, whichever client wrote it. Its methods work like those of the client,
 * with keys and tags relative to the prefix.
 *
 * `T` is the type that reads return. `Given` is the type that writes accept, which differs if a
 * schema transforms values.
 */
export class Namespace<T, Given = T> {
  /** The prefix of all keys in the namespace, `NAME:`. */
  readonly prefix: string;
  readonly #cashe: BytesClient;
  /** The full names of this namespace's ancestors, outermost first, followed by its own name. */
  readonly #lineage: readonly string[];
  readonly #codec: ValueCodec<T, Given>;
  readonly #ttlMs: number | null | undefined;
  readonly #schema: NamespaceOptions<T, Given>['schema'];
  readonly #onNotCached: (error: CasheError) => void;
  readonly #options: NamespaceOptions<T, Given>;
  readonly #loadOptions: LoaderOptions<Given>;
  readonly #onInvalidValue: (error: CasheError) => void;
  readonly #parts: ClientParts;
  readonly #cached: CachedKeys;

  /** @internal */
  constructor(
    cashe: BytesClient,
    name: string,
    given: NamespaceOptions<T, Given>,
    parts: ClientParts,
    parents: readonly string[] = [],
  ) {
    const { caching } = parts;
    const options = checkedOptions(given, optionTables.namespace);
    if (typeof name !== 'string' || name === '')
      throw invalid('a namespace needs a non-empty name');
    const fullName = [...parents.slice(-1), name].join(':');
    caching.namespaceNames.add(fullName, parents);
    this.#lineage = [...parents, fullName];
    this.prefix = `${fullName}:`;
    this.#cashe = cashe;
    const { schema } = options;
    const { decode: parse } = options.near ? caching.parsed : jsonCodec();
    const { codec = defaultCodec<T & Given>(parse) } = options;
    const isRich = codec.encode === encodeRichJson;
    // Only the default codec and `richJsonCodec` must preserve types. An application that passes
    // another codec accepts that codec's conversions.
    const keepsTypes = isRich || options.codec === undefined;
    if (schema !== undefined) this.#codec = checkedCodec(schema, codec, keepsTypes);
    else this.#codec = keepsTypes ? keepingTypes(codec, isRich) : codec;
    this.#ttlMs = options.ttlMs;
    this.#schema = schema;
    this.#onNotCached = options.onNotCached ?? warnOnce();
    this.#onInvalidValue = options.onInvalidValue ?? warnPerKey();
    this.#options = { ...options };
    this.#loadOptions = withDefaults({}, options);
    const near = options.near
      ? checkedOptions(options.near === true ? {} : options.near, optionTables.near)
      : undefined;
    this.#cached = caching.keysWith(this.prefix, near);
    this.#parts = parts;
  }

  /**
   * Returns a namespace within this one, whose keys this one also lists and clears. It inherits no
   * options.
   */
  namespace<U, GivenU = U>(
    name: string,
    options: NamespaceOptions<U, GivenU> = noOptions,
  ): Namespace<U, GivenU> {
    return new Namespace(this.#cashe, name, options, this.#parts, this.#lineage);
  }

  async set(key: string, value: Given, options: Decoded<SetOptions> = {}): Promise<SetResult<T>> {
    const full = this.#fullKey(key);
    const bytes = this.#encode(full, value);
    const result = await this.#cashe.set(full, bytes, this.#setOptions(options, tables.set));
    return this.#decodeSetResult(full, result);
  }

  /** Like `Cashe.register`. The namespace's `ttlMs` does not apply. */
  async register(key: string, value: Given, options?: LockOptions): Promise<Registration> {
    const full = this.#fullKey(key);
    return this.#cashe.register(full, this.#encode(full, value), options);
  }

  async get(key: string, options: ReadOptions = {}): Promise<T | undefined> {
    return (await this.getEntry(key, checkedOptions(options, tables.get)))?.value;
  }

  /** Returns the value with its revision, version and remaining TTL. */
  async getEntry(
    key: string,
    options: ReadOptions & TagsOption = {},
  ): Promise<Entry<T> | undefined> {
    const full = this.#fullKey(key);
    const read = asBytes(options, tables.getEntry);
    const entry =
      this.#readsNear(read) && !read.withTags
        ? (await this.#cached.get([full], read))[0]
        : await this.#cashe.getEntry(full, read);
    if (entry === undefined) return undefined;
    const decoded = { ...entry, value: this.#decodeCached(full, entry.value) };
    return entry.tags ? { ...decoded, tags: tagsWithin(this.prefix, entry.tags) } : decoded;
  }

  #readsNear({ consistency }: ReadOptions): boolean {
    return this.#cached.reader.isNear && consistency !== 'stale';
  }

  async has(key: string, options?: ReadOptions): Promise<boolean> {
    return this.#cashe.has(this.#fullKey(key), options);
  }

  /** Like `Cashe.delete`. With `returnPrevious` it also returns the deleted value. */
  delete(key: string, options: Decoded<DeleteOptions> & ReturnPrevious): Promise<DeleteResult<T>>;
  delete(key: string, options?: Decoded<DeleteOptions>): Promise<boolean>;
  async delete(
    key: string,
    options: Decoded<DeleteOptions> = {},
  ): Promise<boolean | DeleteResult<T>> {
    const full = this.#fullKey(key);
    options = checkedOptions(options, tables.delete);
    if (!returnsPrevious(options)) return this.#cashe.delete(full, options);
    return this.#decodeDeleteResult(
      full,
      await this.#cashe.delete(full, { ...options, as: 'bytes' }),
    );
  }

  async touch(key: string, options: TouchOptions): Promise<boolean> {
    return this.#cashe.touch(this.#fullKey(key), options);
  }

  /** Atomically returns the value and sets a new TTL. */
  async getAndTouch(key: string, options: TouchOptions): Promise<T | undefined> {
    const full = this.#fullKey(key);
    const bytes = await this.#cashe.getAndTouch(full, asBytes(options, tables.getAndTouch));
    return bytes && this.#decode(full, bytes);
  }

  async ttl(key: string, options?: ReadOptions): Promise<number | null | undefined> {
    return this.#cashe.ttl(this.#fullKey(key), options);
  }

  /**
   * Like `Cashe.increment`. The counter is stored as decimal text, so the JSON codec reads it as a
   * number. Use `textCodec` to read a 64-bit counter without losing precision.
   */
  increment(
    key: string,
    by: bigint,
    options?: IncrementOptions<bigint>,
  ): Promise<IncrementResult<bigint>>;
  increment(key: string, by?: number, options?: IncrementOptions): Promise<IncrementResult>;
  async increment(
    key: string,
    by?: number | bigint,
    options: IncrementOptions<number | bigint> = {},
  ): Promise<IncrementResult<number | bigint>> {
    const { ttlMs = this.#ttlMs, ...rest } = checkedOptions(options, optionTables.increment);
    return this.#cashe.increment(this.#fullKey(key), by, { ...rest, ttlMs });
  }

  /** Deletes all keys of the namespace, or only those that start with `prefix`. */
  async clear(options: Omit<ClearOptions, 'all'> = {}): Promise<number> {
    const { prefix = '', ...rest } = checkedOptions(options, optionTables.clear);
    if ('all' in rest && rest.all) {
      throw invalid('a namespace does not accept all: true; call clear() to delete its keys');
    }
    return this.#cashe.clear({ ...rest, prefix: this.#fullKey(prefix) });
  }

  /** Counts the keys of the namespace, or of a range within it. */
  async count(range: NamespaceRange = {}): Promise<number> {
    return this.#cashe.count(this.#prefixedRange(range, optionTables.count));
  }

  async setMany(
    entries: NamespaceEntries<Given>,
    options: Decoded<SetOptions> = {},
  ): Promise<SetResult<T>[]> {
    const shared = checkedOptions(options, tables.setMany);
    const encoded = entriesOf(entries).map((entry) => {
      const full = this.#fullKey(entry.key);
      const { keepTtl } = entry.ttlMs === undefined && !entry.keepTtl ? shared : entry;
      const isOwn = entry.tags !== undefined || keepTtl !== shared.keepTtl;
      const tags = isOwn
        ? this.#writtenTags({ keepTtl, tags: entry.tags ?? shared.tags })
        : undefined;
      return { ...entry, key: full, value: this.#encode(full, entry.value), tags };
    });
    const results = await this.#cashe.setMany(encoded, this.#setOptions(options, tables.setMany));
    return results.map((result, at) => this.#decodeSetResult(encoded[at]?.key ?? '', result));
  }

  async getMany(keys: Iterable<string>, options: ReadOptions = {}): Promise<(T | undefined)[]> {
    const full = Array.from(requireIterable(keys), (key) => this.#fullKey(key));
    const read = asBytes(options, tables.getMany);
    const values = this.#readsNear(read)
      ? (await this.#cached.get(full, read)).map((entry) => entry?.value)
      : await this.#cashe.getMany(full, read);
    return values.map((value, at) => value && this.#decodeCached(full[at] ?? '', value));
  }

  deleteMany(
    keys: Iterable<string | DeleteEntry>,
    options: Decoded<DeleteManyOptions> & ReturnPrevious,
  ): Promise<DeleteResult<T>[]>;
  deleteMany(
    keys: Iterable<string | DeleteEntry>,
    options?: Decoded<DeleteManyOptions>,
  ): Promise<boolean[]>;
  async deleteMany(
    keys: Iterable<string | DeleteEntry>,
    options: Decoded<DeleteManyOptions> = {},
  ): Promise<(boolean | DeleteResult<T>)[]> {
    const full = Array.from(requireIterable(keys), (item) => {
      if (typeof item !== 'object') return { key: this.#fullKey(item) };
      const entry = checkedDeleteEntry(item);
      return { ...entry, key: this.#fullKey(entry.key) };
    });
    options = checkedOptions(options, tables.deleteMany);
    if (!returnsPrevious(options)) return this.#cashe.deleteMany(full, options);
    const results = await this.#cashe.deleteMany(full, { ...options, as: 'bytes' });
    return results.map((result, at) => this.#decodeDeleteResult(full[at]?.key ?? '', result));
  }

  /**
   * Like `Cashe.getOrSet`. A cached value that cannot be decoded, for example because an older
   * version of the application wrote it, is deleted and loaded again. A loaded value that the codec
   * would change, such as NaN in JSON, is returned but not cached, and reported to `onNotCached`.
   */
  async getOrSet<R extends Given | undefined>(
    key: string,
    load: (key: string) => R | Promise<R>,
    options: GetOrSetOptions & LoadedTtl<Stated<Exclude<R, undefined>>> = noOptions,
  ): Promise<T | Extract<R, undefined>> {
    const full = this.#fullKey(key);
    if (typeof load !== 'function') throw invalid('getOrSet needs a loader function');
    const values = this.#cached.getOrSet<Given, T | undefined>([full], {
      options: this.#loaderOptions(options, tables.getOrSet),
      load,
      encode: this.#encodeLoaded,
      decode: this.#decodeLoaded,
    });
    // The value is undefined only if `load` returned undefined, in which case R includes it.
    return (Array.isArray(values) ? values : await values)[0] as T;
  }

  /** Like `Cashe.getOrSetMany`. Treats each value as `getOrSet` does, but takes no lock. */
  async getOrSetMany(
    keys: Iterable<string>,
    load: (keys: string[]) => LoadedMany<Given> | Promise<LoadedMany<Given>>,
    options: GetOrSetManyOptions & LoadedTtl<Given> = noOptions,
  ): Promise<(T | undefined)[]> {
    const full = Array.from(requireIterable(keys), (key) => this.#fullKey(key));
    if (typeof load !== 'function') throw invalid('getOrSetMany needs a loader function');
    return this.#cached.getOrSet(full, {
      options: { ...this.#loaderOptions(options, tables.getOrSetMany), lock: undefined },
      loadMany: load,
      encode: this.#encodeLoaded,
      decode: this.#decodeLoaded,
    });
  }

  /** Like `Cashe.stats`, for the calls on this object. */
  stats(): CacheStats {
    return { ...this.#cached.counts };
  }

  #loaderOptions(given: object, table: OptionTable): LoaderOptions<Given> {
    if (given === noOptions) return this.#loadOptions;
    return withDefaults(checkedOptions(given, table), this.#options);
  }

  /**
   * An application's codec may return views of its input. So the codec gets a copy if the bytes are
   * shared: held by the near cache, or stored by a load and passed to that load's other callers.
   */
  #decodeCached(key: string, bytes: Uint8Array, isShared = this.#cached.reader.isNear): T {
    const needsCopy = isShared && this.#options.codec !== undefined;
    return this.#decode(key, needsCopy ? new Uint8Array(bytes) : bytes);
  }

  readonly #decodeLoaded = (key: string, { bytes, unencoded }: Result): T | undefined => {
    if (unencoded === undefined) return bytes && this.#decodeCached(key, bytes, true);
    // Without a schema, the codec's input type `Given` is the same as its output type `T`.
    const { value } = unencoded;
    return this.#schema === undefined ? (value as T) : checked(this.#schema, value);
  };

  readonly #encodeLoaded = (key: string, value: Given): Uint8Array | undefined => {
    try {
      return copiedBytesOf(key, this.#encode(key, value));
    } catch (error) {
      if (!(error instanceof CasheError && error.cause instanceof LossError)) throw error;
      this.#onNotCached(error);
      return undefined;
    }
  };

  /** Like `Cashe.transaction`, with the keys and the value type of the namespace. */
  async transaction<const Request extends TransactionRequest<Given>>(
    request: Request,
    options: CallOptions = {},
  ): Promise<TransactionResult<Request, T>> {
    const full = transactionWithin(
      request,
      (key) => this.#fullKey(key),
      (key, value) => this.#encode(key, value as Given),
      (step) => this.#writtenTags(step),
    );
    const done = await this.#cashe.transaction(full, asBytes(options, tables.transaction));
    const steps = (done.succeeded ? full.then : full.else) ?? [];
    const results = done.results.map((response, at) => {
      const step = steps[at];
      const isValue = response instanceof Uint8Array && step !== undefined && 'get' in step;
      return isValue ? this.#decode(step.get, response) : response;
    });
    const decodedResult: unknown = { ...done, results };
    return decodedResult as TransactionResult<Request, T>;
  }

  /** Invalidates the keys that currently have the tag. Tags are scoped to the namespace. */
  async invalidateTag(tag: string, options?: CallOptions): Promise<void> {
    return this.#cashe.invalidateTag(this.#fullKey(tag), options);
  }

  /** Like `invalidateTag`, for any number of tags. */
  async invalidateTags(tags: Iterable<string>, options?: CallOptions): Promise<void> {
    const full = distinctTags(tags).map((tag) => this.#fullKey(tag));
    return this.#cashe.invalidateTags(full, options);
  }

  /** Iterates over the keys in order, without the namespace prefix. */
  keys(range: NamespaceRange = {}): AsyncIterableIterator<string> {
    return endable((ended) => this.#keys(range, ended));
  }

  /**
   * Iterates over `[key, value]` pairs in key order, without the prefix. Skips collections, and
   * values that do not decode, which it reports to `onInvalidValue`.
   */
  entries(range: NamespaceRange = {}): AsyncIterableIterator<readonly [string, T]> {
    return endable((ended) => this.#entries(range, ended));
  }

  async *#keys(range: NamespaceRange, ended: AbortController): AsyncGenerator<string> {
    const { prefix } = this;
    const scan = this.#cashe.scan({ ...this.#scanOptions(range), keysOnly: true });
    for await (const { key } of endingWith(ended, scan)) yield key.slice(prefix.length);
  }

  async *#entries(range: NamespaceRange, ended: AbortController): AsyncGenerator<[string, T]> {
    const { prefix } = this;
    const scan = this.#cashe.scan(this.#scanOptions(range));
    for await (const { key, type, value } of endingWith(ended, scan)) {
      if (type !== undefined) continue;
      let decoded: T;
      try {
        decoded = this.#decodeOrReport(key, value);
      } catch {
        continue;
      }
      yield [key.slice(prefix.length), decoded];
    }
  }

  /** Like `Cashe.watch`, limited to the namespace. Events have keys without the prefix. */
  watch(options: Omit<WatchOptions<'bytes'>, 'as'> = {}): Watching<T> {
    const { key, prefix, start, end, ...rest } = asBytes(options, tables.watch);
    const full = (text: string | undefined): string | undefined => {
      return text === undefined ? undefined : this.#fullKey(text);
    };
    const within = { key: full(key), prefix: full(key === undefined ? (prefix ?? '') : prefix) };
    const range = { start: full(start), end: full(end), ...within };
    const watch = this.#cashe.watch({ ...rest, ...range });
    return new NamespaceWatch(watch, (event) => this.#decodeEvent(event));
  }

  /**
   * Returns a read-only map of the namespace's values that follows their changes. It resolves once
   * the map is complete.
   */
  async live(options: LiveOptions = {}): Promise<LiveMap<T>> {
    const checked = checkedOptions(options, optionTables.live);
    const { prefix = '', signal, timeoutMs = this.#parts.timeoutMs } = checked;
    const decode = (key: string, bytes: Uint8Array): T =>
      this.#decodeOrReport(key, ownedBytes(bytes));
    const source = { base: this.prefix, timeoutMs, signal, decode };
    return this.#parts.watches().openMap(this.#fullKey(prefix), source);
  }

  #decodeEvent(event: WatchEvent<Uint8Array>): WatchEvent<T> {
    if (event.kind === 'gap') return event;
    const { previousValue: previous } = event;
    const key = event.key.slice(this.prefix.length);
    const decode = this.#decode.bind(this);
    const changed = { key, previousValue: previous && unlessInvalid(decode, event.key, previous) };
    if (event.kind !== 'set') return { ...event, ...changed };
    const { previousRevision, revision } = event;
    if (event.type !== undefined) {
      // A namespace cannot decode a collection, so it reports the key as deleted.
      return { kind: 'delete', revision, previousRevision, ...changed };
    }
    try {
      return { ...event, ...changed, value: this.#decodeOrReport(event.key, event.value) };
    } catch (error) {
      const invalidValue = { kind: 'invalid', error: error as CasheError } as const;
      return { ...invalidValue, revision, previousRevision, ...changed };
    }
  }

  /** Throws like `#decode`. An exception of the listener is uncaught, and ends no loop. */
  #decodeOrReport(key: string, bytes: Uint8Array): T {
    try {
      return this.#decode(key, bytes);
    } catch (error) {
      queueMicrotask(() => this.#onInvalidValue(error as CasheError));
      throw error;
    }
  }

  #scanOptions(range: NamespaceRange): AsBytes<ScanOptions<'bytes'>> {
    return { ...this.#prefixedRange(range, tables.scan), as: 'bytes' };
  }

  #prefixedRange(range: NamespaceRange, table: OptionTable): CountOptions {
    const { prefix = '', start, end, ...rest } = checkedOptions(range, table);
    return {
      ...rest,
      prefix: this.#fullKey(prefix),
      start: start === undefined ? undefined : this.#fullKey(start),
      end: end === undefined ? undefined : this.#fullKey(end),
    };
  }

  #fullKey(key: string): string {
    if (typeof key !== 'string') throw invalid('a key must be a string');
    return this.prefix + key;
  }

  #setOptions(given: Decoded<SetOptions>, table: OptionTable): AsBytes<SetOptions> {
    const options = checkedOptions(given, table);
    const hasOwnExpiry = options.ttlMs !== undefined || options.keepTtl === true;
    const { ttlMs = hasOwnExpiry ? undefined : this.#ttlMs } = options;
    return { ...options, ttlMs, tags: this.#writtenTags(options), as: 'bytes' };
  }

  /**
   * Prefixes a write's tags. With a grace period, also marks the value as fresh for its whole TTL,
   * unless `keepTtl` keeps the TTL of a loaded value.
   */
  #writtenTags({ keepTtl, tags }: Pick<SetOptions, 'keepTtl' | 'tags'>): SetOptions['tags'] {
    const full = tags && checkedTags(tags).map((tag) => this.#fullKey(tag));
    const { staleIfErrorMs, staleWhileRevalidateMs } = this.#options;
    if (!staleIfErrorMs && !staleWhileRevalidateMs) return full;
    return this.#parts.caching.ops.writtenTags(full ?? [], keepTtl === true);
  }

  #decodeSetResult(key: string, result: SetResult<Uint8Array>): SetResult<T> {
    const { previous, ...rest } = result;
    return previous === undefined
      ? rest
      : { ...rest, previous: this.#decodePrevious(key, previous) };
  }

  #decodeDeleteResult(
    key: string,
    { applied, previous }: DeleteResult<Uint8Array>,
  ): DeleteResult<T> {
    return { applied, previous: previous && this.#decodePrevious(key, previous) };
  }

  /** The write is already committed, so if decoding fails, the error carries the raw bytes. */
  #decodePrevious(key: string, { revision, value }: Previous<Uint8Array>): Previous<T> {
    try {
      return { revision, value: this.#codec.decode(value) };
    } catch {
      throw undecodablePreviousError(key, value, 'the codec of the namespace rejected it');
    }
  }

  #encode(key: string, value: Given): string | Uint8Array {
    try {
      return this.#codec.encode(value);
    } catch (cause) {
      throw invalidValueError(`the value for ${quoted(key)} cannot be written`, key, cause);
    }
  }

  #decode(key: string, bytes: Uint8Array): T {
    try {
      return this.#codec.decode(bytes);
    } catch (cause) {
      throw invalidValueError(`the value of ${quoted(key)} cannot be read`, key, cause);
    }
  }
}

/**
 * Validates the options and adds `as: 'bytes'`. Validation must come before the namespace adds its
 * defaults, or a misspelled option would go unnoticed.
 */
function asBytes<O extends object>(options: O, table: OptionTable): O & { readonly as: 'bytes' } {
  return { ...checkedOptions(options, table), as: 'bytes' };
}

/** A call's `ttlMs` overrides both kinds of default TTL. Grace periods apply only with a TTL. */
function withDefaults<V>(own: LoaderOptions<V>, defaults: LoaderOptions<V>): LoaderOptions<V> {
  const { ttlMs = defaults.ttlMs } = own;
  const ttlMsOf = own.ttlMsOf ?? (own.ttlMs === undefined ? defaults.ttlMsOf : undefined);
  const tagsOf = own.tagsOf ?? defaults.tagsOf;
  const tagsOfValue = own.tagsOfValue ?? defaults.tagsOfValue;
  const grace = hasTtl({ ttlMs, ttlMsOf }) ? defaults : own;
  return {
    ...own,
    ttlMs,
    ...(ttlMsOf && { ttlMsOf }),
    ...(tagsOf && { tagsOf }),
    ...(tagsOfValue && { tagsOfValue }),
    staleWhileRevalidateMs: own.staleWhileRevalidateMs ?? grace.staleWhileRevalidateMs,
    staleIfErrorMs: own.staleIfErrorMs ?? grace.staleIfErrorMs,
    lock: own.lock ?? defaults.lock,
    lockTtlMs: own.lockTtlMs ?? defaults.lockTtlMs,
    storeInBackground: own.storeInBackground ?? defaults.storeInBackground,
    shareInOutage: own.shareInOutage ?? defaults.shareInOutage,
    verify: own.verify ?? defaults.verify,
    onMismatch: own.onMismatch ?? defaults.onMismatch,
    failOpen: own.failOpen ?? defaults.failOpen,
    loadTimeoutMs: own.loadTimeoutMs ?? defaults.loadTimeoutMs,
    onRefreshError: own.onRefreshError ?? defaults.onRefreshError,
  };
}

function returnsPrevious<O extends { readonly returnPrevious?: boolean | undefined }>(
  options: O,
): options is O & ReturnPrevious {
  return options.returnPrevious === true;
}

function defaultCodec<T>(parse: (bytes: Uint8Array) => unknown): ValueCodec<T> {
  return { decode: (bytes) => parse(bytes) as T, encode: strictJson };
}

/**
 * Warns only about the first uncached value, because a loader usually returns the same type on
 * every call.
 */
function warnOnce(): (error: CasheError) => void {
  const warn = warnerOf('CASHE_NOT_CACHED');
  return ({ message }) => warn(`getOrSet returned a value without caching it: ${message}`);
}

const WARNED_KEYS_MAX = 100;

function warnPerKey(): (error: CasheError) => void {
  const warned = new Set<string | undefined>();
  return ({ key, message }) => {
    if (warned.has(key) || warned.size === WARNED_KEYS_MAX) return;
    warned.add(key);
    process.emitWarning(message, { code: 'CASHE_INVALID_VALUE' });
  };
}

function invalidValueError(what: string, key: string, cause: unknown): CasheError {
  const reason = messageOf(cause);
  const details = { outcome: 'notCommitted', key, cause } as const;
  return new CasheError('INVALID_VALUE', `${what}: ${reason}`, details);
}

function entriesOf<T>(entries: NamespaceEntries<T>): readonly NamespaceEntry<T>[] {
  requireEntries(entries);
  const items = isIterable(entries) ? [...entries] : Object.entries(entries);
  return items.map((item) => {
    return isPair(item) ? ofPair(item) : checkedSetEntry(item);
  });
}

function isIterable<T>(
  entries: NamespaceEntries<T>,
): entries is Exclude<NamespaceEntries<T>, Readonly<Record<string, T>>> {
  return Symbol.iterator in entries;
}

function isPair<T>(item: readonly [string, T] | NamespaceEntry<T>): item is readonly [string, T] {
  return Array.isArray(item);
}
