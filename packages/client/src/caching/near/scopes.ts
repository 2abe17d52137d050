/**
 * Decides how recent a value from memory must be. Every near read has a time, and sees all writes
 * that were acknowledged before it. See docs/internals/caching.md#the-near-cache.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { isPromise } from 'node:util/types';
import type { Time } from '@cashe/engine/api';

/**
 * A scope leaks into the timers and sockets that it creates, so it starts again after this long.
 */
const SCOPE_MS_MAX = 1_000;
/** Separates two readings of a clock that has not moved. */
const INSTANT_MS = 0.0001;
/** If the wall clock gains this much on the monotonic one, the machine may have been suspended. */
const SUSPENDED_MS_MIN = 10;
/** A load waits for a shard until a sync in flight is this old, before and after its query. */
const SYNC_MS_MAX_BEFORE = 250;
const SYNC_MS_MAX_AFTER = 1_000;

interface Scope {
  sinceMs: number;
  /** When the load that contains this scope began, or -Infinity outside a load. */
  readonly loadMs: number;
  isOver: boolean;
}

/** A near cache or change log that is read with `maxStaleMs`. */
interface BoundedCache {
  /** Resolves when the cache is confirmed as of `sinceMs`, or its requests are overdue. */
  catchUp(sinceMs: number, overdueMs: number): Promise<unknown>;
}

/** Returns whether a value that was served from memory is now known to be current at that time. */
type Check = (sinceMs: number) => boolean;

interface RunningLoad {
  readonly beganMs: number;
  /** Whether the load's result has no stamp, so that no later call would notice an outdated row. */
  readonly isUnstamped: boolean;
  /** The values that were served during the load, but last confirmed before its start. */
  doubts: Map<object, Check> | undefined;
}

export class Scopes {
  /** Set by a near cache or a data source. Before Node.js 24, a scope slows all promises. */
  isNeeded = false;
  /** How often `nowMs` has seen the wall clock step, in either direction. */
  clockSteps = 0;
  readonly boundedCaches: Set<BoundedCache> = new Set();
  readonly boundedLogs: Set<BoundedCache> = new Set();
  readonly #time: Time;
  readonly #storage = new AsyncLocalStorage<Scope>();
  #lastMs = Number.NEGATIVE_INFINITY;
  #wallLeadMs = Number.POSITIVE_INFINITY;
  #suspendedMs = 0;
  /** When the client last acquired a lock, and last ran a write whose keys it does not know. */
  #lockedMs = Number.NEGATIVE_INFINITY;
  #wroteMs = Number.NEGATIVE_INFINITY;
  /** When the application last got a load token, for a load that the client cannot observe. */
  #tokenMs = Number.NEGATIVE_INFINITY;
  /** Oldest first. */
  readonly #loads: RunningLoad[] = [];
  #unstampedCount = 0;

  constructor(time: Time) {
    this.#time = time;
  }

  /** Returns a later time at every call, so that times also order events. */
  nowMs(): number {
    const monotonicMs = this.#time.nowMs();
    const leadMs = (this.#time.wallMs?.() ?? monotonicMs) - monotonicMs;
    const gainedMs = leadMs - this.#wallLeadMs;
    if (gainedMs >= SUSPENDED_MS_MIN) this.#suspendedMs += gainedMs;
    if (Math.abs(gainedMs) >= SUSPENDED_MS_MIN) this.clockSteps += 1;
    this.#wallLeadMs = leadMs;
    this.#lastMs = Math.max(monotonicMs + this.#suspendedMs, this.#lastMs + INSTANT_MS);
    return this.#lastMs;
  }

  get isInside(): boolean {
    return this.#current !== undefined;
  }

  get #current(): Scope | undefined {
    const scope = this.#storage.getStore();
    return scope?.isOver ? undefined : scope;
  }

