/**
 * The SDK's locks, which wait for their key and renew themselves.
 *
 * The holder counts the TTL from just before it sends a write. The cluster counts it from a later
 * moment, when the leader timestamps that write. So a holder that is cut off gives up the lock
 * before the key expires.
 */
import { lockQuotaErrors } from '@cashe/codec/api';
import { CasheError, type LockWaitQueues, VALIDITY_FRACTION } from '@cashe/engine/api';
import type { Contender } from './contender.js';
import type { Lock } from './options.js';

export interface WaitLimits {
  readonly deadlineMs: number;
  readonly signal: AbortSignal | undefined;
  /** An earlier attempt of the same call found the lock held. */
  readonly wasHeld?: boolean;
}

/** The renewal interval and timeout, as a fraction of the TTL. It leaves time for retries. */
const RENEWAL_FRACTION = 1 / 3;
/** The delay before a failed renewal is retried, as a fraction of the TTL. */
const RETRY_FRACTION = 1 / 30;
/**
 * An attempt just before the deadline can time out on a healthy cluster. If it had less than this
 * much time, and an earlier attempt found the lock held, the error says that the lock is held.
 */
const CONCLUSIVE_ATTEMPT_MS = 1_000;

/** Retries until the lock is acquired. Rejects with DEADLINE_EXCEEDED at the deadline. */
export async function acquire(
  contender: Contender,
  limits: WaitLimits,
  waitQueues: LockWaitQueues,
): Promise<HeldLock> {
  const { key } = contender.claim;
  const lock = await waitQueues.contend(key, limits, (wasHeld) =>
    tryToAcquire(contender, { ...limits, wasHeld }),
  );
  if (lock === undefined) throw lockHeld('DEADLINE_EXCEEDED', key);
  return lock;
}

export function lockHeld(code: 'ABORTED' | 'DEADLINE_EXCEEDED', key: string): CasheError {
  const details = { outcome: 'notCommitted', key, reason: 'LOCK_HELD' } as const;
  return new CasheError(code, 'another owner holds the lock', details);
}

/** Releases the lock after `run`. If `run` throws, its error takes precedence over a lost lock. */
export async function runHolding<T>(lock: Lock, run: (lock: Lock) => T | Promise<T>): Promise<T> {
  const [outcome] = await Promise.allSettled([(async () => run(lock))()]);
  const wasKept = await HeldLock.wasKept(lock as HeldLock);
  if (outcome.status === 'rejected') throw outcome.reason;
  if (wasKept) return outcome.value;
  const message = 'the lock was lost while the function ran, so another holder may have run too';
  throw new CasheError('ABORTED', message, { outcome: 'unknown', key: lock.key });
}

/** Makes one attempt. Returns undefined if another owner holds the lock. */
export async function tryToAcquire(
  contender: Contender,
  { deadlineMs, signal, wasHeld = false }: WaitLimits,
): Promise<HeldLock | undefined> {
  const { key } = contender.claim;
  const sentMs = contender.time.nowMs();
  const timeoutMs = Math.max(1, deadlineMs - sentMs);
  const token = await contender.take(wasHeld, { timeoutMs, signal }).catch((error: unknown) => {
    if (!(error instanceof CasheError)) throw error;
    const isUnknown = error.outcome === 'unknown';
    // The write may have acquired the lock. The release follows it in the call order.
    if (isUnknown) contender.releaseInBackground();
    if (error.code === 'CLOSED') throw error;
    const isTimeout = !signal?.aborted && (isUnknown || error.code === 'DEADLINE_EXCEEDED');
    if (isTimeout && wasHeld && deadlineMs - sentMs < CONCLUSIVE_ATTEMPT_MS) return undefined;
    if (!isUnknown) throw error;
    const code = signal?.aborted ? 'ABORTED' : 'DEADLINE_EXCEEDED';
    throw new CasheError(code, 'the lock request got no response', {
      outcome: 'notCommitted',
      key,
      cause: error,
    });
  });
  return token === undefined ? undefined : new HeldLock(contender, token, sentMs);
}

/** Whether a lock's write was rejected because the shard has reached its limit on locks. */
export function isLockQuotaError(error: unknown): error is CasheError {
  if (!(error instanceof CasheError)) return false;
  return Object.values(lockQuotaErrors).some(
    (text) => error.message === `RESOURCE_EXHAUSTED: ${text}`,
  );
}

