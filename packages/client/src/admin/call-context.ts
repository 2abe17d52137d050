/** The deadline and the cancellation of one admin call, across all its attempts. */

import { CasheError } from '../core/error.js';
import { realTimers } from '../core/real-timers.js';
import { watchSignal } from '../platform/time.js';
import { RpcError } from './rpc-error.js';

export class CallContext {
  /** True while a write may be in progress on a node. */
  isWriteInFlight = false;
  readonly #timeoutMs: number;
  readonly #signal: AbortSignal | undefined;
  readonly #closed: AbortSignal;
  #deadlineMs = 0;

  constructor(timeoutMs: number, signal: AbortSignal | undefined, closed: AbortSignal) {
    this.#timeoutMs = timeoutMs;
    this.#signal = signal;
    this.#closed = closed;
    this.restartTimeout();
  }

  get remainingMs(): number {
    return this.#deadlineMs - realTimers.nowMs();
  }

  restartTimeout(): void {
    this.#deadlineMs = realTimers.nowMs() + this.#timeoutMs;
  }

  throwIfCancelled(): void {
    if (!this.#closed.aborted && !this.#signal?.aborted) return;
    const [code, message] = this.#closed.aborted
      ? (['CLOSED', 'the client was closed'] as const)
      : (['ABORTED', 'the call was aborted'] as const);
    const cause: unknown = this.#signal?.reason;
    throw this.isWriteInFlight
      ? new CasheError('UNKNOWN_OUTCOME', message, { outcome: 'unknown', cause })
      : new CasheError(code, message, { outcome: 'notCommitted', cause });
  }

  /** Rejects with an RpcError after `limitMs`, and with a CasheError if the call is cancelled. */
  async wait<T>(work: Promise<T>, endpoint: string, limitMs: number): Promise<T> {
    let interrupt = (): void => undefined;
    const interrupted = new Promise<never>((_, reject) => {
      interrupt = () => reject(new RpcError(endpoint, 'DEADLINE_EXCEEDED', 'timed out'));
    });
    const signals = [this.#closed, this.#signal];
    const unwatches = signals.map((signal) => signal && watchSignal(signal, interrupt));
    if (signals.some((signal) => signal?.aborted)) interrupt();
    const cancelTimer = Number.isFinite(limitMs)
      ? realTimers.after(limitMs, interrupt, true)
      : undefined;
    try {
      return await Promise.race([interrupted, work]);
    } catch (error) {
      this.throwIfCancelled();
      throw error;
    } finally {
      cancelTimer?.();
      for (const unwatch of unwatches) unwatch?.();
    }
  }

  /** Sleeps for `delayMs`, but not past the deadline. Throws if the call is cancelled. */
  async sleep(delayMs: number): Promise<void> {
    const never = new Promise<void>(() => undefined);
    await this.wait(never, '', Math.min(delayMs, this.remainingMs)).catch(() => undefined);
    this.throwIfCancelled();
  }
}
