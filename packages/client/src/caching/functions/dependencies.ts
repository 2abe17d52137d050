/**
 * What one run of a cached function has used: tags, data sources, and the results of inner
 * functions. See docs/internals/caching.md#cached-functions.
 */
import {
  coarsenTags,
  isFunctionTag,
  quoted,
  sourceIn,
  sourceTag,
  TAGS_MAX,
  tagsError,
} from '@cashe/codec/api';
import type { Result, SharedLoad } from '../loading/source.js';
import {
  COLLECTED_TAGS_MAX,
  type FollowedLog,
  STAMPED_SOURCE,
  type Stamping,
} from './change-logs.js';
import { withWiderTags } from './function-tags.js';
import type { LogView } from './log-view.js';
import { isCopyTag } from './shard-copies.js';

/** `explain` returns at most this many hints for a function. */
const HINTS_MAX = 16;
/** The tags of further inner functions may be replaced by wildcards. */
const FUNCTION_TAGS_MAX = 64;

/** The name of the runs of `getOrSet`'s loaders, which no cached function can have. */
export const LOADER = '';
/** A shard ID that no entry has, so all inner functions of such a run bypass the cache. */
export const NO_GROUP = -1;

type Lifetime = Pick<Result, 'ttlMs' | 'graceMs'>;

export class Dependencies {
  readonly name: string;
  /** The shard that will store the result, if any. The run may use only entries on that shard. */
  readonly group: number | undefined;
  readonly outer: Dependencies | undefined;
  /** The shards that have failed a read of the outermost call or of one inside it. */
  readonly downGroups: Set<number>;
  isRunning = true;
  /** Whether the run's call has given up on a data source, so no later call gets the result. */
  isInOutage = false;
  untrackedReason: string | undefined;
  /** How other calls wait for this run, if they can. */
  shared: SharedLoad | undefined;
  /** Why the result is not stored, and who besides its own caller may still get it. */
  obstacle: { readonly reason: string; readonly sharing: 'earlier' | 'none' } | undefined;
  /** Each of these reasons becomes an `obstacle` unless it is removed before the run ends. */
  pending: Set<{ readonly reason: string }> | undefined;
  readonly sources: Set<string> = new Set();
  /** Set if the client had change logs when the run began. */
  logs: { readonly view: LogView; readonly stamping: Stamping } | undefined;
  hints: Set<string> | undefined;
  /** The inner functions that this load has run without their cache, by key. */
  reruns: Map<string, { readonly tick: number; readonly result: Promise<Result | undefined> }> =
    new Map();
  /** The inner result that limits the TTL. */
  firstToExpire: { readonly name: string; readonly graceMs: number } | undefined;
  #tags = new Set<string>();
  readonly #functionTags = new Set<string>();
  #staleAtMs = Number.POSITIVE_INFINITY;
  #expiryMs = Number.POSITIVE_INFINITY;

  constructor(
    name: string,
    group: number | undefined,
    outer: Dependencies | undefined,
    downGroups: Set<number>,
  ) {
    this.name = name;
    this.group = group;
    this.outer = outer;
    this.downGroups = downGroups;
  }

  addTags(tags: Iterable<string>): void {
    for (const tag of tags) {
      const source = sourceIn(tag);
      if (source === STAMPED_SOURCE || isCopyTag(tag)) continue;
      if (source !== undefined) this.sources.add(source);
      else for (const one of withWiderTags(tag)) this.#setFor(one).add(one);
      if (this.#tags.size > COLLECTED_TAGS_MAX) {
        this.#tags = new Set(coarsenTags(this.#tags, TAGS_MAX));
      }
    }
  }