export class HeldLock implements Lock {
  readonly key: string;
  readonly token: number;
  readonly #contender: Contender;
  readonly #clusterId: string | undefined;
  readonly #lost: AbortController = new AbortController();
  /** The revision of this holder's last acknowledged write. */
  #revision: number;
  #cancelExpiry: (() => void) | undefined;
  #cancelNext: (() => void) | undefined;
  readonly #stopMonitoring: (() => void) | undefined;
  #renewal: Promise<void> = Promise.resolve();
  #isRenewing = false;
  /**
   * The TTL has run out on the holder's clock. The cluster started counting later, so the key may
   * still exist.
   */
  #hasLapsed = false;
  #wasRemoved = false;
  #validUntilMs = 0;
  #wasKept: Promise<boolean> | undefined;

  constructor(contender: Contender, revision: number, sentMs: number) {
    const { claim, client } = contender;
    this.key = claim.key;
    this.token = revision;
    this.#contender = contender;
    this.#clusterId = client.clusterId?.();
    client.onAcquired?.();
    this.#revision = revision;
    this.#stopMonitoring = client.monitor?.add(this.key, (seen) => this.#onRevision(seen));
    this.#hold(revision, sentMs);
  }

  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  /** Whether the key was deleted or overwritten, as opposed to expired or lost in a rebuild. */
  get wasRemoved(): boolean {
    return this.#wasRemoved;
  }

  get #isValid(): boolean {
    return this.#contender.time.nowMs() < this.#validUntilMs;
  }

  stopRenewing(): void {
    this.#end('the lock was released');
  }

  release(): Promise<boolean> {
    const isValid = this.#isValid;
    const released = this.#release();
    // If the release fails, the holder's clock decides whether the lock was still held.
    this.#wasKept ??= released.catch(() => isValid);
    return released;
  }

  /** Releases the lock, and returns whether it was held until its first release. */
  static async wasKept(lock: HeldLock): Promise<boolean> {
    if (lock.#wasKept === undefined) void lock.release();
    return lock.#wasKept!;
  }

  async #release(): Promise<boolean> {
    const wasHeld = !this.signal.aborted;
    this.stopRenewing();
    await this.#renewal;
    const contender = this.#contender;
    if (this.#hasLapsed) contender.releaseInBackground();
    if (!wasHeld || this.#isClusterGone) return false;
    return contender.release(this.#revision).catch((error: unknown) => {
      contender.releaseInBackground();
      throw error;
    });
  }

  /** In a rebuilt cluster, another holder's key can have this holder's revision. */
  get #isClusterGone(): boolean {
    return this.#contender.client.clusterId?.() !== this.#clusterId;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }

  #hold(revision: number, sentMs: number): void {
    const { time } = this.#contender;
    const { ttlMs } = this.#contender.claim;
    this.#revision = revision;
    this.#cancelExpiry?.();
    this.#validUntilMs = sentMs + ttlMs * VALIDITY_FRACTION;
    const leftMs = this.#validUntilMs - time.nowMs();
    const late = (): void => {
      this.#hasLapsed = true;
      this.#end('the lock could not be renewed in time');
    };
    if (leftMs <= 0) late();
    if (this.signal.aborted) return;
    this.#cancelExpiry = time.after(leftMs, late);
    this.#renewIn(ttlMs * RENEWAL_FRACTION);
  }

  #onRevision(revision: number | undefined): void {
    if (revision === undefined || this.#isClusterGone) this.#onGone();
    // The key has a newer revision. Renew now to find out whether another holder wrote it.
    else if (revision > this.#revision && !this.#isRenewing) this.#renewIn(0);
  }

  #onGone(): void {
    this.#wasRemoved = !this.signal.aborted && this.#isValid && !this.#isClusterGone;
    this.#end('the lock is gone');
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
    this.#cancelNext = this.#contender.time.after(delayMs, renew);
  }

  async #renew(): Promise<void> {
    if (this.#isClusterGone) return this.#onGone();
    const { time } = this.#contender;
    const { ttlMs } = this.#contender.claim;
    const sentMs = time.nowMs();
    try {
      const options = { timeoutMs: ttlMs * RENEWAL_FRACTION };
      const revision = await this.#contender.extend(this.#revision, options);
      return revision === undefined ? this.#onGone() : this.#hold(revision, sentMs);
    } catch (error) {
      // Unless the client was closed, the holder retries until the lock's TTL runs out.
      if (error instanceof CasheError && error.code === 'CLOSED')
        this.#end('the client was closed');
    }
    this.#renewIn(ttlMs * RETRY_FRACTION);
  }

  #end(why: string): void {
    this.#cancelExpiry?.();
    this.#cancelNext?.();
    this.#stopMonitoring?.();
    if (this.signal.aborted) return;
    this.#lost.abort(new CasheError('ABORTED', why, { outcome: 'notCommitted', key: this.key }));
  }
}
