import { randomUUID } from 'node:crypto';
import { asLock, type LockFlagged, lockFlag, type Op, opFor } from '@cashe/codec/api';
import type { ClientStatus, Core, StatusEvent } from '@cashe/engine';
import {
  checkedOptions,
  invalid,
  LockWaitQueues,
  lockClaim,
  type OptionTable,
  type Time,
} from '@cashe/engine/api';
import type { Caching, createCaching } from '../caching/caching.js';
import { APP_VERSION } from '../caching/functions/app-version.js';
import type { Invalidations } from '../caching/invalidations.js';
import type {
  GetForLoadOptions,
  GetForLoadResult,
  SetLoadedOptions,
} from '../caching/load-tokens.js';
import type { Result } from '../caching/loading/source.js';
import type {
  ArgsOf,
  CachedFunction,
  CachedOptions,
  DataSource,
  DataSourceOptions,
  ResultOf,
} from '../caching/options/cached-options.js';
import type {
  CacheStats,
  GetOrSetManyOptions,
  GetOrSetOptions,
  Loaded,
  LoadedMany,
  LoadedTtl,
} from '../caching/options/caching-options.js';
import type { Conversion } from '../calls/callers.js';
import { type CallSettings, Calls, noOptions } from '../calls/calls.js';
import { paged } from '../calls/iterators.js';
import { type CallOptions, type ReadOptions, requireKey } from '../calls/options.js';
import { OwnWrites } from '../calls/own-writes.js';
import type { Rpcs } from '../calls/rpc/types.js';
import type { Stated } from '../calls/type-helpers.js';
import { copiedBytesOf, type ValueFormat, type ValueOf } from '../calls/values.js';
import type { createCommands } from '../commands/commands.js';
import type { Commands } from '../commands/typed/command-types.js';
import type { createServices } from '../grpc/client-services.js';
import type { Cluster, GrpcServices } from '../grpc/gen/services.js';
import { clearPages } from '../keys/bulk-removal.js';
import {
  addingTags,
  type Convert,
  conversions,
  converts,
  countPage,
  existence,
  getWithTags,
  incrementedAs,
  loadedConverts,
  timeLeft,
} from '../keys/conversions.js';
import { incrementOp } from '../keys/increment.js';
import {
  type ClearOptions,
  type CountOptions,
  type DeleteEntry,
  type DeleteManyOptions,
  type DeleteOptions,
  type DeleteResult,
  type Entry,
  type FormatOption,
  type GetOptions,
  type IncrementOptions,
  type IncrementResult,
  type ReturnPrevious,
  type ScannedEntry,
  type ScanOptions,
  type SetEntries,
  type SetOptions,
  type SetResult,
  type TagsOption,
  type TouchOptions,
  touchTtlMs,
} from '../keys/options.js';
import { type Page, rangeOf, withoutValues } from '../keys/scan.js';
import {
  checkedTags,
  deleteOps,
  distinctTags,
  requireIterable,
  setOp,
  setOps,
  withWriteOptions,
} from '../keys/set-entries.js';
import { prepared, type TransactionRequest, type TransactionResult } from '../keys/transaction.js';
import type { Locks } from '../locks/locks.js';
import {
  type ElectOptions,
  type Leadership,
  type Lock,
  type LockOptions,
  lockTtlOf,
  type Registration,
} from '../locks/options.js';
import type {
  ChannelNames,
  SubscribeOptions,
  SubscribeTarget,
  Subscription,
  Watching,
  WatchOptions,
} from '../streams/options.js';
import {
  LazySubscriptions,
  type LoadSubscriptions,
} from '../streams/subscribe/lazy-subscriptions.js';
import type { Watches } from '../streams/watch/watches.js';
import { Namespace } from './namespace.js';
import { type NamespaceOptions, optionTables } from './options.js';

/**
 * A client of a Cashe cluster, created by `connect`. Every promise settles by the call's deadline.
 * A failed call rejects with a CasheError, whose `outcome` says whether a write was committed, was
 * not committed, or may have been.
 *
 * The calls of one client on the same key take effect in call order, so a `get` sees the writes
 * that were called before it. Do not modify a Uint8Array passed as a value until the promise
 * settles.
 *
 * The `…Many` methods are not atomic. If any key fails, the call rejects once all keys have
 * settled, and `error.errors` holds the error of each failed key.
 */
