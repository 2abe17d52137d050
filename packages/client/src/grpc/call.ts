/**
 * One call with all its attempts. A failed attempt is repeated if it had no effect, or if the
 * protos say that a repeat is safe. Such a call also follows a new leader without waiting for the
 * old one, which may hang.
 */
import { transferMs } from '@cashe/codec';
import type { ClusterClient, Metadata } from '@cashe/proto';
import { isTransient, RpcError } from '../admin/rpc-error.js';
import { Backoff } from '../core/connections/backoff.js';
import { CasheError } from '../core/error.js';
import { coreDefaults } from '../core/options.js';
import { realTimers } from '../core/real-timers.js';
import { timeoutMsDefault } from '../options/connect-options.js';
import { randomFraction, randomId } from '../platform/unpatched.js';
import { callErrorOf, rpcErrorOf, trailerOf } from './failure.js';
import type { NodeLink } from './node-link.js';
import type { Request } from './request.js';
import type { Router } from './router.js';
import type { Method } from './schema.js';
import type { Window } from './window.js';

/** A call that has waited is not sent in the last part of its time, only to end in doubt. */
const SENDING_SHARE = 1 / 5;
/** A request counts as one more call in the window for each of these. */
const WEIGHT_BYTES = 64 * 1024;

/** Starts one attempt. */
export type Attempt<T> = (
  channel: ClusterClient,
  metadata: Metadata,
  leftMs: number,
) => { readonly result: Promise<T>; cancel(): void };

export class Call {
  readonly method: Method;
  readonly request: Request;
  /** The address of the latest attempt. */
  address = '';
  /** Ends the current wait or attempt. */
  interrupt: () => void = () => undefined;
  readonly #router: Router;
  readonly #metadata: Metadata;
  readonly #timeoutMs: number;
  #deadlineMs: number;
  #cancellation: { readonly code: 'ABORTED' | 'CLOSED'; readonly cause: unknown } | undefined;
  #mayHaveApplied = false;

  constructor(method: Method, request: Request, router: Router, given: CallSettings) {
    const { metadata, timeoutMs, defaultTimeoutMs } = given;
    this.method = method;
    this.request = request;
    this.#router = router;
    this.#metadata = metadata;
    this.#timeoutMs = timeoutMs ?? defaultTimeoutMs + request.waitMs + transferMs(request.bytes);
    this.#deadlineMs = realTimers.nowMs() + this.#timeoutMs;
    if (metadata.get('cashe-cut-off').length === 0) metadata.set('cashe-cut-off', 'fail');
    if (method.effect === 'keyed' && metadata.get('idempotency-key').length === 0) {
      metadata.set('idempotency-key', randomId());
      metadata.set('cashe-unique-key', 'true');
    }
  }

  cancel(code: 'ABORTED' | 'CLOSED', cause?: unknown): void {
    this.#cancellation ??= { code, cause };
    this.interrupt();
  }

