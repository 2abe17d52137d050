/** One cached function: its options, the names of its keys and tags, and its stored form. */

import { allTagOf, coarsenTags, nearRead, quoted, sourceIn, TAGS_MAX } from '@cashe/codec/api';
import { checkedOptions, invalid } from '@cashe/engine/api';
import { textOf } from '../../calls/values.js';
import { exactJsonCodec } from '../../keys/codecs/exact-json.js';
import type { ValueCodec } from '../../keys/codecs/types.js';
import { keyTables } from '../../keys/options.js';
import { checkedTags } from '../../keys/set-entries.js';
import type { LoaderOptions } from '../loading/loaded-values.js';
import type { LoadPorts } from '../loading/ports.js';
import type { SilentShards } from '../loading/silent-shards.js';
import { usable } from '../loading/source.js';
import type { JsonForm, ParsedValues } from '../near/parsed-values.js';
import type { CachedExplanation, CachedOptions, Stamp } from '../options/cached-options.js';
import type { CachedNearOptions } from '../options/caching-options.js';
import { cachingTables } from '../options/tables.js';
import { versionOf } from './app-version.js';
import { argumentKey, copyOfArgument } from './argument-key.js';
import type { CachedFunctions } from './cached-functions.js';
import type { CachedKeys } from './cached-keys.js';
import { type FollowedLog, wildcardFor } from './change-logs.js';
import { CallTags, withWiderTags } from './function-tags.js';
import { LogView } from './log-view.js';
import { mapTestFor } from './mapped-calls.js';
import { Payoff } from './payoff.js';
import { storedForm, valueIn } from './stored-form.js';

const LOAD_TIMEOUT_MS_DEFAULT = 60_000;
/** `explain` has the reasons for this many of a function's latest keys. */
const REASONS_MAX = 1_024;
/** The option `tags` leaves this much room for the tags of a call's arguments and data sources. */
const CALL_TAGS_MAX = 32;

export interface FunctionPorts extends LoadPorts {
  readonly functions: CachedFunctions;
  readonly silentShards: SilentShards;
  readonly parsed: ParsedValues;
  readonly client: {
    invalidateTags(tags: string[]): Promise<void>;
    groupOf(key: string): number;
    /** The option of `connect`. */
    readonly failOpen: boolean | undefined;
  };
  keysWith(prefix: string, near: CachedNearOptions | undefined): CachedKeys;
}

export interface Identity<Args> {
  readonly args: Args;
  readonly key: string;
  /** A copy of the key's inputs, taken at the call: the arguments, or the result of `key`. */
  readonly parts: readonly unknown[];
}

export class Definition<Args extends unknown[], Value> {
  readonly name: string;
  readonly run: (...args: Args) => Value | PromiseLike<Value>;
  readonly options: LoaderOptions<Value>;
  readonly keys: CachedKeys;
  readonly allTag: string;
  /** Whether the application has chosen how long a call waits for a load. */
  readonly hasOwnTimeout: boolean;
  /** The data sources that the function's results have depended on. */
  readonly sources: Set<string> = new Set();
  /** The change logs that the function's results have depended on. Undefined before its first. */
  logs: Set<FollowedLog> | undefined;
  commonLogs: Set<FollowedLog> | undefined;
  /** The tags that represent the stamps of the latest stamped result in the cluster. */
  stampTags: readonly string[] = [];
  readonly maxStaleMs: number | undefined;
  readonly isNear: boolean;
  /** The hints of the function's latest run. */
  hints: ReadonlySet<string> | undefined;
  readonly payoff: Payoff = new Payoff();
  /** Takes a result's stored form, and returns a new value at each call. */
  readonly decode: (bytes: Uint8Array) => Value;
  loadMs = 0;
  readonly #caching: FunctionPorts;
  /** A digest of the function's code and version, which is the suffix of each result's key. */
  readonly #codeId: string;
  readonly #keyOf: CachedOptions<Args, Value>['key'];
  readonly #isByMap: ReturnType<typeof mapTestFor>;
  readonly #encode: ValueCodec<Value>['encode'];
  readonly #reasons = new Map<string, string>();
  #hasWarned = false;