  /** If `run` returns a promise, the scope ends when that settles. */
  run<T>(run: () => T): T {
    if (!this.isNeeded) return run();
    const scope = { sinceMs: this.nowMs(), loadMs: this.#ownLoadMs, isOver: false };
    const result = this.#storage.run(scope, run);
    if (!isPromise(result)) return result;
    return result.finally(() => {
      scope.isOver = true;
    }) as T;
  }

  /**
   * Runs a query whose result will be stored, so the query must read no value from before its
   * start. Any read of this client may belong to the query, because a promise queue can run a read
   * in another request's scope. But a read with `maxStaleMs` must not wait for an unrelated query.
   * So the load syncs first, and calls `onDoubt` if an older value was served anyway.
   */
  runLoad<T>(query: () => Promise<T>, isUnstamped: boolean, onDoubt: () => void): Promise<T> {
    return this.isNeeded ? this.#runLoad(query, isUnstamped, onDoubt) : query();
  }

  async #runLoad<T>(
    query: () => Promise<T>,
    isUnstamped: boolean,
    onDoubt: () => void,
  ): Promise<T> {
    const beganMs = this.nowMs();
    const load: RunningLoad = { beganMs, isUnstamped, doubts: undefined };
    if (this.boundedCaches.size > 0) await this.#catchUp(load, SYNC_MS_MAX_BEFORE);
    const scope = { sinceMs: beganMs, loadMs: beganMs, isOver: false };
    this.#loads.splice(this.#loads.findLastIndex((one) => one.beganMs < beganMs) + 1, 0, load);
    if (isUnstamped) this.#unstampedCount++;
    let result: T;
    try {
      result = await (this.isNeeded ? this.#storage.run(scope, query) : query());
    } finally {
      scope.isOver = true;
      this.#loads.splice(this.#loads.indexOf(load), 1);
      if (isUnstamped) this.#unstampedCount--;
    }
    if (load.doubts === undefined) return result;
    await this.#catchUp(load, SYNC_MS_MAX_AFTER);
    if (![...load.doubts.values()].every((isCurrent) => isCurrent(beganMs))) onDoubt();
    return result;
  }

  #catchUp({ beganMs, isUnstamped }: RunningLoad, overdueMs: number): Promise<unknown> {
    const bounded = [...this.boundedCaches, ...(isUnstamped ? this.boundedLogs : [])];
    return Promise.all(bounded.map((one) => one.catchUp(beganMs, overdueMs)));
  }

  /** When the latest of the running loads began. */
  get loadMs(): number {
    return this.#loads.at(-1)?.beganMs ?? Number.NEGATIVE_INFINITY;
  }

  /** When the latest of the running loads whose results have no stamp began. */
  get unstampedLoadMs(): number {
    if (this.#unstampedCount === 0) return Number.NEGATIVE_INFINITY;
    return this.#loads.findLast((load) => load.isUnstamped)!.beganMs;
  }

  get isInLoad(): boolean {
    return this.#ownLoadMs !== Number.NEGATIVE_INFINITY;
  }

  get #ownLoadMs(): number {
    return this.#current?.loadMs ?? Number.NEGATIVE_INFINITY;
  }

  /**
   * Records that a served value was last confirmed at `currentMs`. Running loads that began later
   * run `check` after their query.
   */
  doubt(value: object, currentMs: number, check: Check, isStamp = false): void {
    for (const load of this.#loads) {
      if (load.beganMs <= currentMs || (isStamp && !load.isUnstamped)) continue;
      load.doubts ??= new Map();
      load.doubts.set(value, check);
    }
  }

  /** Returns when the current scope began, or outside a scope the current time. */
  beganMs(): number {
    const nowMs = this.nowMs();
    const scope = this.#current;
    if (scope === undefined) return nowMs;
    if (nowMs - scope.sinceMs > SCOPE_MS_MAX) scope.sinceMs = nowMs;
    return scope.sinceMs;
  }

  /** Returns the time of an inner call: the outer call's, if that is at most `SCOPE_MS_MAX` old. */
  innerMs(outerMs: number): number {
    return this.nowMs() - outerMs <= SCOPE_MS_MAX ? outerMs : this.beganMs();
  }

  get lockedMs(): number {
    return this.#lockedMs;
  }

  /** Returns the time of a read that begins now. */
  sinceMs(maxStaleMs: number | undefined): number {
    const ownMs =
      maxStaleMs === undefined
        ? Math.max(this.beganMs(), this.#wroteMs, this.loadMs)
        : Math.max(this.nowMs() - maxStaleMs, this.#ownLoadMs);
    return Math.max(ownMs, this.#lockedMs);
  }

  /**
   * Returns the time of a read under a lease. An invalidation is applied before it returns, so a
   * load that begins in between has a valid token, and must not rely on the lease.
   */
  leasedSinceMs(): number {
    return Math.max(this.#ownLoadMs, this.#lockedMs, this.#tokenMs);
  }

  gotLoadToken(): void {
    this.#tokenMs = this.nowMs();
  }

  /** A lock's holder must see the writes of the previous one. */
  acquiredLock(): void {
    this.#lockedMs = this.nowMs();
  }

  /** A script may write keys that it does not list, so open scopes must sync again. */
  wroteUnknownKeys(): void {
    this.#wroteMs = this.nowMs();
  }

  close(): void {
    this.isNeeded = false;
    this.#storage.disable();
  }
}