export class Cashe<F extends ValueFormat = 'string'> {
  readonly #core: Core;
  readonly #values: F;
  readonly #calls: Calls;
  readonly #invalidations: Invalidations;
  readonly #waitQueues: LockWaitQueues;
  readonly #locks: Locks;
  readonly #createdCaching: Caching | undefined;
  readonly #timeoutMs: number;
  readonly #closeTimeoutMs: number;
  readonly #createdWatches: Watches | undefined;
  readonly #subscriptions: LazySubscriptions;
  readonly #createCommands: () => Commands<F>;
  #commands: Commands<F> | undefined;
  readonly #createServices: () => GrpcServices;
  #services: GrpcServices | undefined;
  readonly #rpcs: Rpcs | undefined;
  #isClosed = false;

  static {
    // A client that is passed in place of options would otherwise look like an empty object.
    Object.defineProperty(Cashe.prototype, Symbol.toStringTag, { value: 'Cashe' });
  }

  /** @internal */
  constructor(
    core: Core,
    settings: CallSettings & {
      readonly values: F;
      readonly closeTimeoutMs: number;
      readonly time: Time;
      readonly appVersion?: string | undefined;
      readonly nearMaxBytes?: number | undefined;
      readonly createWatches?: () => Watches;
      readonly Invalidations: typeof Invalidations;
      readonly Locks: typeof Locks;
      readonly createCaching?: typeof createCaching;
      readonly createCommands?: typeof createCommands;
      readonly loadSubscriptions?: LoadSubscriptions;
      readonly createServices?: typeof createServices;
      readonly rpcs?: Rpcs;
    },
  ) {
    this.#core = core;
    this.#values = settings.values;
    Object.defineProperty(this, APP_VERSION, { value: settings.appVersion });
    const ownWrites = new OwnWrites((scope, name) =>
      this.#createdCaching?.loads.written(scope, name),
    );
    // For loads in flight and near caches, a rebuild is like a clear of all keys.
    core.onRebuilt(() => {
      ownWrites.started(opFor.clear('', undefined));
      this.#createdCaching?.functions.rebuilt();
    });
    this.#calls = new Calls(core, { ...settings, ownWrites });
    this.#invalidations = new settings.Invalidations(core, this.#calls, settings.time, (prefix) =>
      this.count({ prefix }),
    );
    this.#waitQueues = new LockWaitQueues(settings.time, (key) => this.watch({ key, as: 'bytes' }));
    this.#locks = new settings.Locks({
      core,
      calls: this.#calls,
      untraced: new Calls(core, { ...settings, startSpan: undefined }),
      waitQueues: this.#waitQueues,
      watch: (keys) => this.watch({ ...keys, as: 'string' }),
      onAcquired: () => this.#createdCaching?.scopes.acquiredLock(),
    });
    const parts = {
      calls: this.#calls,
      ownWrites,
      unsent: this.#invalidations.unsent,
      keys: this,
      locks: this.#locks.client,
      waitQueues: this.#waitQueues,
      client: {
        [APP_VERSION]: settings.appVersion,
        failOpen: settings.failOpen,
        invalidateTags: (tags: string[]) => this.invalidateTags(tags),
        groupOf: (key: string) => core.groupOf(key),
      },
    };
    this.#createdCaching = settings.createCaching?.(parts, settings.nearMaxBytes);
    this.#timeoutMs = settings.timeoutMs;
    this.#closeTimeoutMs = settings.closeTimeoutMs;
    this.#createdWatches = settings.createWatches?.();
    this.#subscriptions = new LazySubscriptions(settings.loadSubscriptions);
    this.#createCommands = () => {
      if (settings.createCommands === undefined) throw invalid('this client cannot run commands');
      return settings.createCommands({ ...settings, core, ownWrites }, settings.values);
    };
    this.#rpcs = settings.rpcs;
    this.#createServices = () => {
      const { createServices, rpcs, startSpan } = settings;
      if (!createServices || !rpcs) throw invalid('this client has no gRPC services');
      return createServices({
        core,
        calls: this.#calls,
        ownWrites,
        rpcs,
        startSpan,
        commands: () => this.commands,
        watches: () => this.#watches,
        subscriptions: this.#subscriptions,
        timeoutMs: settings.timeoutMs,
        waitQueues: this.#waitQueues,
        onLockAcquired: () => this.#createdCaching?.scopes.acquiredLock(),
      });
    };
  }

  /**
   * The services of `cashe.v1`, generated from the protos, with a method for each RPC. Their calls
   * share this client's connections, batches and order.
   */
  get grpc(): GrpcServices {
    this.#services ??= this.#createServices();
    return this.#services;
  }

  /** Cluster administration: the same object as `grpc.cluster`. */
  get admin(): Cluster {
    return this.grpc.cluster;
  }

  get #watches(): Watches {
    if (this.#createdWatches === undefined) throw invalid('this client does not support watches');
    return this.#createdWatches;
  }

  get #caching(): Caching {
    if (this.#createdCaching === undefined) throw invalid('this client cannot load values');
    return this.#createdCaching;
  }

  /**
   * The Redis commands: hashes, lists, sets, sorted sets, streams, transactions and Lua scripts.
   * The client's other methods, such as `get` and `set`, use the keys of Redis database 0.
   */
  get commands(): Commands<F> {
    this.#commands ??= this.#createCommands();
    return this.#commands;
  }

  /**
   * Writes a key. An existing TTL is discarded unless `keepTtl` is set. If a condition such as
   * `ifAbsent` does not hold, the call resolves with `applied: false` instead of rejecting.
   *
   * The value is a string or bytes. To store objects, use a {@link namespace}, which encodes them:
   * `cashe.namespace('users').set(id, user)`.
   */
  set<A extends ValueFormat = F>(
    key: string,
    value: string | Uint8Array,
    options: SetOptions<A> = noOptions,
  ): Promise<SetResult<ValueOf<A>>> {
    const makeOp = (checked: SetOptions): Op => {
      const op = withWriteOptions(setOp({ key, value }, checked), checked);
      return (options as LockFlagged)[lockFlag] ? asLock(op) : op;
    };
    const conversion = this.#conversions(options).set as Conversion<SetResult<ValueOf<A>>>;
    return this.#calls.single(optionTables.set, key, makeOp, conversion, options);
  }

  /** Returns the value of a key, or undefined if the key does not exist. */
  get<A extends ValueFormat = F>(
    key: string,
    options: GetOptions<A> = noOptions,
  ): Promise<ValueOf<A> | undefined> {
    const conversion = this.#conversions(options).value as Conversion<Value<A>>;
    return this.#calls.single(optionTables.get, key, () => opFor.get(key), conversion, options);
  }

  /**
   * Returns the value with its revision, version and remaining TTL, or undefined if the key does
   * not exist.
   */
  getEntry<A extends ValueFormat = F>(
    key: string,
    options: GetOptions<A> & TagsOption = noOptions,
  ): Promise<Entry<ValueOf<A>> | undefined> {
    const conversion = this.#conversions(options).entry as Conversion<Found<A>>;
    return this.#calls.single(
      optionTables.getEntry,
      key,
      (checked) => (checked.withTags ? getWithTags(key, checked) : opFor.get(key)),
      options?.withTags ? addingTags(conversion) : conversion,
      options,
    );
  }

  /**
   * Returns a function that caches the results of `run` by its arguments. `name` identifies the
   * function in all processes. A result is removed by `invalidate`, by invalidating a tag that
   * `run` passed to `dependOn`, or when the result of a cached function that `run` called is
   * removed.
   */
  cached<Run extends CallableFunction>(
    name: string,
    run: Run,
    options: CachedOptions<ArgsOf<Run>, ResultOf<Run>> = noOptions,
  ): CachedFunction<ArgsOf<Run>, ResultOf<Run>> {
    const load = run as Run & ((...args: ArgsOf<Run>) => PromiseLike<ResultOf<Run>>);
    return this.#caching.define(this.#caching, name, load, options);
  }

  /**
   * Makes the result of the running cached function or loader depend on tags, so that
   * `invalidateTag` removes it. It may be called before or after the query.
   */
  dependOn(...tags: readonly (string | readonly string[])[]): void {
    this.#caching.functions.dependOn(tags.flat());
  }

  /**
   * Makes the result or error of the running cached function or loader private: it is not stored,
   * and no other call gets it. The same holds for the cached functions that called this one.
   * `explain` shows the reason.
   */
  doNotCache(reason = 'it called doNotCache'): void {
    if (typeof reason !== 'string') throw invalid('the reason of doNotCache must be a string');
    this.#caching.functions.doNotCache(reason);
  }

  /** Lets an integration, such as `@cashe/postgres`, report what cached functions read. */
  addSource(options: DataSourceOptions): DataSource {
    return this.#caching.functions.addSource(options);
  }

  /**
   * Read-through caching: returns the cached value, or on a miss calls `load`, stores the result
   * and returns it.
   *
   * Concurrent calls of this client for the same key share one load, which continues even if they
   * time out or abort. If `load` throws, those calls reject and nothing is cached. If any client
   * writes or invalidates the key during a load, the result is not stored and later calls load
   * again.
   */
  async getOrSet<R extends Loaded, A extends ValueFormat = F>(
    key: string,
    load: (key: string) => R | Promise<R>,
    options: GetOrSetOptions &
      LoadedTtl<Stated<NonNullable<R>>> &
      Pick<GetOptions<A>, 'as'> = noOptions,
  ): Promise<ValueOf<A> | Extract<R, undefined>> {
    options = checkedOptions(options, optionTables.getOrSet);
    requireKey(key);
    if (typeof load !== 'function') throw invalid('getOrSet needs a loader function');
    const loader = { options, load, ...plainValues };
    const [value] = await this.#caching.keys.getOrSet<NonNullable<Loaded>, Bytes>([key], loader);
    const convert = loadedConverts[options.as ?? this.#values];
    // The value is undefined only if `load` returned undefined, in which case R includes it.
    return (value && convert(key, value)) as ValueOf<A> | Extract<R, undefined>;
  }

  /**
   * Like `getOrSet`, with one call of `load` for all the missing keys. `load` returns their values
   * by key, and leaves out keys that do not exist. The results are in the order of the keys.
   */
  async getOrSetMany<R extends NonNullable<Loaded>, A extends ValueFormat = F>(
    keys: Iterable<string>,
    load: (keys: string[]) => LoadedMany<R> | Promise<LoadedMany<R>>,
    options: GetOrSetManyOptions & LoadedTtl<R> & Pick<GetOptions<A>, 'as'> = noOptions,
  ): Promise<(ValueOf<A> | undefined)[]> {
    options = checkedOptions(options, optionTables.getOrSetMany);
    const all = [...requireIterable(keys)];
    for (const key of all) requireKey(key);
    if (typeof load !== 'function') throw invalid('getOrSetMany needs a loader function');
    const loader = { options, loadMany: load, ...plainValues };
    const convert = loadedConverts[options.as ?? this.#values] as Convert<ValueOf<A>>;
    const values = await this.#caching.keys.getOrSet<R, Bytes>(all, loader);
    return values.map((value, at) => value && convert(all[at]!, value));
  }

  /**
   * Calls `run`, usually the handler of a request, and returns its result. All near-cache hits in
   * `run`, including its async work, share one round trip. They see this client's own writes, and
   * all writes that were acknowledged before the scope began or more than a second ago.
   */
  scope<T>(run: () => T): T {
    if (typeof run !== 'function') throw invalid('scope needs a function to run');
    return this.#caching.scopes.run(run);
  }

  /** Returns the counts of hits, misses and loads since `connect`, those of namespaces included. */
  stats(): CacheStats {
    return { ...this.#caching.counts };
  }

  /**
   * Returns a typed view of the keys that start with `NAME:`. Values are encoded as JSON by
   * default, which rejects a Date: if `T` has one, pass `codec: richJsonCodec()`. Throws if the
   * namespace overlaps another of this client, as `users` and `users:sessions` do.
   */
  namespace<T, Given = T>(
    name: string,
    options: NamespaceOptions<T, Given> = noOptions,
  ): Namespace<T, Given> {
    const timeoutMs = this.#timeoutMs;
    const parts = { caching: this.#caching, timeoutMs, watches: () => this.#watches };
    return new Namespace(this, name, options, parts);
  }

  /**
   * Like `getEntry`, but a miss returns a load token for `setLoaded`. Call it before you query the
   * source. It is meant for adapters that cannot use `getOrSet`.
   */
  getForLoad<A extends ValueFormat = F>(
    key: string,
    options: GetForLoadOptions<A> = noOptions,
  ): Promise<GetForLoadResult<ValueOf<A>>> {
    return this.#caching.loadTokens.get(key, options, this.#values);
  }

  /**
   * Stores a loaded value, unless its key has been written or one of its tags invalidated since
   * `getForLoad` returned the token. Returns whether it did. Without a token, it stores nothing.
   */
  setLoaded(
    key: string,
    value: string | Uint8Array,
    loadToken: string | undefined,
    options: SetLoadedOptions = noOptions,
  ): Promise<boolean> {
    return this.#caching.loadTokens.set(key, value, loadToken, options);
  }

  /** Returns whether the key exists. Unlike `get`, it does not mark the key as recently used. */
  has(key: string, options: ReadOptions = noOptions): Promise<boolean> {
    return this.#calls.single(optionTables.has, key, () => opFor.has(key), existence, options);
  }

  /**
   * Deletes a key and returns whether it was deleted. With `returnPrevious` it also returns the
   * deleted value atomically, so only one of several concurrent callers receives it.
   */
  delete<A extends ValueFormat = F>(
    key: string,
    options: DeleteOptions<A> & ReturnPrevious,
  ): Promise<DeleteResult<ValueOf<A>>>;
  delete(key: string, options?: DeleteOptions): Promise<boolean>;
  delete(
    key: string,
    options: DeleteOptions = noOptions,
  ): Promise<boolean | DeleteResult<string | Uint8Array>> {
    const makeOp = (checked: DeleteOptions): Op => withWriteOptions(opFor.delete(key), checked);
    const conversion = options?.returnPrevious ? this.#conversions(options).removed : existence;
    return this.#calls.single<boolean | DeleteResult<string | Uint8Array>, DeleteOptions>(
      optionTables.delete,
      key,
      makeOp,
      conversion,
      options,
    );
  }

  /**
   * Atomically adds `by` to a counter, which is stored as decimal text. With `max` and `ttlMs` it
   * is a fixed-window rate limiter: the counter stops at `max` until the key expires. Pass a bigint
   * (`1n`) for a 64-bit counter; the options and the result then use bigints too.
   */
  increment(
    key: string,
    by: bigint,
    options?: IncrementOptions<bigint>,
  ): Promise<IncrementResult<bigint>>;
  increment(key: string, by?: number, options?: IncrementOptions): Promise<IncrementResult>;
  increment(
    key: string,
    by: number | bigint = 1,
    options: IncrementOptions<number | bigint> = noOptions,
  ): Promise<IncrementResult<number | bigint>> {
    const makeOp = (checked: typeof options): Op => incrementOp(key, by, checked);
    return this.#calls.single(optionTables.increment, key, makeOp, incrementedAs(by), options);
  }

  /**
   * Sets a new TTL without changing the value; `ttlMs: null` removes the expiry. Returns whether
   * the key exists.
   */
  touch(key: string, options: TouchOptions): Promise<boolean> {
    const makeOp = (checked: TouchOptions): Op => opFor.touch(key, touchTtlMs('touch', checked));
    return this.#calls.single(optionTables.touch, key, makeOp, existence, options);
  }

  /**
   * Atomically returns the value and sets a new TTL, for sliding expiration. `ttlMs: null` removes
   * the expiry.
   */
  getAndTouch<A extends ValueFormat = F>(
    key: string,
    options: TouchOptions & FormatOption<A>,
  ): Promise<ValueOf<A> | undefined> {
    const conversion = this.#conversions(options).found as Conversion<Value<A>>;
    const makeOp = (checked: TouchOptions): Op =>
      opFor.getAndTouch(key, touchTtlMs('getAndTouch', checked));
    return this.#calls.single(optionTables.getAndTouch, key, makeOp, conversion, options);
  }

  /**
   * Returns the remaining TTL in ms, null if the key does not expire, or undefined if it does not
   * exist.
   */
  ttl(key: string, options: ReadOptions = noOptions): Promise<number | null | undefined> {
    return this.#calls.single(optionTables.ttl, key, () => opFor.ttl(key), timeLeft, options);
  }

  /**
   * Deletes all keys with a prefix, or every key with `all: true`, and returns how many were
   * deleted. Keys are deleted in batches, and keys written after the call started are kept.
   * `timeoutMs` applies to each batch. An abort takes effect after the current batch; call `clear`
   * again to delete the rest. This client's later calls under the prefix wait for the whole clear.
   */
  async clear(options: ClearOptions): Promise<number> {
    const { all = false, prefix = '' } = checkedOptions(options, optionTables.clear);
    if (all === (prefix !== '')) throw invalid('clear takes a prefix, or all: true for every key');
    return clearPages(this.#core, this.#calls, prefix, options);
  }

  /**
   * Counts the keys in a range. It reads page by page like `scan`, so keys that are created or
   * deleted during the call may or may not be counted.
   */
  async count(options: CountOptions = noOptions): Promise<number> {
    options = checkedOptions(options, optionTables.count);
    const prefix = options.prefix ?? '';
    let [total, start]: [number, string | undefined] = [0, undefined];
    do {
      const makeOp = (): Op => opFor.count(prefix, rangeOf(options, start));
      const page = await this.#calls.single(optionTables.count, prefix, makeOp, countPage, options);
      total += page.count;
      start = page.cursor;
    } while (start !== undefined);
    return total;
  }

  /**
   * Iterates over entries in key order, fetching pages on demand. `timeoutMs` applies to each page.
   * A key that exists throughout the scan is returned exactly once; a key that is created or
   * deleted during the scan may or may not be returned.
   */
  scan<A extends ValueFormat = F>(
    options: ScanOptions<A> = noOptions,
  ): AsyncIterableIterator<ScannedEntry<ValueOf<A>>> {
    const page = this.#conversions(options).page as Conversion<Page<ValueOf<A>>>;
    return paged(
      () => checkedOptions(options, optionTables.scan).signal,
      (start, signal) => {
        const checked = { ...checkedOptions(options, optionTables.scan), signal };
        const prefix = checked.prefix ?? '';
        const makeOp = (): Op =>
          opFor.scan(prefix, { ...rangeOf(checked, start), collections: true });
        const read = this.#calls.single(optionTables.scan, prefix, makeOp, page, checked);
        return checked.keysOnly ? read.then(withoutValues) : read;
      },
    );
  }

  /**
   * Streams changes from now on, in order per key. The watch ends when the loop over it exits, its
   * signal is aborted or the client is closed. If a node or connection fails, the watch resumes on
   * another node.
   */
  watch<A extends ValueFormat = F>(options: WatchOptions<A> = noOptions): Watching<ValueOf<A>> {
    const checked = checkedOptions(options, optionTables.watch);
    const convert = converts[checked.as ?? this.#values];
    return this.#watches.open(checked, convert as Convert<ValueOf<A>>);
  }

  /** Sends a message to a channel's subscribers. Returns the reply of `commands.publish`. */
  async publish(
    channel: string | Uint8Array,
    message: string | Uint8Array,
    options: CallOptions = noOptions,
  ): Promise<number> {
    const checked = checkedOptions(options, optionTables.publish);
    return this.commands.with(checked).publish(channel, message);
  }

  /**
   * Streams the messages that are published to channels, for example with `publish`. The
   * subscription ends when the loop over it exits, its signal is aborted, or it or the client is
   * closed. If a node or connection fails, it moves to another node and reports a gap.
   */
  subscribe<A extends ValueFormat = F>(
    channels: ChannelNames,
    options?: Omit<SubscribeOptions<A>, 'channels'>,
  ): Subscription<ValueOf<A>>;
  subscribe<A extends ValueFormat = F>(
    options: SubscribeOptions<A> & SubscribeTarget,
  ): Subscription<ValueOf<A>>;
  subscribe(
    first: ChannelNames | SubscribeOptions<ValueFormat> = noOptions,
    second: SubscribeOptions<ValueFormat> = noOptions,
  ): Subscription<ValueOf<ValueFormat>> {
    return this.#subscriptions.open(first, second, this.#values);
  }

  /** Writes several keys, not atomically. Returns the results in the order of the entries. */
  setMany<A extends ValueFormat = F>(
    entries: SetEntries,
    options: SetOptions<A> = noOptions,
  ): Promise<SetResult<ValueOf<A>>[]> {
    const makeOps = (checked: SetOptions): Op[] => setOps(entries, checked);
    const conversion = this.#conversions(options).set as Conversion<SetResult<ValueOf<A>>>;
    return this.#calls.many(optionTables.setMany, makeOps, conversion, options);
  }

  /** Returns the values in the order of the keys, with undefined for each missing key. */
  getMany<A extends ValueFormat = F>(
    keys: Iterable<string>,
    options: GetOptions<A> = noOptions,
  ): Promise<(ValueOf<A> | undefined)[]> {
    const conversion = this.#conversions(options).value;
    const ops = (): Op[] => Array.from(requireIterable(keys), (key) => opFor.get(key));
    return this.#calls.many(optionTables.getMany, ops, conversion as Conversion<Value<A>>, options);
  }

  /**
   * Deletes several keys, not atomically. Each item is a key or `{ key, ifRevision }`. Returns the
   * result of `delete` for each item, in order.
   */
  deleteMany<A extends ValueFormat = F>(
    keys: Iterable<string | DeleteEntry>,
    options: DeleteManyOptions<A> & ReturnPrevious,
  ): Promise<DeleteResult<ValueOf<A>>[]>;
  deleteMany(keys: Iterable<string | DeleteEntry>, options?: DeleteManyOptions): Promise<boolean[]>;
  deleteMany(
    keys: Iterable<string | DeleteEntry>,
    options: DeleteManyOptions = noOptions,
  ): Promise<(boolean | DeleteResult<string | Uint8Array>)[]> {
    const conversion = options?.returnPrevious ? this.#conversions(options).removed : existence;
    return this.#calls.many<boolean | DeleteResult<string | Uint8Array>, DeleteManyOptions>(
      optionTables.deleteMany,
      (checked) => deleteOps(keys, checked),
      conversion,
      options,
    );
  }

  /**
   * Atomically runs the ops of `then` if all conditions of `if` hold, and the ops of `else`
   * otherwise. If an op is rejected, nothing takes effect, and the error names the op and the
   * reason.
   */
  async transaction<const Request extends TransactionRequest, A extends ValueFormat = F>(
    request: Request,
    options: CallOptions & FormatOption<A> = noOptions,
  ): Promise<TransactionResult<Request, ValueOf<A>>> {
    const convert = converts[options?.as ?? this.#values];
    const { conversion, key, op } = prepared<Request, ValueOf<A>>(request, convert);
    return this.#calls.single(optionTables.transaction, key, () => op, conversion, options);
  }

  /**
   * Invalidates all keys that currently have the tag. It costs one write, regardless of the number
   * of keys. In an outage it rejects, and the client retries it in the background.
   */
  async invalidateTag(tag: string, options: CallOptions = noOptions): Promise<void> {
    await this.#invalidations.invalidate(optionTables.invalidateTag, checkedTags([tag]), options);
  }

  /**
   * Like `invalidateTag`, for any number of tags. Each batch of 1,000 costs one commit per shard,
   * and has its own timeout.
   */
  async invalidateTags(tags: Iterable<string>, options: CallOptions = noOptions): Promise<void> {
    await this.#invalidations.invalidate(optionTables.invalidateTags, distinctTags(tags), options);
  }

  /**
   * Acquires a distributed lock, waiting while another owner holds it. If it is still held at the
   * deadline, the error has the code DEADLINE_EXCEEDED and, unlike in an outage, the `reason`
   * LOCK_HELD. The lock is renewed until it is released, and `lock.token` is its fencing token.
   *
   * Locks share the key space with values, so use a key that holds no value.
   */
  async lock(key: string, options: LockOptions = noOptions): Promise<Lock> {
    return this.#locks.acquire(...this.#contending(key, options, optionTables.lock));
  }

  /** Like `lock`, but resolves to undefined at once if the lock is held. An outage rejects. */
  async tryLock(key: string, options: LockOptions = noOptions): Promise<Lock | undefined> {
    return this.#locks.tryToAcquire(...this.#contending(key, options, optionTables.tryLock));
  }

  #contending(key: string, given: LockOptions, table: OptionTable): Parameters<Locks['acquire']> {
    const options = checkedOptions(given, table);
    requireKey(key);
    const { deadlineMs } = this.#calls.policy(options, key, table);
    const claim = lockClaim(key, lockTtlOf(options), randomUUID());
    return [claim, { deadlineMs, signal: options.signal }];
  }

  /**
   * Writes a key that lives as long as this process. The client renews it, puts it back after an
   * outage, and removes it at `close`. If the process dies, the key expires after `ttlMs`. It is
   * never evicted or cleared, and watches see no renewals.
   *
   * While the key exists, the call waits and then fails like `lock`. The default timeout includes
   * one TTL, so that a restarted process outwaits its predecessor's key.
   */
  async register(
    key: string,
    value: string | Uint8Array,
    options: LockOptions = noOptions,
  ): Promise<Registration> {
    options = checkedOptions(options, optionTables.register);
    requireKey(key);
    const { signal, timeoutMs } = options;
    const ttlMs = lockTtlOf(options);
    const { deadlineMs } = this.#calls.policy(options, key, optionTables.register);
    const limits = { deadlineMs: deadlineMs + (timeoutMs === undefined ? ttlMs : 0), signal };
    return this.#locks.registrations.register(
      key,
      Buffer.from(setOp({ key, value }, {}).value),
      ttlMs,
      limits,
    );
  }

  /**
   * Acquires the lock, calls `run`, and releases the lock. `run` must stop when `lock.signal` is
   * aborted, which means that the lock was lost. The call then rejects with ABORTED, even if `run`
   * returns.
   */
  async withLock<T>(
    key: string,
    run: (lock: Lock) => T | Promise<T>,
    options: LockOptions = noOptions,
  ): Promise<T> {
    if (typeof run !== 'function') throw invalid('withLock needs a function to run');
    return this.#locks.runHolding(await this.lock(key, options), run);
  }

  /**
   * Leader election: among all processes that call `elect` with the same name, one at a time runs
   * `lead`. The signal passed to `lead` is aborted before another process can become leader, and a
   * process that loses leadership campaigns again.
   *
   * Settles with the result or error of `lead` if it finishes while still leader. Resolves to
   * undefined if `options.signal` or `close` cancels the campaign first.
   */
  async elect<T>(
    name: string,
    lead: (leadership: Leadership) => T | Promise<T>,
    options: ElectOptions = noOptions,
  ): Promise<T | undefined> {
    options = checkedOptions(options, optionTables.elect);
    requireKey(name);
    if (typeof lead !== 'function') throw invalid('elect needs a function to run as the leader');
    return this.#locks.elections.elect(name, lead, options, lockTtlOf(options));
  }

  /** Returns the `candidate` name of the current leader, or undefined if there is no leader. */
  async elected(name: string, options: CallOptions = noOptions): Promise<string | undefined> {
    options = checkedOptions(options, optionTables.elected);
    return this.#locks.elections.elected(name, options);
  }

  /**
   * Yields the current leader's `candidate` name (undefined if there is none), and again after each
   * change. Ends when `signal` is aborted or the client is closed.
   */
  followElected(
    name: string,
    options: Pick<CallOptions, 'signal'> = noOptions,
  ): AsyncIterableIterator<string | undefined> {
    return this.#locks.elections.follow(
      name,
      checkedOptions(options, optionTables.followElected).signal,
    );
  }

  /** Returns the client's current view of the cluster, without contacting a node. */
  status(): ClientStatus {
    return this.#core.status();
  }

  /** Subscribes to connection and leader changes. Returns a function that unsubscribes. */
  onStatus(listener: (event: StatusEvent) => void): () => void {
    if (typeof listener !== 'function') throw invalid('onStatus needs a listener function');
    return this.#core.onStatus(listener);
  }

  /**
   * Closes the client: ends its watches and subscriptions, and rejects new calls. Calls in flight
   * and the closing of sessions get `closeTimeoutMs` to finish; the remaining calls then fail with
   * CLOSED. It first finishes its background stores, and then ends its elections and
   * registrations, each within `closeTimeoutMs`. Resolves when all connections are closed. Calling
   * it again is harmless.
   */
  async close(): Promise<void> {
    const stored = this.#createdCaching?.finish(this.#closeTimeoutMs);
    if (stored !== undefined) await stored;
    if (!this.#isClosed) this.#invalidations.close();
    this.#isClosed = true;
    this.#createdWatches?.end();
    this.#createdCaching?.close();
    this.#subscriptions.end();
    const ends = [this.#locks.elections, this.#locks.registrations].map((one) =>
      one.end(this.#closeTimeoutMs),
    );
    if (ends.some((end) => end !== undefined)) await Promise.all(ends);
    await Promise.all([new Promise<void>((done) => this.#core.close(done)), this.#rpcs?.close()]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /**
   * Returns the result conversions for the `as` option. It never throws: invalid options are
   * reported later, by rejecting the call's promise.
   */
  #conversions(options: FormatOption<ValueFormat>): (typeof conversions)[ValueFormat] {
    return conversions[options?.as ?? this.#values] ?? conversions.string;
  }
}

type Bytes = Uint8Array | undefined;
const plainValues = {
  encode: copiedBytesOf,
  decode: (_key: string, { bytes }: Result): Bytes => bytes,
};

type Value<A extends ValueFormat> = ValueOf<A> | undefined;
type Found<A extends ValueFormat> = Entry<ValueOf<A>> | undefined;
