/**
 * Locks out of conditional writes: who creates the key holds the lock, and writes it again and
 * again so that it does not expire. A holder counts its time from before each write was sent, and
 * the cluster from when the write was stamped: so a holder that hears nothing stops first.
 */
import { randomUUID } from 'node:crypto';
import { type LockFlagged, lockFlag } from '@cashe/codec';
import { CasheError } from '../core/index.js';
import type {
  DeleteOptions,
  Entry,
  Lock,
  ReadOptions,
  SetOptions,
  SetResult,
} from '../options/options.js';
import type { Time } from '../platform/time.js';
import { isLockFlagUnsupported, isLockQuotaError } from './lock-errors.js';
import type { LockMonitor } from './lock-monitor.js';
import type { LockWaitQueues } from './lock-wait-queue.js';

/** What it needs of a client. */
export interface LockVerbs {
  set(
    key: string,
    value: string | Uint8Array,
    options: SetOptions & LockFlagged,
  ): Promise<SetResult>;
  getEntry(
    key: string,
    options: ReadOptions & { readonly as: 'string' },
  ): Promise<Entry<string> | undefined>;
  delete(key: string, options: DeleteOptions): Promise<boolean>;
  /** Without it, a holder learns that its key was removed only at the next renewal. */
  readonly monitor?: LockMonitor;
}

/** Who wants a lock: `owner` is what it writes, and nobody else ever does. */
interface Claim {
  readonly ttlMs: number;
  readonly time: Time;
  readonly owner: string;
  /** With which the lock is lost when one of them is invalidated. */
  readonly tags?: readonly string[] | undefined;
}

/** How long a caller waits. */
export interface Patience {
  readonly deadlineMs: number;
  readonly signal: AbortSignal | undefined;
  /** An earlier attempt of the same call found the lock held. */
  readonly wasHeld?: boolean;
}

/** Of the time to live: clocks of machines that work differ by much less than the rest. */
const HELD_PART = 0.99;
/** A renewal has this part of the time, and what is left after it has room for others. */
const RENEWAL_PART = 1 / 3;
/** Between renewals that fail: so many at most in a lock's time, however long that is. */
const RETRY_PART = 1 / 30;
/** An attempt that times out with less time than this is no evidence of an unreachable cluster. */
const CONCLUSIVE_ATTEMPT_MS = 1_000;

/** Asks until it holds the lock; rejects at the deadline. */
export async function acquire(
  verbs: LockVerbs,
  key: string,
  ttlMs: number,
  patience: Patience,
  lines: LockWaitQueues,
): Promise<Lock> {
  const { time } = lines;
  const claim = { ttlMs, time, owner: randomUUID() };
  const place = lines.place(key, patience.signal);
  try {
    const leftMs = (): number => patience.deadlineMs - time.nowMs();
    let wasHeld = false;
    do {
      const lock = await tryToAcquire(verbs, key, claim, { ...patience, wasHeld });
      if (lock !== undefined) return lock;
      wasHeld = true;
      // Of a signal that is aborted the next call tells.
      if (leftMs() > 0) await place.next(leftMs());
    } while (leftMs() > 0);
    const details = { outcome: 'notCommitted', key } as const;
    throw new CasheError('DEADLINE_EXCEEDED', 'somebody else holds the lock', details);
  } finally {
    place.end();
  }
}

/** Asks once; undefined: somebody else holds the lock. */
export async function tryToAcquire(
  verbs: LockVerbs,
  key: string,
  claim: Claim,
  { deadlineMs, signal, wasHeld }: Patience,
): Promise<Lock | undefined> {
  const { owner, tags, time, ttlMs } = claim;
  const sentMs = time.nowMs();
  const write = (isFlagged: boolean): Promise<SetResult> => {
    const timeoutMs = Math.max(1, deadlineMs - time.nowMs());
    return verbs.set(key, owner, {
      timeoutMs,
      signal,
      ttlMs,
      tags,
      ifAbsent: true,
      [lockFlag]: isFlagged,
    });
  };
  const written = await withFallback(write, isLockFlagUnsupported).catch((error: unknown) => {
    if (!(error instanceof CasheError)) throw error;
    const isUnknown = error.outcome === 'unknown';
    // It may be ours now, which nobody would know. A read sees that, or it never will be.
    if (isUnknown) giveBack(verbs, key, owner).catch(() => false);
    if (error.code === 'CLOSED') throw error;
    const isTimeout = !signal?.aborted && (isUnknown || error.code === 'DEADLINE_EXCEEDED');
    if (isTimeout && wasHeld && deadlineMs - sentMs < CONCLUSIVE_ATTEMPT_MS) return undefined;
    if (!isUnknown) throw error;
    const code = signal?.aborted ? 'ABORTED' : 'DEADLINE_EXCEEDED';
    throw new CasheError(code, 'no answer came', { outcome: 'notCommitted', key, cause: error });
  });
  return written?.applied ? new HeldLock(verbs, { key, ...claim }, written, sentMs) : undefined;
}

