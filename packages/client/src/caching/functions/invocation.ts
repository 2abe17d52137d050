/**
 * One call of a cached function. The call is the `Source` of its load, and passes its result's
 * dependencies on to the outer function. See docs/internals/caching.md#cached-functions.
 */

import { HIDDEN_TAG, quoted, sourceIn, sourceTag } from '@cashe/codec/api';
import { messageOf, type Time } from '@cashe/engine/api';
import { freshMsOf, fullTags } from '../loading/loaded-values.js';
import {
  type Found,
  graceMsOf,
  type Result,
  type SharedLoad,
  type Source,
  type Verification,
} from '../loading/source.js';
import type { GetOrSetOptions } from '../options/caching-options.js';
import { SourceOutage } from './catch-ups.js';
import { type OwnedStamp, STAMPED_SOURCE, Stamping, wildcardFor } from './change-logs.js';
import type { Definition, FunctionPorts, Identity } from './definition.js';
import { Dependencies, NO_GROUP } from './dependencies.js';
import { LogView } from './log-view.js';
import { memoryHit, NO_HIT } from './memory-hit.js';
import { keyOnShard, Original } from './shard-copies.js';
import { firstTtlMsIn } from './stored-form.js';

/**
 * The TTL of a result that has none. A deployment leaves results that nobody reads again, and by
 * default a cluster evicts only keys with a TTL.
 */
const UNLIMITED_TTL_MS = 365 * 24 * 3_600_000;

/** A load shares this many of the inner results that it has computed itself. */
const RERUNS_MAX = 16_384;
/** Once this many shards have failed a call or its inner calls, they all skip the cluster. */
const DOWN_GROUPS_MAX = 2;

/** Thrown to leave the cache: to run the function without it, or to read again. */
class Bypass {
  readonly reason: string | undefined;

  constructor(reason?: string) {
    this.reason = reason;
  }
}

const otherShard = new Bypass();
const newSource = new Bypass();

interface Answer<Value> {
  readonly value: Value;
  readonly result: Result;
}

export async function invoke<Args extends unknown[], Value>(
  caching: FunctionPorts,
  definition: Definition<Args, Value>,
  args: Args,
): Promise<Value> {
  const beganMs = caching.time.nowMs();
  const outer = caching.functions.current;
  const leavingNextCache = caching.functions.leaveNextCache?.(definition.name);
  if (leavingNextCache !== undefined) await leavingNextCache;
  const identity = definition.identify(args);
  const hit = outer === undefined ? memoryHit(caching, definition, identity.key) : NO_HIT;
  if (hit !== NO_HIT) {
    definition.payoff.returned(caching.time.nowMs() - beganMs, undefined);
    caching.functions.excludeFromOtherClients(definition.name, 'earlier');
    return hit;
  }
  const invocation = new Invocation(caching, definition, identity, outer);
  try {
    const { result, value } = await invocation.answer();
    const nowMs = caching.time.nowMs();
    definition.payoff.returned(nowMs - beganMs, invocation.runMs);
    invocation.served(result);
    if (outer === undefined) return value;
    if (result.tags.includes(HIDDEN_TAG)) {
      outer.doNotCache(`the client may not read all tags of ${quoted(definition.name)}`, 'earlier');
    } else outer.addTags(result.tags);
    for (const { owner, stamp } of caching.functions.logs.stampsOf(result)) {
      outer.addLoggedTags(owner!, stamp.tags);
    }
    if (result.untrackedReason !== undefined) outer.addUntrackedRead(result.untrackedReason);
    outer.addLifetime(definition.name, result, nowMs);
    // A shared result that was not stored may not list all that it depends on.
    if (result.ttlMs === 0)
      outer.doNotCache(`${quoted(definition.name)} was not cached`, 'earlier');
    return value;
  } catch (error) {
    outer?.doNotCache(`its call of ${quoted(definition.name)} failed`, 'earlier');
    throw error;
  } finally {
    const { obstacle } = invocation;
    if (obstacle?.sharing === 'none') outer?.doNotCache(obstacle.reason, 'none');
    caching.functions.excludeFromOtherClients(definition.name, obstacle?.sharing ?? 'earlier');
  }
}