  constructor(
    caching: FunctionPorts,
    name: string,
    run: Definition<Args, Value>['run'],
    { classes, codec, key, near = true, version, ...options }: CachedOptions<Args, Value>,
  ) {
    if (codec && classes) throw invalid('the option classes applies only to the default codec');
    this.name = name;
    this.run = run;
    this.allTag = allTagOf(name);
    const { loadTimeoutMs = LOAD_TIMEOUT_MS_DEFAULT, storeInBackground = true } = options;
    this.hasOwnTimeout = options.loadTimeoutMs !== undefined;
    const given = caching.functions.tagsFor(checkedTags([this.allTag, ...(options.tags ?? [])]));
    const tags = coarsenTags(given.flatMap(withWiderTags), TAGS_MAX - CALL_TAGS_MAX);
    this.options = { ...options, loadTimeoutMs, storeInBackground, tags };
    const nearOptions = near
      ? checkedOptions(near === true ? {} : near, cachingTables.cachedNear)
      : undefined;
    if (nearOptions?.lease && nearOptions.maxStaleMs !== undefined) {
      throw invalid('near takes either lease or maxStaleMs, because a leased hit is never stale');
    }
    this.keys = caching.keysWith(`${name}:`, nearOptions);
    this.maxStaleMs = nearOptions?.maxStaleMs;
    this.isNear = this.keys.reader.isNear;
    this.#caching = caching;
    this.#keyOf = key;
    this.#isByMap = mapTestFor(run);
    if (codec) {
      this.#encode = (value) => codec.encode(value);
      // An application's codec may return views of the bytes, which the near cache still holds.
      this.decode = (bytes) => codec.decode(new Uint8Array(valueIn(bytes)));
    } else {
      const { encode, restorerOf } = exactJsonCodec<Value>({ classes });
      const form: JsonForm = { textIn: (bytes) => textOf('', valueIn(bytes)), restorerOf };
      this.#encode = encode;
      this.decode = (bytes) => caching.parsed.decodeAs(form, bytes) as Value;
    }
    const code = [
      versionOf(caching.client, version, `the cached function ${quoted(name)}`),
      `${key}`,
      `${run}`,
    ];
    // This comes last, so that a rejected definition leaves the name free.
    this.#codeId = caching.functions.names.define(name, key === undefined ? run.length : 1, code);
  }

  /** Drops the index and array that `map` adds. Call it while `callee`, which got them, runs. */
  argsOf(given: Args, callee: (...args: Args) => unknown): Args {
    return this.#isByMap(given, callee) ? ([given[0]] as Args) : given;
  }

  identify(args: Args): Identity<Args> {
    const parts = this.#keyOf === undefined ? args : [this.#keyOf(...args)];
    if (this.#keyOf !== undefined && parts[0] === undefined)
      throw invalid('the key function must return a value');
    // The order of properties can matter, as in a sort order.
    const name = `${this.name}:(${argumentKey(parts, true)})`;
    return { args, key: `${name}@${this.#codeId}`, parts: parts.map(copyOfArgument) };
  }

  /** All versions of a result, and its outer results, have the same tags. */
  tagsOf({ parts }: Identity<Args>): Pick<CallTags, 'own' | 'ofResult' | 'ofInvalidation'> {
    const tags = new CallTags(this.name, parts, this.run.length);
    if (this.#keyOf === undefined) return tags;
    // The result of `key` has no default arguments, so it needs no tags for them.
    const { own } = tags;
    return { own, ofResult: own, ofInvalidation: own };
  }

  /**
   * Returns copies of the arguments, because the caller may change them after the call. With a
   * `key` function, returns the arguments themselves, or undefined if their key has changed.
   */
  originalArgs({ args, key, parts }: Identity<Args>): Args | undefined {
    if (this.#keyOf === undefined) return parts.map(copyOfArgument) as Args;
    return this.identify(args).key === key ? args : undefined;
  }

  encode(key: string, value: Value, ttlMs: number, stamps: readonly Stamp[]): Uint8Array {
    return storedForm(key, this.#encode(value), ttlMs, stamps);
  }

  noteReason(key: string, reason: string | undefined): void {
    this.#reasons.delete(key);
    if (reason !== undefined) this.#reasons.set(key, reason);
    if (this.#reasons.size > REASONS_MAX) this.#reasons.delete(this.#reasons.keys().next().value!);
  }

  /** Warns only once, because the field's path can differ from one result to the next. */
  notEncoded(key: string, reason: string): void {
    this.noteReason(key, reason);
    if (!this.#hasWarned) this.#caching.functions.warn(this.name, reason);
    this.#hasWarned = true;
  }

  async explain(args: Args): Promise<CachedExplanation> {
    const { key } = this.identify(args);
    const { calls, functions, ops, scopes } = this.#caching;
    const policy = calls.policy(
      { timeoutMs: this.options.timeoutMs, failOpen: false },
      key,
      keyTables.get,
    );
    await this.#caching.loads.pacer.flush();
    const found = await ops.read(key, nearRead, policy);
    const result = usable(found, 0, Number.POSITIVE_INFINITY);
    const stamps = result === undefined ? [] : functions.logs.stampsOf(result);
    const view = new LogView(functions.logs, scopes, this, undefined);
    if (stamps.length > 0) await view.catchUpNow();
    const isCached = result !== undefined && (await view.isCurrent(result));
    const hidden = ['', ...stamps.flatMap(({ stamp }) => wildcardFor(stamp))];
    const tags = (found.near?.tags ?? []).filter((tag) => !hidden.includes(tag) && !sourceIn(tag));
    return {
      key,
      isCached,
      tags: isCached ? [...tags, ...stamps.flatMap(({ stamp }) => stamp.tags)] : [],
      ttlMs: isCached ? (result.ttlMs ?? undefined) : undefined,
      ...(this.hints && { hints: [...this.hints] }),
      reason: this.#reasons.get(key),
    };
  }
}