/**
 * Writes with the lock flag, and again without it after an error that `needsFallback` accepts.
 * Every renewal tries the flag again, so a lock is protected soon after the cluster is upgraded.
 */
async function withFallback(
  write: (isFlagged: boolean) => Promise<SetResult>,
  needsFallback: (error: unknown) => boolean,
): Promise<SetResult> {
  try {
    return await write(true);
  } catch (error) {
    if (!needsFallback(error)) throw error;
    return write(false);
  }
}

/** Removes the key when its value is that of this owner. */
async function giveBack(verbs: LockVerbs, key: string, owner: string): Promise<boolean> {
  const entry = await verbs.getEntry(key, { as: 'string', failOpen: false });
  return entry?.value === owner && verbs.delete(key, { ifRevision: entry.revision });
}

class HeldLock implements Lock {
  readonly key: string;
  readonly token: number;
  readonly #verbs: LockVerbs;
  readonly #terms: Claim;
  readonly #lost: AbortController = new AbortController();
  /** Of the last write of ours that was answered. */
  #revision: number;
  #cancelExpiry: (() => void) | undefined;
  #cancelNext: (() => void) | undefined;
  readonly #stopMonitoring: (() => void) | undefined;
  #renewal: Promise<void> = Promise.resolve();
  #isRenewing = false;

  constructor(
    verbs: LockVerbs,
    terms: Claim & { readonly key: string },
    { revision }: SetResult,
    sentMs: number,
  ) {
    this.key = terms.key;
    this.token = revision;
    this.#verbs = verbs;
    this.#terms = terms;
    this.#revision = revision;
    this.#stopMonitoring = verbs.monitor?.add(this.key, (seen) => this.#onRevision(seen));
    this.#hold(revision, sentMs);
  }

  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  async release(): Promise<boolean> {
    const wasHeld = !this.signal.aborted;
    this.#end('the lock was released');
    await this.#renewal;
    if (!wasHeld) return false;
    const { key } = this;
    if (await this.#verbs.delete(key, { ifRevision: this.#revision })) return true;
    return giveBack(this.#verbs, key, this.#terms.owner);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }

  #hold(revision: number, sentMs: number): void {
    const { time, ttlMs } = this.#terms;
    this.#revision = revision;
    this.#cancelExpiry?.();
    const leftMs = sentMs + ttlMs * HELD_PART - time.nowMs();
    const late = (): void => this.#end('the lock could not be renewed in time');
    if (leftMs <= 0) late();
    if (this.signal.aborted) return;
    this.#cancelExpiry = time.after(leftMs, late);
    this.#renewIn(ttlMs * RENEWAL_PART);
  }

  #onRevision(revision: number | undefined): void {
    if (revision === undefined) this.#end('the lock is gone');
    // A renewal finds out whether the newer write is another holder's or an unacknowledged own one.
    else if (revision > this.#revision && !this.#isRenewing) this.#renewIn(0);
  }

  #renewIn(delayMs: number): void {
    this.#cancelNext?.();
    if (this.signal.aborted) return;
    const renew = (): void => {
      this.#isRenewing = true;
      this.#renewal = this.#renew().finally(() => {
        this.#isRenewing = false;
      });
    };
    this.#cancelNext = this.#terms.time.after(delayMs, renew);
  }

  async #renew(): Promise<void> {
    const { owner, tags, time, ttlMs } = this.#terms;
    const sentMs = time.nowMs();
    const timeoutMs = ttlMs * RENEWAL_PART;
    try {
      const options = { ttlMs, timeoutMs, tags, ifRevision: this.#revision };
      const { applied, revision } = await withFallback(
        (isFlagged) => this.#verbs.set(this.key, owner, { ...options, [lockFlag]: isFlagged }),
        // The quota rejects a renewal only if the lock was taken before the cluster was upgraded.
        (error) => isLockFlagUnsupported(error) || isLockQuotaError(error),
      );
      if (applied) {
        this.#hold(revision, sentMs);
        return;
      }
      // A renewal whose answer was lost may have written what is there.
      const entry = await this.#verbs.getEntry(this.key, {
        timeoutMs,
        as: 'string',
        failOpen: false,
      });
      if (entry?.value === owner) this.#revision = entry.revision;
      else this.#end('the lock is gone');
    } catch (error) {
      // Otherwise only time ends a lock: its holder tries again for as long as it has some.
      if (error instanceof CasheError && error.code === 'CLOSED')
        this.#end('the client was closed');
    }
    this.#renewIn(ttlMs * RETRY_PART);
  }

  #end(why: string): void {
    this.#cancelExpiry?.();
    this.#cancelNext?.();
    this.#stopMonitoring?.();
    if (this.signal.aborted) return;
    this.#lost.abort(new CasheError('ABORTED', why, { outcome: 'notCommitted', key: this.key }));
  }
}
