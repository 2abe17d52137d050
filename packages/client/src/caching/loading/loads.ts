/** A client's loads and their waiting callers, by key, and what they all share. */

import { type LockWaitQueues, sleep, type Time } from '@cashe/engine/api';
import type { WriteScope } from '../../calls/own-writes.js';
import type { Scopes } from '../near/scopes.js';
import { OwnTags } from './own-tags.js';
import type { LoadClient } from './ports.js';
import { RefreshBackoff } from './refresh-backoff.js';
import { StorePacer } from './store-pacer.js';

/** With more loads of a key, the oldest is forgotten. If its query has begun, nothing is stored. */
const LOADS_PER_KEY_MAX = 16;
/** While this much is being stored in the background, further calls wait for their stores. */
const BACKGROUND_BYTES_MAX: number = 16 * 1024 * 1024;

interface KeyLoads<Load, Waiter> {
  /** Oldest first. */
  readonly loads: Load[];
  readonly waiters: Set<Waiter>;
  /** The former waiters that run their own queries. Other callers' loads do not wake them. */
  released: Set<Waiter> | undefined;
  /** How long the key's last query took. */
  queryMs: number | undefined;
}

export class Loads<
  Load extends { readonly isQuerying: boolean; outdate(key: string): void },
  Waiter extends { wake(): void },
> {
  readonly time: Time;
  readonly locks: LoadClient;
  readonly waitQueues: LockWaitQueues;
  readonly scopes: Scopes;
  readonly backoff: RefreshBackoff = new RefreshBackoff();
  readonly ownTags: OwnTags = new OwnTags();
  readonly pacer: StorePacer;
  readonly #byKey = new Map<string, KeyLoads<Load, Waiter>>();
  readonly #background = new Set<Promise<unknown>>();
  #backgroundBytes = 0;
  #ticks = 0;
  #isQuiet = false;

  constructor(locks: LoadClient, waitQueues: LockWaitQueues, scopes: Scopes) {
    this.time = waitQueues.time;
    this.pacer = new StorePacer(this.time);
    this.locks = locks;
    this.waitQueues = waitQueues;
    this.scopes = scopes;
  }

  /** A logical clock, which shows whether a query or a request began after a call. */
  tick(): number {
    return ++this.#ticks;
  }

  of(key: string): KeyLoads<Load, Waiter> | undefined {
    return this.#byKey.get(key);
  }

  isQuerying(key: string): boolean {
    return this.of(key)?.loads.some((load) => load.isQuerying) === true;
  }

  /**
   * Records a query's duration. A query that may have queued behind another never raises the
   * estimate, because the next query would then start earlier, and queue for even longer.
   */
  noteQuery(key: string, queryMs: number, mayHaveQueued: boolean): void {
    const known = this.of(key);
    if (known)
      known.queryMs = mayHaveQueued ? Math.min(known.queryMs ?? queryMs, queryMs) : queryMs;
  }

  addLoad(key: string, load: Load): void {
    const { loads } = this.#open(key);
    if (loads.push(load) > LOADS_PER_KEY_MAX) loads.shift()!.outdate(key);
  }

  removeLoad(key: string, load: Load): void {
    const { loads } = this.#open(key);
    if (loads.includes(load)) loads.splice(loads.indexOf(load), 1);
    this.wakeWaiters(key);
    this.#closeIfUnused(key);
  }

  wakeWaiters(key: string): void {
    for (const waiter of this.of(key)?.waiters ?? []) waiter.wake();
  }

  addWaiter(key: string, caller: Waiter): void {
    this.#open(key).waiters.add(caller);
  }

  release(key: string, caller: Waiter): void {
    const known = this.#open(key);
    known.waiters.delete(caller);
    known.released = (known.released ?? new Set()).add(caller);
    this.#closeIfUnused(key);
  }

  removeWaiter(key: string, caller: Waiter): void {
    const { released, waiters } = this.#open(key);
    waiters.delete(caller);
    released?.delete(caller);
    this.#closeIfUnused(key);
  }

  #open(key: string): KeyLoads<Load, Waiter> {
    const known = this.#byKey.get(key) ?? {
      loads: [],
      waiters: new Set(),
      released: undefined,
      queryMs: undefined,
    };
    this.#byKey.set(key, known);
    return known;
  }

  #closeIfUnused(key: string): void {
    const { loads, waiters } = this.#byKey.get(key)!;
    if (loads.length + waiters.size === 0) this.#byKey.delete(key);
    if (this.#byKey.size === 0) this.ownTags.clear();
  }

  /** Called for each write of this client, before it is submitted. */
  written(scope: WriteScope, name: string): void {
    if (this.#byKey.size === 0 || this.#isQuiet) return;
    if (scope === 'tag') {
      this.ownTags.add(name, this.tick());
      return;
    }
    for (const key of scope === 'key' ? [name] : this.#byKey.keys()) {
      if (key.startsWith(name)) for (const load of this.of(key)?.loads ?? []) load.outdate(key);
    }
  }

  /** Submits a write that does not mean that the source data has changed. */
  quietly<T>(submit: () => T): T {
    this.#isQuiet = true;
    try {
      return submit();
    } finally {
      this.#isQuiet = false;
    }
  }

  /** Tracks work that no caller awaits. Returns false if over budget. `work` must not reject. */
  inBackground(work: Promise<unknown>, bytes: number): boolean {
    if (this.#backgroundBytes >= BACKGROUND_BYTES_MAX) return false;
    this.#backgroundBytes += bytes;
    this.#background.add(work);
    void work.then(() => {
      this.#backgroundBytes -= bytes;
      this.#background.delete(work);
    });
    return true;
  }

  /** Waits for the work in the background. Returns undefined if there is none. */
  finish(timeoutMs: number): Promise<void> | undefined {
    if (this.#background.size === 0) return undefined;
    void this.pacer.flush();
    const all = Promise.all(this.#background);
    return sleep(this.time, timeoutMs, undefined, (end) => void all.then(end));
  }
}
