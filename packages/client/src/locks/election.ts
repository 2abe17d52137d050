/**
 * Leader election built on locks. The holder of the lock with the election's name is the leader,
 * and the lock's value contains its candidate name.
 */
import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import {
  CANDIDATE_BYTES_MAX,
  CasheError,
  type CasheErrorCode,
  candidateOf,
  followHolder,
  type HolderState,
  holderValue,
  invalid,
  type LockWaitQueues,
  lockClaim,
  RetryDelays,
  sleep,
  type Time,
} from '@cashe/engine/api';
import { abortWith, endable } from '../calls/iterators.js';
import type { CallOptions } from '../calls/options.js';
import { textOf } from '../calls/values.js';
import type { Watching } from '../streams/options.js';
import { Contender, type LockClient } from './contender.js';
import { isLockQuotaError, tryToAcquire } from './lock.js';
import type { ElectOptions, Leadership, Lock } from './options.js';

/** Errors that retrying cannot fix. */
const PERMANENT_ERRORS: ReadonlySet<CasheErrorCode> = new Set<CasheErrorCode>([
  'INVALID_ARGUMENT',
  'TOO_LARGE',
  'PERMISSION_DENIED',
  'CLUSTER_MISMATCH',
  'CLOSED',
]);

type Watch = (options: { readonly key: string; readonly signal: AbortSignal }) => Watching<string>;

interface Candidacy {
  readonly key: string;
  readonly candidate: string;
  readonly ttlMs: number;
  readonly stop: AbortSignal;
}

/** The elections in which one client takes part. */
export class Elections {
  readonly #client: LockClient;
  readonly #time: Time;
  readonly #waitQueues: LockWaitQueues;
  readonly #watch: Watch;
  readonly #closed: AbortController = new AbortController();
  readonly #campaigns: Set<Promise<unknown>> = new Set();

  constructor(client: LockClient, waitQueues: LockWaitQueues, watch: Watch) {
    this.#client = client;
    this.#time = waitQueues.time;
    this.#waitQueues = waitQueues;
    this.#watch = watch;
  }

  /**
   * Campaigns repeatedly, until `lead` finishes while still leader or the campaign is cancelled.
   */
  elect<T>(
    key: string,
    lead: (leadership: Leadership) => T | Promise<T>,
    { candidate = `${hostname()}:${process.pid}`, signal }: ElectOptions,
    ttlMs: number,
  ): Promise<T | undefined> {
    if (typeof candidate !== 'string' || Buffer.byteLength(candidate) > CANDIDATE_BYTES_MAX) {
      throw invalid(`candidate must be a string of at most ${CANDIDATE_BYTES_MAX} bytes`);
    }
    const elected = this.#campaign({ key, candidate, ttlMs, stop: this.#stopSignal(signal) }, lead);
    this.#campaigns.add(elected);
    const forget = (): boolean => this.#campaigns.delete(elected);
    elected.then(forget, forget);
    return elected;
  }

