/** Charges the response of one unary gRPC or REST call to the output budget until it is sent. */

import type { SettledOp } from '@cashe/client/handlers';
import type { Origin } from '@cashe/codec';
import { realClock, realScheduler } from '../../system/real-time.js';
import { overQuota } from './failure.js';
import type { OutputAccount, OutputBudget } from './output-budget.js';

/**
 * A waiting call keeps its stream and request in memory, so only one may wait per this many bytes
 * of the budget. Only on a node with little memory is that below the default limit on calls.
 */
const BYTES_PER_WAITER = 24 * 1024;
const WAITERS_MIN = 1024;

/** The stream or socket on which a call's response is sent. */
export interface ResponseStream {
  /** Calls `listener` once the response is sent or the stream has closed, which may be at once. */
  onEnded(listener: () => void): void;
  /** Closes the stream because its client does not read. */
  drop(): void;
}

export class CallOutput {
  readonly #budget: OutputBudget;
  readonly #account: OutputAccount;
  #wake: (() => void) | undefined;

  constructor(budget: OutputBudget, origin: Origin, stream: ResponseStream, onDrop: () => void) {
    this.#budget = budget;
    this.#account = budget.open(origin, {
      onRoom: () => this.#wake?.(),
      onDropped: () => {
        onDrop();
        stream.drop();
      },
    });
    stream.onEnded(() => {
      this.#account.close();
      this.#wake?.();
    });
  }

  /**
   * Charges results, or returns false if they must be dropped and read again after `room`. A call
   * that already holds results never waits, because it could deadlock with others.
   */
  take(settled: readonly SettledOp[]): boolean {
    const account = this.#account;
    const bytes = resultBytesOf(settled);
    const mayWait = account.unsentBytes === 0 && settled.every(({ kind }) => kind !== 'written');
    if (mayWait && !account.admit(bytes)) return false;
    account.update(account.unsentBytes + bytes);
    return true;
  }

  room(deadlineMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const bytesMax = this.#budget.options.bytesMax();
      const giveUp = (): void => {
        this.#account.close();
        const limit = `the ${bytesMax} bytes that this node has for them`;
        reject(overQuota(`unread responses fill ${limit}`));
      };
      if (this.#budget.waiters.size > Math.max(WAITERS_MIN, bytesMax / BYTES_PER_WAITER)) {
        giveUp();
        return;
      }
      const timer = realScheduler.after(Math.max(0, deadlineMs - realClock.nowMs()), giveUp);
      this.#wake = () => {
        timer.cancel();
        resolve();
      };
    });
  }
}

export function resultBytesOf(settled: readonly SettledOp[]): number {
  let bytes = 0;
  for (const op of settled) {
    if (op.kind === 'read') bytes += op.result.value.length;
    else if (op.kind === 'written') bytes += (op.previous?.value ?? op.result)?.length ?? 0;
  }
  return bytes;
}