  throwIfCancelled(): void {
    if (this.#cancellation === undefined) return;
    const { code, cause } = this.#cancellation;
    const message = code === 'CLOSED' ? 'the client was closed' : 'the call was aborted';
    const { key } = this.request;
    throw this.#mayHaveApplied
      ? new CasheError('UNKNOWN_OUTCOME', message, { outcome: 'unknown', cause, key })
      : new CasheError(code, message, { outcome: 'notCommitted', cause, key });
  }

  errorOf(failure: RpcError): CasheError {
    const outcome = this.#mayHaveApplied ? 'unknown' : 'notCommitted';
    const isCommitted = failure.outcome === 'committed' && this.method.effect !== 'read';
    return callErrorOf(failure, isCommitted ? 'committed' : outcome, this.request.key);
  }

  async runWithin<T>(window: Window, attempt: Attempt<T>): Promise<T> {
    const weight = 1 + Math.floor(this.request.bytes / WEIGHT_BYTES);
    const ticket = { weight, isAdmitted: false, onAdmitted: () => this.interrupt() };
    window.enter(ticket);
    try {
      const sendingMs = SENDING_SHARE * Math.min(this.#timeoutMs, timeoutMsDefault);
      if (!ticket.isAdmitted) await this.#sleep(this.#timeoutMs - sendingMs);
      if (ticket.isAdmitted) return await this.run(attempt);
      this.throwIfCancelled();
      const message = 'the call was not sent, because too many earlier calls are open';
      throw this.errorOf(new RpcError('', 'DEADLINE_EXCEEDED', message));
    } finally {
      window.leave(ticket);
    }
  }

  async run<T>(attempt: Attempt<T>): Promise<T> {
    const { resendMinMs, resendMaxMs } = coreDefaults;
    const backoff = new Backoff(resendMinMs, resendMaxMs, { fraction: randomFraction });
    let failure: RpcError | undefined;
    let failed: NodeLink | undefined;
    for (;;) {
      this.throwIfCancelled();
      const group = this.#router.groupOf(this.request);
      const link = this.#router.pick(group, failed);
      if (link === undefined) {
        const outage = this.#router.outage();
        failure = outage.failure;
        if (outage.isFinal) throw this.errorOf(failure);
      } else {
        // The node that has just connected may be one that ignores idempotency keys.
        if (failure && this.#mayHaveApplied && !this.#isRepeatable) throw this.errorOf(failure);
        const { authorization } = link;
        const ended = await this.#send(attempt, link, group);
        if (!(ended instanceof RpcError)) return ended.response;
        this.throwIfCancelled();
        // A timeout says little about the cause, so it never replaces an earlier error.
        if (ended.status !== 'DEADLINE_EXCEEDED' || ended.outcome || !failure) failure = ended;
        const hasNewToken =
          ended.status === 'UNAUTHENTICATED' && (await link.renewToken(authorization));
        if (!hasNewToken && !this.#mayRepeat(ended)) throw this.errorOf(failure);
        if (ended.status === 'UNAVAILABLE') this.#router.leaveIfCutOff(link, ended);
        failed = link;
      }
      await this.#sleep(Math.min(backoff.nextMs(), this.#leftMs));
      this.throwIfCancelled();
      if (this.#leftMs <= resendMinMs) throw this.errorOf(failure);
    }
  }

  get #leftMs(): number {
    return this.#deadlineMs - realTimers.nowMs();
  }

  get #isRepeatable(): boolean {
    const { effect } = this.method;
    return effect === 'keyed' ? this.#router.keyTtlMs > 0 : effect !== 'write';
  }

  #mayRepeat(failure: RpcError): boolean {
    if (failure.outcome === 'committed' || (this.#mayHaveApplied && !this.#isRepeatable))
      return false;
    // A node responds just before the deadline, unless it has shortened a long one.
    if (failure.status === 'DEADLINE_EXCEEDED') return this.#leftMs > 1_000;
    const isOverQuota = trailerOf(failure.cause, 'cashe-temporary') === 'true';
    return isTransient(failure) || failure.status === 'ABORTED' || isOverQuota;
  }

  async #send<T>(
    attempt: Attempt<T>,
    link: NodeLink,
    group: number,
  ): Promise<{ readonly response: T } | RpcError> {
    const router = this.#router;
    const metadata = this.#metadata.clone();
    if (link.authorization !== undefined && metadata.get('authorization').length === 0) {
      metadata.set('authorization', link.authorization);
    }
    const [term, keyExpiryMs] = [router.termOf(group), realTimers.nowMs() + router.keyTtlMs / 2];
    this.address = link.address;
    const { result, cancel } = attempt(link.channel!, metadata, this.#leftMs);
    const follow = (): void => {
      if (this.#isRepeatable && router.termOf(group) > term && router.pick(group) !== link)
        cancel();
    };
    this.interrupt = cancel;
    router.listeners.add(follow);
    link.bytesInFlight += this.request.bytes;
    try {
      return { response: await result };
    } catch (error) {
      const failure = error instanceof RpcError ? error : rpcErrorOf(error, link.address);
      if (failure.status === 'UNAVAILABLE' && !failure.outcome) link.noteDrop();
      if (this.method.effect === 'read' || failure.outcome === 'notCommitted') return failure;
      this.#mayHaveApplied = true;
      // A repeat must arrive, even through a stalled node, before the shard forgets the key.
      if (this.method.effect === 'keyed')
        this.#deadlineMs = Math.min(this.#deadlineMs, keyExpiryMs);
      return failure;
    } finally {
      router.listeners.delete(follow);
      link.bytesInFlight -= this.request.bytes;
    }
  }

  #sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      const cancelTimer = realTimers.after(delayMs, resolve, true);
      this.interrupt = () => {
        cancelTimer();
        resolve();
      };
    });
  }
}

interface CallSettings {
  readonly metadata: Metadata;
  readonly timeoutMs: number | undefined;
  readonly defaultTimeoutMs: number;
}