class Invocation<Args extends unknown[], Value> implements Source<Answer<Value>> {
  readonly needsTags = true;
  readonly servesUnstored = true;
  readonly inheritsStamps = true;
  options: GetOrSetOptions;
  /** Set once this call's run has returned. */
  runMs: number | undefined;
  readonly #caching: FunctionPorts;
  readonly #definition: Definition<Args, Value>;
  readonly #identity: Identity<Args>;
  readonly #outer: Dependencies | undefined;
  /** The data sources that have caught up for this call. */
  #sources: readonly string[] = [];
  #view: LogView | undefined;
  /** Set once this call runs the function. */
  #run: Dependencies | undefined;
  #shared: SharedLoad | undefined;
  /** Set once the call has given up on a data source. */
  #outage: SourceOutage | undefined;
  /** Set if the call uses a copy on the outer result's shard. See shard-copies.ts. */
  #original: Original | undefined;
  #mayRelease = false;
  #downGroups: Set<number> | undefined;

  constructor(
    caching: FunctionPorts,
    definition: Definition<Args, Value>,
    identity: Identity<Args>,
    outer: Dependencies | undefined,
  ) {
    this.options = definition.options;
    this.#caching = caching;
    this.#definition = definition;
    this.#identity = identity;
    this.#outer = outer;
    this.#downGroups = outer?.downGroups;
  }

