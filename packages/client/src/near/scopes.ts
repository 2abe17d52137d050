/**
 * Decides how recent a value from memory must be. Every near read has a time, and sees all writes
 * that were acknowledged before it. See docs/internals/caching.md#the-near-cache.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { isPromise } from 'node:util/types';
import type { Time } from '../platform/time.js';

/**
 * A scope leaks into the timers and sockets that it creates, so it starts again after this long.
 */
const SCOPE_MS_MAX = 1_000;
/** Separates two readings of a clock that has not moved. */
const INSTANT_MS = 0.0001;
/** If the wall clock gains this much on the monotonic one, the machine may have been suspended. */
const SUSPENDED_MS_MIN = 10;

interface Scope {
  sinceMs: number;
  isOver: boolean;
}

export class Scopes {
  /** Set once there is a near cache. Before Node.js 24, a scope slows all promises of a process. */
  isNeeded = false;
  readonly #time: Time;
  readonly #storage = new AsyncLocalStorage<Scope>();
  #lastMs = Number.NEGATIVE_INFINITY;
  #wallLeadMs = Number.POSITIVE_INFINITY;
  #suspendedMs = 0;
  /** When the client last acquired a lock, and last ran a write whose keys it does not know. */
  #lockedMs = Number.NEGATIVE_INFINITY;
  #wroteMs = Number.NEGATIVE_INFINITY;
  /** When each running load began, oldest first. */
  readonly #loadsMs: number[] = [];

  constructor(time: Time) {
    this.#time = time;
  }

  /** Returns a later time at every call, so that times also order events. */
  nowMs(): number {
    const monotonicMs = this.#time.nowMs();
    const leadMs = (this.#time.wallMs?.() ?? monotonicMs) - monotonicMs;
    const gainedMs = leadMs - this.#wallLeadMs;
    if (gainedMs >= SUSPENDED_MS_MIN) this.#suspendedMs += gainedMs;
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
    const scope = { sinceMs: this.nowMs(), isOver: false };
    const result = this.#storage.run(scope, run);
    if (!isPromise(result)) return result;
    return result.finally(() => {
      scope.isOver = true;
    }) as T;
  }

  /**
   * Runs a query whose result will be stored. Until it ends, no read of this client has an earlier
   * time, because a promise queue can run the query's reads in the scope of another request.
   */
  async runLoad<T>(query: () => Promise<T>): Promise<T> {
    if (!this.isNeeded) return query();
    const beganMs = this.nowMs();
    this.#loadsMs.push(beganMs);
    try {
      return await this.run(query);
    } finally {
      this.#loadsMs.splice(this.#loadsMs.indexOf(beganMs), 1);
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

  /** Returns the time of a read that begins now. */
  sinceMs(maxStaleMs: number | undefined): number {
    const ownMs =
      maxStaleMs === undefined
        ? Math.max(this.beganMs(), this.#wroteMs)
        : this.nowMs() - maxStaleMs;
    return Math.max(ownMs, this.#lockedMs, this.#loadsMs.at(-1) ?? ownMs);
  }

  /** A lock's holder must see the writes of the previous one. */
  acquiredLock(): void {
    this.#lockedMs = this.nowMs();
  }

  wroteUnknownKeys(): void {
    this.#wroteMs = this.nowMs();
  }

  close(): void {
    this.isNeeded = false;
    this.#storage.disable();
  }
}
