import { BATCH_BYTES_TARGET, type OpPayload, type ReadResult } from '@cashe/codec';
import { CasheError, type CasheOutcome, type Failure, OpLimitError } from '../error.js';
import type { LinkFailure } from '../ports.js';
import type { OpCall } from './op-call.js';

/**
 * Settles each call exactly once, and counts the unsettled calls for backpressure. `waitingOps` and
 * `waitingBytes` are sums over the unsettled calls that are not in a batch yet.
 */
export class CallLedger {
  /** If set, is called before a call fails. If it returns true, the call stays unsettled. */
  rescue: ((call: OpCall, failure: Failure) => boolean) | undefined;
  /** Number of unsettled calls. */
  openOps = 0;
  /** Number of unsettled calls whose `access` is not `read`. */
  openWrites = 0;
  waitingOps = 0;
  /** Number of waiting calls that count against `waitingOpsMax`. */
  limitedOps = 0;
  waitingBytes = 0;
  readonly #onRoom: () => void;
  readonly #outage: () => LinkFailure | undefined;

  constructor(onRoom: () => void, outage: () => LinkFailure | undefined) {
    this.#onRoom = onRoom;
    this.#outage = outage;
  }

  accept(call: OpCall): void {
    this.openOps += 1;
    if (call.access !== 'read') this.openWrites += 1;
    this.#count(call, 1);
  }

  /** Records that the call has been put into a batch. */
  sealed(call: OpCall): void {
    call.isWaiting = false;
    this.#release(call);
  }

  /** Records that the call has left its batch and is queued again. */
  unsealed(call: OpCall): void {
    call.isWaiting = true;
    this.#count(call, 1);
  }

  written(
    call: OpCall,
    revision: number,
    found: boolean,
    isApplied = true,
    payload?: OpPayload,
  ): void {
    if (this.succeeded(call))
      call.caller.onWritten(call.index, revision, found, isApplied, payload);
  }

  read(call: OpCall, result: ReadResult, ageMs: number): void {
    if (this.succeeded(call)) call.caller.onRead(call.index, result, ageMs);
  }

  /** Settles the call, but does not notify its caller. Returns false if it was settled before. */
  succeeded(call: OpCall): boolean {
    if (!this.#settle(call, 'committed')) return false;
    call.circuit?.responded();
    return true;
  }

  failed(call: OpCall, failure: Failure): void {
    if (this.rescue?.(call, failure) || !this.#settle(call, failure.outcome)) return;
    const { code, message, outcome, limit } = failure;
    const isTimeout = code === 'DEADLINE_EXCEEDED' || code === 'UNKNOWN_OUTCOME';
    const outage = isTimeout ? this.#outage() : undefined;
    const cause = outage && !message.includes(outage.message) ? ` (${outage.message})` : '';
    call.circuit?.failed(code);
    const { key } = call.op;
    const error = limit
      ? new OpLimitError(limit, message, key)
      : new CasheError(code, message + cause, { outcome, key });
    call.caller.onFailed(call.index, error);
  }

  #settle(call: OpCall, outcome: CasheOutcome): boolean {
    if (call.isSettled) return false;
    call.isSettled = true;
    call.outcome = outcome;
    this.openOps -= 1;
    if (call.access !== 'read') this.openWrites -= 1;
    if (call.isWaiting) this.#release(call);
    call.onSettled?.(call);
    return true;
  }

  #release(call: OpCall): void {
    this.#count(call, -1);
    this.#onRoom();
  }

  #count(call: OpCall, change: 1 | -1): void {
    this.waitingOps += change;
    this.waitingBytes += change * chargeOf(call);
    if (!call.isPart || call.caller.countsOnlyBytes !== true) this.limitedOps += change;
  }
}

/** A call counts as at most one full batch, so that a few large calls cannot fill the queue. */
export function chargeOf({ bytes }: Pick<OpCall, 'bytes'>): number {
  return Math.min(bytes, BATCH_BYTES_TARGET);
}