  get #logView(): LogView {
    const { functions, scopes } = this.#caching;
    const outer = this.#outage ? undefined : this.#outer?.logs?.view;
    this.#view ??= new LogView(functions.logs, scopes, this.#definition, outer);
    return this.#view;
  }

  /** Stamped results are stored again after each change of their rows, so batching stores pays. */
  get mayHoldStore(): boolean {
    return this.#definition.stampTags.length > 0 && !this.options.lock;
  }

  get silentShards(): Source<unknown>['silentShards'] {
    return this.options.failOpen ? this.#caching.silentShards : undefined;
  }

  get obstacle(): Dependencies['obstacle'] {
    return this.#run?.obstacle;
  }

  get sharing(): Source<unknown>['sharing'] {
    return this.obstacle?.sharing;
  }

  /** Returns the call's result. Restarts at most once for each data source of the client. */
  async answer(): Promise<Answer<Value>> {
    const { keys, sources } = this.#definition;
    try {
      if (this.#outer?.group === NO_GROUP) throw otherShard;
      const sinceMs =
        sources.size === 0 ? undefined : await this.#catchUp(this.#caching.scopes.beganMs());
      const storedKey = this.#storedKey();
      this.#original = storedKey === this.#identity.key ? undefined : await this.#readOriginal();
      const logsRead = this.#readLogs();
      // The near cache syncs meanwhile, as of the call's start.
      const nearMs = logsRead && keys.reader.syncAhead(storedKey);
      if (logsRead !== undefined) await logsRead;
      const answers = keys.getOrLoad([storedKey], this, sinceMs, nearMs);
      if (Array.isArray(answers)) return answers[0]!;
      const answer = (await answers)[0]!;
      if (this.#run === undefined) this.#requireUsable(answer.result);
      else if (this.#isElsewhere(answer.result.group))
        this.#outer?.doNotCache('a shard was unavailable', 'earlier');
      return answer;
    } catch (error) {
      if (error === newSource) return this.answer();
      if (error instanceof SourceOutage) return this.#shareNextRun(error);
      if (!(error instanceof Bypass)) throw error;
      return this.#runUncached(error.reason);
    }
  }

  #storedKey(): string {
    const [{ key }, group] = [this.#identity, this.#outer?.group];
    return group === undefined ? key : keyOnShard(key, group, this.#caching.client.groupOf);
  }

  async #readOriginal(): Promise<Original> {
    const [{ client, functions }, { keys, name }] = [this.#caching, this.#definition];
    const { key } = this.#identity;
    return new Original(
      name,
      await functions.originals.read(keys.reader, key, client.groupOf(key)),
    );
  }

  /** Equal calls within one outer load share a run, until this client invalidates a tag. */
  async #runUncached(reason: string | undefined): Promise<Answer<Value>> {
    const { keys } = this.#definition;
    const { key } = this.#identity;
    const { loads } = this.#caching;
    const reruns = reason === undefined ? this.#outer?.reruns : undefined;
    this.#original = undefined;
    keys.count('misses', 1);
    const earlier = reruns?.get(key);
    const shared = earlier && !loads.ownTags.hasAnySince(earlier.tick) && (await earlier.result);
    if (shared && shared.ttlMs !== 0 && (await this.isCurrent(shared))) {
      return this.decode(key, shared);
    }
    const tick = loads.tick();
    let share: (result?: Result) => void;
    const result = new Promise<Result | undefined>((resolve) => {
      share = resolve;
    });
    this.#shared = { releaseWaiters: () => share() };
    const query = keys.counted(1, () => this.query([key], this.#outer?.group, reruns));
    if (reruns !== undefined && reruns.size < RERUNS_MAX) reruns.set(key, { tick, result });
    // A failure reaches this call below, and the others then run the function themselves.
    query.then(
      (resultOf) => share(resultOf()),
      () => share(),
    );
    const resultOf = await query;
    if (reason !== undefined) this.#definition.noteReason(key, reason);
    return this.decode(key, resultOf());
  }

  /** A run that begins after the call sees all that the call must see, so it needs no check. */
  async #shareNextRun(outage: SourceOutage): Promise<Answer<Value>> {
    const [definition, { key }] = [this.#definition, this.#identity];
    this.#caching.functions.warn(definition.name, outage.reason);
    this.#outer?.doNotCache(outage.reason, 'earlier');
    this.#outage = outage;
    // The run's inner calls must read the logs as of its start.
    this.#view = undefined;
    // An earlier run could lack even a commit of this process.
    this.options = { ...this.options, shareInOutage: false };
    const answer = await definition.keys.loadUncached(key, this);
    definition.noteReason(key, outage.reason);
    return answer;
  }

  #readLogs(): Promise<unknown> | undefined {
    return this.#caching.functions.logs.all.size === 0 ? undefined : this.#logView.catchUp();
  }

  get outage(): SourceOutage | undefined {
    return this.#view?.outage;
  }

  missedMemory(): Promise<unknown> | undefined {
    return this.#view?.leaveScope();
  }

  served(result: Result): void {
    this.#view?.served(result);
  }

  isOutdated(result: Result): boolean {
    return this.#view?.isOutdatedNow(result) === true;
  }

  isCurrent(result: Result): boolean | Promise<boolean> {
    if (this.#outage !== undefined) return true;
    if (this.#original?.confirms(result) === false) return false;
    if (this.#caching.functions.logs.stampsOf(result).length > 0) {
      return this.#logView.isCurrent(result);
    }
    this.#definition.logs ??= new Set();
    return true;
  }

  /** Returns the time from which the call must see all writes. */
  async #catchUp(callMs: number): Promise<number> {
    const { functions } = this.#caching;
    let sinceMs = Number.NEGATIVE_INFINITY;
    const caughtUp: string[] = [];
    for (const name of this.#definition.sources) {
      const catchUps = functions.sources.get(name);
      if (catchUps === undefined) continue;
      try {
        sinceMs = Math.max(sinceMs, await catchUps.endMsFor(callMs));
        caughtUp.push(name);
      } catch (error) {
        const what = `the changes of ${quoted(name)} could not be applied`;
        throw new SourceOutage(catchUps, what, error);
      }
    }
    this.#sources = caughtUp;
    return sinceMs;
  }

  /** Skips failed shards, or the timeouts of inner calls would add up and fail the outer load. */
  isKnownDown(key: string): boolean {
    const down = this.#downGroups;
    if (down === undefined || down.size === 0) return false;
    return down.size >= DOWN_GROUPS_MAX || down.has(this.#caching.client.groupOf(key));
  }

  check(found: Found): void {
    if (found === undefined) {
      this.#downGroups ??= new Set();
      this.#downGroups.add(this.#caching.client.groupOf(this.#storedKey()));
    }
    this.#requireUsable({ group: found?.group, tags: found?.near?.tags ?? [] });
  }

  #requireUsable({ group, tags }: Pick<Result, 'group' | 'tags'>): void {
    if (this.#isElsewhere(group)) throw otherShard;
    for (const name of sourcesIn(tags)) {
      if (this.#sources.includes(name) || !this.#caching.functions.sources.has(name)) continue;
      this.#definition.sources.add(name);
      throw newSource;
    }
  }

  /** An invalidation may have been applied on the outer result's shard, but not yet on `group`. */
  #isElsewhere(group: number | undefined): boolean {
    return this.#outer?.group !== undefined && this.#outer.group !== group;
  }

  tagsOf(): readonly string[] {
    const tags = [...this.#definition.tagsOf(this.#identity).ofResult, ...this.options.tags!];
    // Name these tags before the run, so that calls sharing the load need not await its store.
    tags.push(...this.#definition.stampTags);
    return tags;
  }

  decode(_key: string, result: Result): Answer<Value> {
    if (result.unencoded !== undefined) return { value: result.unencoded.value as Value, result };
    for (const name of sourcesIn(result.tags)) {
      const isKnown = this.#caching.functions.sources.has(name) || this.#run?.sources.has(name);
      if (!isKnown) throw new Error(`the result depends on ${quoted(name)}, which is not tracked`);
    }
    return { value: this.#definition.decode(result.bytes!), result };
  }

  sharedAs(load: SharedLoad, isOnlyQuery: boolean): void {
    this.#shared = load;
    // Released calls must not release further ones, or a hung database would get them all.
    this.#mayRelease = isOnlyQuery && !this.#definition.hasOwnTimeout;
  }

  async query(
    _keys: readonly string[],
    group: number | undefined,
    reruns?: Dependencies['reruns'],
  ): Promise<() => Result> {
    const definition = this.#definition;
    const { functions, time } = this.#caching;
    const { args, key } = this.#identity;
    const run = new Dependencies(
      definition.name,
      group,
      this.#outer,
      this.#downGroups ?? new Set(),
    );
    if (reruns !== undefined) run.reruns = reruns;
    this.#run = run;
    if (functions.logs.all.size > 0) {
      run.logs = { view: this.#logView, stamping: new Stamping(functions.logs) };
    }
    run.shared = this.#shared;
    run.isInOutage = this.#outage !== undefined;
    const cancel = this.#mayRelease ? releaseBeforeTimeout(time, this.#shared!) : undefined;
    const beganMs = time.nowMs();
    const uncachedRuns = this.#outage?.catchUps.uncachedRuns;
    if (uncachedRuns) uncachedRuns.begun++;
    try {
      const original = definition.originalArgs(this.#identity);
      if (original === undefined) run.doNotCache('its arguments changed after the call', 'none');
      const value = await functions.track(run, () =>
        definition.run.apply(undefined, original ?? args),
      );
      this.runMs = time.nowMs() - beganMs;
      definition.payoff.ran(this.runMs);
      const result = this.#resultOf(run, value);
      return () => result;
    } catch (error) {
      // An error such as "no such row" can be outdated too, and has no store to confirm it.
      run.doNotCache('it failed', 'earlier');
      definition.noteReason(key, 'it failed');
      throw error;
    } finally {
      cancel?.();
      if (uncachedRuns) uncachedRuns.ended++;
      definition.loadMs += time.nowMs() - beganMs;
      for (const name of run.sources) definition.sources.add(name);
    }
  }

  #resultOf(run: Dependencies, value: Value): Result {
    const definition = this.#definition;
    const { keys, options } = definition;
    const { key } = this.#identity;
    const ownKey = key.slice(keys.prefix.length);
    run.addTags(
      this.#caching.functions.tagsFor(fullTags('', options.tagsOfValue?.(value, ownKey))),
    );
    const freshMs =
      freshMsOf(options, value, ownKey, this.#caching.ops.loadedTtlMs) ?? UNLIMITED_TTL_MS;
    const graceMs = freshMs ? graceMsOf(options) : 0;
    const lifetime = run.lifetime(
      { ttlMs: freshMs && freshMs + graceMs, graceMs },
      this.#caching.time.nowMs(),
    );
    const stamps = run.logs?.stamping.stamps() ?? [];
    definition.hints = run.hints;
    run.logs?.view.learn(run.logs.stamping.logs);
    if (stamps.length > 0) {
      const wildcards = stamps.flatMap(({ stamp }) => wildcardFor(stamp));
      definition.stampTags = [sourceTag(definition.name, STAMPED_SOURCE), ...wildcards];
    }
    const inner = run.firstToExpire;
    if (inner && inner.graceMs < graceMs && lifetime.ttlMs !== 0 && lifetime.graceMs < graceMs) {
      this.#caching.functions.warnOfStalePeriod(definition.name, inner.name);
    }
    // A copy's tag is added only now, as a store adds the named tags of all waiting calls.
    const tags = run.tags(this.tagsOf().concat(this.#original?.tag ?? []));
    const ttlMs = run.obstacle ? 0 : lifetime.ttlMs;
    const noTtl = 'its TTL is 0, or an inner result is no longer fresh';
    definition.noteReason(key, run.obstacle?.reason ?? (ttlMs === 0 ? noTtl : undefined));
    const bytes = this.#encoded(value, ttlMs ?? 0, stamps);
    const unencoded = bytes === undefined ? { value } : undefined;
    const { group, untrackedReason } = run;
    const result = {
      bytes,
      unencoded,
      ttlMs,
      graceMs: lifetime.graceMs,
      tags,
      group,
      untrackedReason,
    };
    this.#caching.functions.logs.remember(result, stamps);
    // Storing an outdated result would only fail the next load's store. Lock waiters can use it.
    if (!options.lock && this.isOutdated(result)) result.ttlMs = 0;
    return result;
  }

  #encoded(value: Value, ttlMs: number, owned: readonly OwnedStamp[]): Uint8Array | undefined {
    const { key } = this.#identity;
    // `verify` compares even a result that nobody else may get.
    if (this.sharing === 'none' && this.#run?.group !== NO_GROUP) return undefined;
    try {
      const stamps = owned.map(({ stamp }) => stamp);
      return this.#definition.encode(key, value, ttlMs, stamps);
    } catch (error) {
      this.#definition.notEncoded(key, messageOf(error));
      return undefined;
    }
  }

  storeFailed(error: unknown): void {
    this.#definition.noteReason(this.#identity.key, `its store failed: ${messageOf(error)}`);
  }

  verification(): Verification {
    const [caching, definition] = [this.#caching, this.#definition];
    const copy = new Invocation(caching, definition, this.#identity, undefined);
    return {
      query: async (keys) => {
        if (definition.originalArgs(this.#identity)) return copy.query(keys, NO_GROUP);
        throw new Error('its arguments changed after the call');
      },
      decode: (_key, { bytes }) => definition.decode(bytes!),
      firstTtlMsOf: ({ bytes }) => firstTtlMsIn(bytes!),
      isCurrent: async (result) => {
        if (caching.functions.logs.stampsOf(result).length === 0) return true;
        await copy.#logView.catchUpNow();
        return copy.isCurrent(result);
      },
      catchUp: () =>
        Promise.all(
          Array.from(definition.sources, (name) => caching.functions.sources.get(name)?.now()),
        ),
    };
  }
}

function sourcesIn(tags: readonly string[]): string[] {
  const names: string[] = [];
  for (const tag of tags) {
    const name = sourceIn(tag);
    if (name !== undefined && name !== STAMPED_SOURCE) names.push(name);
  }
  return names;
}

// A call may hold something that the run for which it waits needs, such as a connection or a lock.
// A data source can report that with `releaseWaiters`. This is the last resort for all other cases.

/** Shortly before the default `loadTimeoutMs`, so that a run that is only slow stays shared. */
const BLOCKED_MS = 55_000;

/** Releasing takes several rounds: a released call may go on to wait for an inner function. */
const ROUNDS = 5;

const ROUND_MS = 1_000;

const RELEASED_PER_ROUND_MAX = 16;

/** Returns a function to call at the end of the run. */
function releaseBeforeTimeout(time: Time, load: SharedLoad): () => void {
  let round = 0;
  const release = (): void => {
    load.releaseWaiters(++round * RELEASED_PER_ROUND_MAX);
    if (round < ROUNDS) cancel = time.after(ROUND_MS, release);
  };
  let cancel = time.after(BLOCKED_MS, release);
  return () => cancel();
}
