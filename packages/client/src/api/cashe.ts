import { asLock, type LockFlagged, lockFlag, type Op, opFor } from '@cashe/codec';
import { type Admin, createAdmin } from '../admin/gen/admin.js';
import type { AdminInvoker } from '../admin/types.js';
import type { ClientStatus, Core, StatusEvent } from '../core/index.js';
import {
  checkedOptions,
  invalid,
  optionTables,
  requireKey,
  touchedMs,
} from '../options/known-options.js';
import type {
  CallOptions,
  ClearOptions,
  CountOptions,
  DeleteEntry,
  DeleteManyOptions,
  DeleteOptions,
  DeleteResult,
  ElectOptions,
  Entry,
  Formatted,
  GetOptions,
  GetOrSetOptions,
  IncrementOptions,
  IncrementResult,
  Leadership,
  Loaded,
  Lock,
  LockOptions,
  NamespaceOptions,
  ReadOptions,
  ReturnPrevious,
  ScannedEntry,
  ScanOptions,
  SetEntries,
  SetOptions,
  SetResult,
  TouchOptions,
  Watching,
  WatchOptions,
} from '../options/options.js';
import type { Time } from '../platform/time.js';
import { Elections } from '../recipes/election.js';
import { acquire, type LockVerbs } from '../recipes/lock.js';
import { LockMonitor } from '../recipes/lock-monitor.js';
import { LockWaitQueues } from '../recipes/lock-wait-queue.js';
import { OwnWrites } from '../recipes/own-writes.js';
import { ReadThrough } from '../recipes/read-through.js';
import { Watches, type WatchPorts } from '../watch/watch.js';
import type { Conversion } from './callers.js';
import { type CallSettings, Calls, lockTtlOf, noOptions } from './calls.js';
import {
  type Convert,
  clearPage,
  conversions,
  converts,
  countPage,
  existence,
  incrementedAs,
  revisionIfFound,
  timeLeft,
} from './conversions.js';
import { incrementOp } from './increment.js';
import { Namespace } from './namespace.js';
import { entriesOf, type Page, rangeOf } from './scan.js';
import { checkedTags, deleteOps, listed, setOp, setOps, withTerms } from './set-entries.js';
import { prepared, type TransactionRequest, type TransactionResult } from './transaction.js';
import type { ValueFormat, ValueOf } from './values.js';

/**
 * A connection to a Cashe cluster. Every promise settles by the call's deadline; what fails rejects
 * with a CasheError, whose `outcome` says what is known of a write. Made by `connect`.
 *
 * Calls of one client take effect, per key, in the order in which they were made, and a `get` sees
 * the writes called before it. Bytes given as a value must not be changed before the promise
 * settles. The `…Many` calls are not atomic; where a key fails the whole call rejects after all
 * keys are settled, and `error.errors` has the reason for each failed key.
 */
export class Cashe<F extends ValueFormat = 'string'> {
  /** Cluster administration: every method of the Cluster service. Loaded by the first call. */
  readonly admin: Admin;
  readonly #core: Core;
  readonly #values: F;
  readonly #calls: Calls;
  readonly #ownWrites: OwnWrites;
  readonly #lines: LockWaitQueues;
  readonly #lockVerbs: LockVerbs;
  readonly #readThrough: ReadThrough;
  readonly #elections: Elections;
  readonly #closeTimeoutMs: number;
  readonly #watches: Watches;
  #adminInvoker: Promise<AdminInvoker> | undefined;
  #isClosed = false;

