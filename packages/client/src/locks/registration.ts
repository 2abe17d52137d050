/**
 * Keys that live as long as their process. A registration is a lock with the user's value, which
 * its holder takes again if it has lapsed in an outage.
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import {
  CasheError,
  invalid,
  type LockWaitQueues,
  REGISTRATION_BYTES_MAX,
  RetryDelays,
  registrationClaim,
  unlock,
} from '@cashe/engine/api';
import { Contender, type LockClient } from './contender.js';
import { isPermanent, settledWithin } from './election.js';
import { acquire, HeldLock, lockHeld, type WaitLimits } from './lock.js';
import type { Registration } from './options.js';

/** The registrations of one client. */
export class Registrations {
  readonly #client: LockClient;
  readonly #waitQueues: LockWaitQueues;
  readonly #open: Set<KeptKey> = new Set();
  /** Aborts the calls that still wait for their key. */
  readonly #waiting: Map<Promise<unknown>, AbortController> = new Map();
  #isClosed = false;

  constructor(client: LockClient, waitQueues: LockWaitQueues) {
    // A fleet's processes would together poll far more often than they renew.
    this.#client = { ...client, monitor: undefined };
    this.#waitQueues = waitQueues;
  }

  async register(
    key: string,
    value: Uint8Array,
    ttlMs: number,
    { deadlineMs, signal }: WaitLimits,
  ): Promise<Registration> {
    if (value.length > REGISTRATION_BYTES_MAX) {
      throw invalid(`a registered value may have at most ${REGISTRATION_BYTES_MAX} bytes`);
    }
    if (this.#isClosed) throw closed(key);
    const claim = registrationClaim(key, ttlMs, randomUUID(), value);
    const contender = new Contender(this.#client, claim, this.#waitQueues.time);
    const closing = new AbortController();
    const stop = signal === undefined ? closing.signal : AbortSignal.any([closing.signal, signal]);
    const registered = this.#register(contender, { deadlineMs, signal: stop });
    this.#waiting.set(registered, closing);
    return registered.finally(() => this.#waiting.delete(registered));
  }

  async #register(contender: Contender, limits: WaitLimits): Promise<Registration> {
    const { key } = contender.claim;
    const lock = await acquire(contender, limits, this.#waitQueues).catch((error: unknown) => {
      throw this.#isClosed ? closed(key) : error;
    });
    const kept: KeptKey = new KeptKey(contender, lock, () => this.#open.delete(kept));
    this.#open.add(kept);
    if (!this.#isClosed) return kept;
    await kept.release();
    throw closed(key);
  }

  /** Removes all keys. Resolves when that is done, or after `withinMs`. */
  end(withinMs: number): Promise<unknown> | undefined {
    this.#isClosed = true;
    for (const closing of this.#waiting.values()) closing.abort();
    const ends = [...this.#waiting.keys(), ...[...this.#open].map((kept) => kept.release())];
    return settledWithin(this.#waitQueues.time, ends, withinMs);
  }
}

function closed(key: string): CasheError {
  return new CasheError('CLOSED', 'the client is being closed', { outcome: 'notCommitted', key });
}

class KeptKey implements Registration {
  readonly key: string;
  readonly #contender: Contender;
  readonly #onGone: () => void;
  readonly #ended: AbortController = new AbortController();
  #lock: HeldLock;
  #released: Promise<void> | undefined;

  constructor(contender: Contender, lock: HeldLock, onGone: () => void) {
    this.key = contender.claim.key;
    this.#contender = contender;
    this.#lock = lock;
    this.#onGone = onGone;
    this.#keep().catch((error: unknown) => this.#lose(error));
  }

  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  get isRegistered(): boolean {
    return !this.#lock.signal.aborted;
  }

  release(): Promise<void> {
    this.#released ??= this.#release().finally(this.#onGone);
    return this.#released;
  }

  async #release(): Promise<void> {
    const details = { outcome: 'notCommitted', key: this.key } as const;
    this.#ended.abort(new CasheError('ABORTED', 'the registration was released', details));
    this.#lock.stopRenewing();
    // An attempt to put the key back may be in flight, so any token matches.
    const { claim, client } = this.#contender;
    await unlock(client.opsWith({}), claim);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /** Throws the reason if the key is lost permanently. */
  async #keep(): Promise<void> {
    const { signal } = this;
    while (!signal.aborted) {
      if (this.isRegistered) await once(this.#lock.signal, 'abort');
      if (this.#lock.wasRemoved) {
        const details = { outcome: 'notCommitted', key: this.key, reason: 'LOCK_LOST' } as const;
        throw new CasheError('ABORTED', 'the registered key was deleted or overwritten', details);
      }
      await this.#putBack();
    }
    this.#lock.stopRenewing();
  }

  /** A failed attempt is not undone: the next one recognizes its key. */
  async #putBack(): Promise<void> {
    const contender = this.#contender;
    const { claim, time } = contender;
    const { signal } = this;
    const delays = new RetryDelays(time, signal);
    while (!signal.aborted) {
      // With a TTL that is shorter than a round trip, every grant has already lapsed.
      await delays.next(claim.ttlMs);
      const sentMs = time.nowMs();
      let token: number | undefined;
      try {
        token = await contender.take(false, { timeoutMs: claim.ttlMs, signal });
      } catch (error) {
        if (isPermanent(error)) throw error;
        continue;
      }
      if (token === undefined) throw lockHeld('ABORTED', this.key);
      this.#lock = new HeldLock(contender, token, sentMs);
      if (this.isRegistered) return;
    }
  }

  #lose(reason: unknown): void {
    if (this.signal.aborted) return;
    this.#ended.abort(reason);
    this.#released ??= Promise.resolve();
    this.#onGone();
    const message = `the key ${JSON.stringify(this.key)} is no longer registered: ${reason}`;
    process.emitWarning(message, { code: 'CASHE_REGISTRATION_LOST' });
  }
}