  /** Returns the current leader's candidate name, or undefined if there is no leader. */
  async elected(key: string, options: CallOptions): Promise<string | undefined> {
    return candidateOf((await this.#read(key, options)).holder);
  }

  async #read(key: string, options: CallOptions): Promise<HolderState> {
    const { found, revision, value } = await this.#client.opsWith(options).read(key);
    return { holder: found ? textOf(key, value) : undefined, revision };
  }

  /**
   * Yields the current leader and each change, until the signal is aborted or the client closes.
   */
  follow(key: string, signal?: AbortSignal): AsyncIterableIterator<string | undefined> {
    return endable((ended) => {
      abortWith(ended, signal);
      abortWith(ended, this.#closed.signal);
      const stop = ended.signal;
      const read = (): Promise<HolderState> => this.#read(key, { signal: stop });
      const changes = this.#watch({ key, signal: stop });
      return followHolder(changes, () => readPersistently(this.#time, stop, read), stop);
    });
  }

  /**
   * Cancels all campaigns. Resolves when the leaders among them have resigned, or after `withinMs`.
   */
  end(withinMs: number): Promise<unknown> | undefined {
    const details = { outcome: 'notCommitted' } as const;
    this.#closed.abort(new CasheError('CLOSED', 'the client is being closed', details));
    return settledWithin(this.#time, [...this.#campaigns], withinMs);
  }

  #stopSignal(signal: AbortSignal | undefined): AbortSignal {
    const closed = this.#closed.signal;
    return signal === undefined ? closed : AbortSignal.any([closed, signal]);
  }

  async #campaign<T>(
    candidacy: Candidacy,
    lead: (leadership: Leadership) => T | Promise<T>,
  ): Promise<T | undefined> {
    const { key, stop } = candidacy;
    for (let isNew = true; ; isNew = false) {
      const lock = await this.#acquire(candidacy, isNew);
      if (lock === undefined) return undefined;
      const signal = AbortSignal.any([lock.signal, stop]);
      try {
        if (stop.aborted) return undefined;
        const result = await lead({ key, token: lock.token, signal });
        if (!lock.signal.aborted) return result;
      } catch (error) {
        if (!isAbortError(signal, error)) throw error;
      } finally {
        // Release only after `lead` has returned, so that two leaders never overlap. If the release
        // fails, the lock expires.
        await lock.release().catch(() => false);
      }
    }
  }

  /**
   * Waits to acquire the election's lock. Returns undefined if the campaign is cancelled first. If
   * the shard has reached its limit on locks, a new candidate throws, so that the caller finds out.
   * A candidate that has already led or waited retries instead, so that a brief spike in the number
   * of locks does not end its campaign.
   */
  async #acquire(
    { key, candidate, ttlMs, stop }: Candidacy,
    isNew: boolean,
  ): Promise<Lock | undefined> {
    let isEstablished = !isNew;
    const time = this.#time;
    const waiter = this.#waitQueues.createWaiter(key, stop);
    const delays = new RetryDelays(time, stop);
    const newContender = (): Contender =>
      new Contender(
        this.#client,
        lockClaim(key, ttlMs, holderValue(randomUUID(), candidate)),
        time,
      );
    let contender = newContender();
    let wasHeld = false;
    try {
      while (!stop.aborted) {
        const limits = { deadlineMs: time.nowMs() + ttlMs, signal: stop, wasHeld };
        try {
          const lock = await tryToAcquire(contender, limits);
          if (lock !== undefined) return lock;
          isEstablished = true;
          wasHeld = true;
          await waiter.next(Number.POSITIVE_INFINITY);
        } catch (error) {
          if (!stop.aborted && isPermanent(error)) throw error;
          if (!isEstablished && isLockQuotaError(error)) throw error;
          // With the same id, the late cleanup of this attempt could release the next one's lock.
          contender = newContender();
          wasHeld = false;
          await delays.next(ttlMs);
        }
      }
      return undefined;
    } finally {
      waiter.end();
    }
  }
}

/** Resolves when all tasks have settled, or after `withinMs`. Returns undefined without tasks. */
export function settledWithin(
  time: Time,
  tasks: readonly Promise<unknown>[],
  withinMs: number,
): Promise<unknown> | undefined {
  if (tasks.length === 0) return undefined;
  const isOver = new AbortController();
  const late = sleep(time, withinMs, isOver.signal);
  return Promise.race([Promise.allSettled(tasks), late]).finally(() => isOver.abort());
}

/** Reads a lock's holder, retrying transient errors until `stop` is aborted. */
export async function readPersistently(
  time: Time,
  stop: AbortSignal,
  read: () => Promise<HolderState>,
): Promise<HolderState> {
  const delays = new RetryDelays(time, stop);
  while (!stop.aborted) {
    try {
      return await read();
    } catch (error) {
      if (!stop.aborted && isPermanent(error)) throw error;
    }
    await delays.next(Number.POSITIVE_INFINITY);
  }
  return { holder: undefined, revision: 0 };
}

export function isPermanent(error: unknown): boolean {
  return !(error instanceof CasheError) || PERMANENT_ERRORS.has(error.code);
}

/** Whether the error is only the result of the signal being aborted. */
function isAbortError(signal: AbortSignal, error: unknown): boolean {
  if (!signal.aborted) return false;
  if (error === signal.reason) return true;
  if (error instanceof CasheError) return error.code === 'ABORTED' || error.code === 'CLOSED';
  return error instanceof Error && error.name === 'AbortError';
}