  /** @internal */
  constructor(
    core: Core,
    settings: CallSettings & {
      readonly values: F;
      readonly closeTimeoutMs: number;
      readonly time: Time;
      readonly watches?: Omit<WatchPorts, 'core'> | undefined;
      readonly loadAdmin?: () => Promise<AdminInvoker>;
    },
  ) {
    this.#core = core;
    this.#values = settings.values;
    const ownWrites = new OwnWrites((scope, name) => this.#readThrough.written(scope, name));
    this.#ownWrites = ownWrites;
    this.#calls = new Calls(core, { ...settings, ownWrites });
    this.#lines = new LockWaitQueues(settings.time, (key) => this.watch({ key, as: 'bytes' }));
    // The monitor's reads are not the application's calls, so they make no spans.
    const untraced = new Calls(core, { ...settings, startSpan: undefined });
    this.#lockVerbs = {
      set: (key, value, options) => this.set(key, value, options),
      getEntry: (key, options) => this.getEntry(key, options),
      delete: (key, options) => this.delete(key, options),
      monitor: new LockMonitor(settings.time, (key, timeoutMs) => {
        const options = { timeoutMs, failOpen: false };
        return untraced.single(
          optionTables.ttl,
          key,
          () => opFor.ttl(key),
          revisionIfFound,
          options,
        );
      }),
    };
    this.#readThrough = new ReadThrough(this, this.#lines);
    const watch = (keys: WatchOptions<'string'>) => this.watch({ ...keys, as: 'string' });
    this.#elections = new Elections(this.#lockVerbs, this.#lines, watch);
    this.#closeTimeoutMs = settings.closeTimeoutMs;
    this.#watches = new Watches(core, settings.watches && { ...settings.watches, ownWrites });
    this.admin = createAdmin(async () => {
      if (settings.loadAdmin === undefined) throw invalid('admin calls need a real cluster');
      this.#adminInvoker ??= settings.loadAdmin();
      const invoker = await this.#adminInvoker;
      if (this.#isClosed) invoker.close();
      return invoker;
    });
  }

  /**
   * Writes a key. Without `ttlMs` or `keepTtl` an existing time to live is removed. A condition
   * that does not hold is an answer, `applied: false`, and no error.
   */
  set<A extends ValueFormat = F>(
    key: string,
    value: string | Uint8Array,
    options: SetOptions<A> = noOptions,
  ): Promise<SetResult<ValueOf<A>>> {
    const makeOp = (checked: SetOptions): Op => {
      const op = withTerms(setOp({ key, value }, checked), checked);
      return (options as LockFlagged)[lockFlag] ? asLock(op) : op;
    };
    const conversion = this.#conversions(options).set as Conversion<SetResult<ValueOf<A>>>;
    return this.#calls.single(optionTables.set, key, makeOp, conversion, options);
  }

  /** The value; undefined when there is none. */
  get<A extends ValueFormat = F>(
    key: string,
    options: GetOptions<A> = noOptions,
  ): Promise<ValueOf<A> | undefined> {
    const conversion = this.#conversions(options).value as Conversion<Value<A>>;
    return this.#calls.single(optionTables.get, key, () => opFor.get(key), conversion, options);
  }

  /** The value with its revision, version and remaining time to live. */
  getEntry<A extends ValueFormat = F>(
    key: string,
    options: GetOptions<A> = noOptions,
  ): Promise<Entry<ValueOf<A>> | undefined> {
    const conversion = this.#conversions(options).entry as Conversion<Found<A>>;
    return this.#calls.single(
      optionTables.getEntry,
      key,
      () => opFor.get(key),
      conversion,
      options,
    );
  }