  /** A clear finds outer results by the tags of their functions, so no wildcard replaces those. */
  #setFor(tag: string): Set<string> {
    const isKept = isFunctionTag(tag) && this.#functionTags.size < FUNCTION_TAGS_MAX;
    return isKept ? this.#functionTags : this.#tags;
  }

  addLoggedTags(followed: FollowedLog, tags: Iterable<string>): void {
    if (this.logs?.stamping.add(followed, tags)) return;
    if (this.name === LOADER) this.sources.add(followed.name);
    else
      this.doNotCache(
        `it began before the changes of ${quoted(followed.name)} were read`,
        'earlier',
      );
  }

  hint(text: string): void {
    for (let run: Dependencies | undefined = this; run?.isRunning; run = run.outer) {
      run.hints ??= new Set();
      if (run.hints.size < HINTS_MAX) run.hints.add(text);
    }
  }

  addLifetime(name: string, { graceMs, ttlMs }: Lifetime, nowMs: number): void {
    const expiryMs = nowMs + (ttlMs ?? Number.POSITIVE_INFINITY);
    if (expiryMs < this.#expiryMs) this.firstToExpire = { name, graceMs };
    this.#expiryMs = Math.min(this.#expiryMs, expiryMs);
    this.#staleAtMs = Math.min(this.#staleAtMs, expiryMs - graceMs);
  }

  /** Inherits the dependencies of an inner `getOrSet` loader, even if the loader failed. */
  addRun(inner: Dependencies): void {
    this.addTags(inner.#tags);
    this.#expiryMs = Math.min(this.#expiryMs, inner.#expiryMs);
    this.#staleAtMs = Math.min(this.#staleAtMs, inner.#staleAtMs);
    if (inner.obstacle) this.doNotCache(inner.obstacle.reason, inner.obstacle.sharing);
  }

  get foundTags(): Iterable<string> {
    return this.#tags;
  }

  doNotCache(reason: string, sharing: 'earlier' | 'none'): void {
    if (this.obstacle?.sharing !== 'none') this.obstacle = { reason, sharing };
  }

  /** The result cannot be checked, so it is shared only with calls that need no check. */
  addUntrackedRead(reason: string): void {
    this.untrackedReason = reason;
    this.doNotCache(reason, this.isInOutage ? 'earlier' : 'none');
  }

  /**
   * Called when a waiter may hold the connection that this run needs. That waiter cannot be
   * identified, because a connection is not tied to an async context. The outer runs cannot end
   * before this run, so their waiters are released too.
   */
  releaseWaiters(countMax: number): void {
    for (let run: Dependencies | undefined = this; run?.isRunning; run = run.outer) {
      run.shared?.releaseWaiters(countMax);
    }
  }

  /** Returns the result's tags, coarsened here to fit: the load could drop the names of sources. */
  tags(named: readonly string[]): string[] {
    const sources = Array.from(this.sources, (source) => sourceTag(this.name, source));
    const kept = [...new Set([...named, ...sources, ...this.#functionTags])];
    for (let countMax = TAGS_MAX - kept.length; ; countMax = Math.floor(countMax / 2)) {
      const all = [...new Set([...kept, ...coarsenTags(this.#tags, countMax)])];
      if (tagsError(all) === undefined) return all;
      if (countMax > 1) continue;
      this.doNotCache('its option tags leaves no room for its dependencies', 'earlier');
      return all;
    }
  }

  /** Whether the run has used anything that can be invalidated. */
  get hasAny(): boolean {
    return (
      this.#tags.size + this.#functionTags.size > 0 ||
      !!this.logs?.stamping.stamps().some(({ stamp }) => stamp.tags.length > 0)
    );
  }

  /** Shortens the function's own lifetime to that of its inner results. */
  lifetime(own: Lifetime, nowMs: number): Lifetime {
    if (this.#expiryMs === Number.POSITIVE_INFINITY) return own;
    const ownMs = own.ttlMs ?? Number.POSITIVE_INFINITY;
    const ttlMs = Math.min(ownMs, Math.floor(this.#expiryMs - nowMs));
    const freshMs = Math.min(ownMs - own.graceMs, Math.floor(this.#staleAtMs - nowMs));
    if (freshMs <= 0) return { ttlMs: 0, graceMs: 0 };
    const graceMs = Math.min(own.graceMs, ttlMs - freshMs);
    return { ttlMs: freshMs + graceMs, graceMs };
  }
}
