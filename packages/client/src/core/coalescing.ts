/**
 * Keeps the calls of a busy client together where there are several groups. One group answers all
 * callers at once, and so they call again at once. Several answer one after the other, and what
 * follows each answer goes to all of them: batches crumble until each has an op or two, and costs a
 * message, an entry and a sync all the same. So new calls wait a moment for the answers that are
 * still to come (docs/performance.md, "What groups of keys cost"), and longer where they would only
 * wait in the queues of busy nodes instead.
 */
import type { CallLedger } from './call-ledger.js';
import type { Ports, TimerHandle } from './ports.js';

/** With fewer calls under way nobody is short of processor time, and none waits. */
const BUSY_OPS_MIN = 32;
/** A batch of this size gains nothing by growing. */
const ENOUGH_BYTES = 32 * 1024;
/** However busy nodes are, calls wait at most so many times `gatherMs`. */
const STRETCH_MAX = 10;
/** And longer than once only while each has so many times the wait until its deadline. */
const TIME_TO_SPARE = 10;
/** Of each answer in the mean. */
const NEWEST_WEIGHT = 1 / 8;

export class Coalescer {
  readonly #ports: Pick<Ports, 'clock' | 'scheduler'>;
  readonly #gatherMs: number;
  readonly #onOver: () => void;
  #timer: TimerHandle | undefined;
  #isOver = false;
  /** Unanswered when the last calls left: a group that is slow or away is waited for once only. */
  #lateOps = 0;
  #queuedMs = 0;
  /** Of the calls since the last ones left. */
  #earliestMs = Infinity;

  constructor(ports: Pick<Ports, 'clock' | 'scheduler'>, gatherMs: number, onOver: () => void) {
    this.#ports = ports;
    this.#gatherMs = gatherMs;
    this.#onOver = onOver;
  }

  called(deadlineMs: number): void {
    if (deadlineMs < this.#earliestMs) this.#earliestMs = deadlineMs;
  }

  /** Another node leads: what goes there again has waited long enough. */
  forgetQueues(): void {
    this.#queuedMs = 0;
  }

  /** An answer took so much longer than it has to. */
  answered(queuedMs: number): void {
    const boundedMs = Math.min(queuedMs, STRETCH_MAX * this.#gatherMs);
    this.#queuedMs += NEWEST_WEIGHT * (boundedMs - this.#queuedMs);
  }

  /** Whether nothing leaves yet. To be asked again after each answer, and at `onOver`. */
  holds({ openOps, waitingBytes, waitingOps }: CallLedger, groups: number): boolean {
    if (groups <= 1 || this.#gatherMs === 0) return false;
    const sentOps = openOps - waitingOps;
    const isSmall = waitingOps > 0 && waitingBytes < groups * ENOUGH_BYTES;
    if (isSmall && openOps >= BUSY_OPS_MIN && sentOps > this.#lateOps && !this.#isOver) {
      if (this.#timer === undefined) this.#wait(this.#gatherMs);
      return true;
    }
    if (this.#isOver || sentOps < this.#lateOps) this.#lateOps = sentOps;
    this.end();
    return false;
  }

  /** For `gatherMs`, after which calls have waited for `waitedMs`. */
  #wait(waitedMs: number): void {
    const { clock, scheduler } = this.#ports;
    this.#timer = scheduler.schedule(this.#gatherMs, () => {
      const hasTime = this.#earliestMs - clock.nowMs() > TIME_TO_SPARE * this.#queuedMs;
      this.#isOver = waitedMs >= this.#queuedMs || !hasTime;
      if (this.#isOver) this.#onOver();
      else this.#wait(waitedMs + this.#gatherMs);
    });
  }

  end(): void {
    if (this.#timer !== undefined) this.#ports.scheduler.cancel(this.#timer);
    this.#earliestMs = Infinity;
    this.#timer = undefined;
    this.#isOver = false;
  }
}