  /**
   * The value; when there is none, what `load` brings, which is then kept. One load per key runs
   * for all callers of this client, and goes on when they leave; an error of `load` is theirs, and
   * is not kept. A write of this client to the key detaches a load in flight: later callers load
   * again, and the outdated value is not stored.
   */
  async getOrSet<R extends Loaded, A extends ValueFormat = F>(
    key: string,
    load: (key: string) => R | Promise<R>,
    options: GetOrSetOptions & Pick<GetOptions<A>, 'as'> = noOptions,
  ): Promise<ValueOf<A> | Extract<R, undefined>> {
    options = checkedOptions(options, optionTables.getOrSet);
    if (options.tags !== undefined) checkedTags(options.tags);
    if (typeof load !== 'function') throw invalid('getOrSet takes a function that loads');
    const waiting = this.#calls.waiting(options, key, optionTables.getOrSet);
    const value = await this.#readThrough.get(key, load, options, waiting);
    const convert = converts[options.as ?? this.#values];
    // Without a value `load` brought undefined, which R then has.
    return (value && convert(key, value)) as ValueOf<A> | Extract<R, undefined>;
  }

  /** A view of the keys that begin with `NAME:`, with values of one type, as JSON by default. */
  namespace<T, Given = T>(
    name: string,
    options: NamespaceOptions<T, Given> = noOptions,
  ): Namespace<T, Given> {
    return new Namespace(this, name, checkedOptions(options, optionTables.namespace));
  }

  /** Whether the key exists; does not count as a use for eviction. */
  has(key: string, options: ReadOptions = noOptions): Promise<boolean> {
    return this.#calls.single(optionTables.has, key, () => opFor.has(key), existence, options);
  }

  /**
   * Removes a key; resolves whether something was removed, and with `returnPrevious` also what: so
   * of all who take a key's value only one gets it.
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
    const makeOp = (checked: DeleteOptions): Op => withTerms(opFor.delete(key), checked);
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
   * Adds to the integer that is the key's value, as text. In one call a rate limiter: with a `max`
   * and a time to live the count stops there until the key expires. With `1n` instead of 1 it
   * counts in 64 bits, and all its numbers are bigints.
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
   * Gives a key a new time to live, `null`: none. Its value stays as it is. Resolves whether the
   * key existed.
   */
  touch(key: string, options: TouchOptions): Promise<boolean> {
    const makeOp = (checked: TouchOptions): Op => opFor.touch(key, touchedMs('touch', checked));
    return this.#calls.single(optionTables.touch, key, makeOp, existence, options);
  }

  /**
   * The value, with a new time to live from now on, `null`: none. In one step, so that a key which
   * is used does not expire between the two.
   */
  getAndTouch<A extends ValueFormat = F>(
    key: string,
    options: TouchOptions & Formatted<A>,
  ): Promise<ValueOf<A> | undefined> {
    const conversion = this.#conversions(options).found as Conversion<Value<A>>;
    const makeOp = (checked: TouchOptions): Op =>
      opFor.getAndTouch(key, touchedMs('getAndTouch', checked));
    return this.#calls.single(optionTables.getAndTouch, key, makeOp, conversion, options);
  }

  /** What is left of a key's time to live, ms; null: it does not expire; undefined: no such key. */
  ttl(key: string, options: ReadOptions = noOptions): Promise<number | null | undefined> {
    return this.#calls.single(optionTables.ttl, key, () => opFor.ttl(key), timeLeft, options);
  }

  /**
   * Removes all keys that begin with a prefix, or with `all` every key, portion by portion;
   * resolves how many. What is written meanwhile stays. The time a call may take is that of a
   * portion; whoever gives up ends it behind the one under way, and may call it again.
   */
  async clear(options: ClearOptions): Promise<number> {
    const { all = false, onProgress, prefix = '' } = checkedOptions(options, optionTables.clear);
    if (all === (prefix !== '')) throw invalid('clear takes a prefix, or all: true for every key');
    let [total, next]: [number, Uint8Array | undefined] = [0, undefined];
    do {
      const makeOp = (): Op => opFor.clear(prefix, next);
      const page = await this.#calls.single(optionTables.clear, prefix, makeOp, clearPage, options);
      total += page.removed;
      next = page.next;
      onProgress?.(total);
    } while (next !== undefined);
    return total;
  }

  /**
   * How many keys there are, asked page by page like a scan: what others change meanwhile may count
   * or not.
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
   * Goes through keys in order, and asks for the next page when the caller comes to it; the time a
   * call may take is that of a page. What is there all the time comes exactly once; what others
   * change meanwhile may come or not.
   */
  scan<A extends ValueFormat = F>(
    options: ScanOptions<A> = noOptions,
  ): AsyncIterableIterator<ScannedEntry<ValueOf<A>>> {
    const page = this.#conversions(options).page as Conversion<Page<ValueOf<A>>>;
    return entriesOf((start) => {
      const checked = checkedOptions(options, optionTables.scan);
      const prefix = checked.prefix ?? '';
      const makeOp = (): Op => opFor.scan(prefix, rangeOf(checked, start));
      return this.#calls.single(optionTables.scan, prefix, makeOp, page, checked);
    });
  }

  /**
   * Tells what changes from now on, in order for each key, until the loop over it is left, its
   * signal is aborted or the client closed. When nodes or connections are lost it goes on with
   * others.
   */
  watch<A extends ValueFormat = F>(options: WatchOptions<A> = noOptions): Watching<ValueOf<A>> {
    const checked = checkedOptions(options, optionTables.watch);
    const convert = converts[checked.as ?? this.#values];
    return this.#watches.open(checked, convert as Convert<ValueOf<A>>);
  }

  /** Writes many keys; the results in the order of the entries. */
  setMany<A extends ValueFormat = F>(
    entries: SetEntries,
    options?: SetOptions<A>,
  ): Promise<SetResult<ValueOf<A>>[]>;
  setMany<A extends ValueFormat = F>(
    entries: SetEntries,
    options: SetOptions<A> = noOptions,
    batches?: unknown,
  ): Promise<SetResult<ValueOf<A>>[]> {
    // In `batches.map(cashe.setMany, cashe)`, the number is an index and not a misplaced TTL.
    if (typeof options === 'number' && Array.isArray(batches)) return this.setMany(entries);
    const makeOps = (checked: SetOptions): Op[] => setOps(entries, checked);
    const conversion = this.#conversions(options).set as Conversion<SetResult<ValueOf<A>>>;
    return this.#calls.many(optionTables.setMany, makeOps, conversion, options);
  }

  /** The values in the order of the keys; undefined where there is none. */
  getMany<A extends ValueFormat = F>(
    keys: Iterable<string>,
    options: GetOptions<A> = noOptions,
  ): Promise<(ValueOf<A> | undefined)[]> {
    const conversion = this.#conversions(options).value;
    const ops = (): Op[] => Array.from(listed(keys), (key) => opFor.get(key));
    return this.#calls.many(optionTables.getMany, ops, conversion as Conversion<Value<A>>, options);
  }

  /**
   * Removes many keys, each given as itself or with options of its own; resolves as `delete` for
   * each, in their order.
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
   * Does several ops as one, if all conditions hold; else those of `else`. When one of them is
   * refused nothing takes effect, and the error says which and why.
   */
  async transaction<const Asked extends TransactionRequest, A extends ValueFormat = F>(
    asked: Asked,
    options: CallOptions & Formatted<A> = noOptions,
  ): Promise<TransactionResult<Asked, ValueOf<A>>> {
    const convert = converts[options?.as ?? this.#values];
    const { conversion, key, op } = prepared<Asked, ValueOf<A>>(asked, convert);
    const makeOp = (): Op => {
      this.#ownWrites.startedTransaction(asked);
      return op;
    };
    return this.#calls.single(optionTables.transaction, key, makeOp, conversion, options);
  }

  /** Lets all keys go that have the tag now, however many they are, as one write. */
  async invalidateTag(tag: string, options: CallOptions = noOptions): Promise<void> {
    const makeOp = (): Op => opFor.invalidateTag(checkedTags([tag])[0] ?? '');
    await this.#calls.single(optionTables.invalidateTag, tag, makeOp, existence, options);
  }

  /**
   * Holds a lock once nobody else does; rejects with DEADLINE_EXCEEDED when somebody still does at
   * the deadline. The key is that of a value like others, so it needs a name of its own.
   */
  async lock(key: string, options: LockOptions = noOptions): Promise<Lock> {
    options = checkedOptions(options, optionTables.lock);
    const { signal } = options;
    const ttlMs = lockTtlOf(options);
    const { deadlineMs } = this.#calls.waiting(options, key, optionTables.lock);
    return acquire(this.#lockVerbs, key, ttlMs, { deadlineMs, signal }, this.#lines);
  }

  /** Runs something while it holds the lock; what runs has to end when `lock.signal` says so. */
  async withLock<T>(
    key: string,
    run: (lock: Lock) => T | Promise<T>,
    options: LockOptions = noOptions,
  ): Promise<T> {
    const lock = await this.lock(key, options);
    try {
      return await run(lock);
    } finally {
      // What cannot be given back expires; the result is known all the same.
      await lock.release().catch(() => false);
    }
  }

  /**
   * Runs `lead` in one process at a time: that of all who call this for the same name. `signal` is
   * aborted before anybody else can lead; whoever loses the lead stands again. It ends with what
   * `lead` returns or throws while it leads, or with undefined when it is ended from outside.
   */
  async elect<T>(
    name: string,
    lead: (leadership: Leadership) => T | Promise<T>,
    options: ElectOptions = noOptions,
  ): Promise<T | undefined> {
    options = checkedOptions(options, optionTables.elect);
    requireKey(name);
    if (typeof lead !== 'function') throw invalid('elect takes a function that leads');
    return this.#elections.elect(name, lead, options, lockTtlOf(options));
  }

  /** The candidate that leads; undefined: nobody does. */
  async elected(name: string, options: CallOptions = noOptions): Promise<string | undefined> {
    options = checkedOptions(options, optionTables.elected);
    return this.#elections.elected(name, options);
  }

  /** Who leads, now and after each change, until `signal` or closing the client ends it. */
  followElected(
    name: string,
    options: Pick<CallOptions, 'signal'> = noOptions,
  ): AsyncIterableIterator<string | undefined> {
    return this.#elections.follow(name, checkedOptions(options, optionTables.followElected).signal);
  }

  /** What the client knows of the cluster. */
  status(): ClientStatus {
    return this.#core.status();
  }

  /** Hears of connections and leaders; returns what ends that. */
  onStatus(listener: (event: StatusEvent) => void): () => void {
    return this.#core.onStatus(listener);
  }

  /**
   * Ends watches, takes no more calls, gives those under way and the sessions closeTimeoutMs, and
   * fails what is left with CLOSED. Resolves when all connections are ended; calling it again is
   * harmless. A leader first stops and hands over, for which it has as long.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#adminInvoker?.then((invoker) => invoker.close()).catch(() => undefined);
    this.#watches.end();
    const handedOver = this.#elections.end(this.#closeTimeoutMs);
    if (handedOver !== undefined) await handedOver;
    await new Promise<void>((resolve) => this.#core.close(resolve));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Options that are of no use are refused later, by the promise: this never throws. */
  #conversions(options: Formatted<ValueFormat>): (typeof conversions)[ValueFormat] {
    return conversions[options?.as ?? this.#values] ?? conversions.string;
  }
}

type Value<A extends ValueFormat> = ValueOf<A> | undefined;
type Found<A extends ValueFormat> = Entry<ValueOf<A>> | undefined;
