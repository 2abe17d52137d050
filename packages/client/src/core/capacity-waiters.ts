import type { Scheduler } from './ports.js';

interface CapacityWaiter {
  readonly deadlineMs: number;
  run(hasRoom: boolean): void;
}

/** Backpressure: callbacks that wait until the core can accept more ops. */
export class CapacityWaiters {
  readonly #scheduler: Scheduler;
  #waiting: CapacityWaiter[] = [];

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  add(deadlineMs: number, run: (hasRoom: boolean) => void): void {
    this.#waiting.push({ deadlineMs, run });
  }

  /** Wakes all waiters, because capacity is available. */
  release(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const { run } of waiting) this.#scheduler.defer(() => run(true));
  }

  expire(nowMs: number): void {
    const late = this.#waiting.filter(({ deadlineMs }) => deadlineMs <= nowMs);
    if (late.length === 0) return;
    this.#waiting = this.#waiting.filter(({ deadlineMs }) => deadlineMs > nowMs);
    for (const { run } of late) this.#scheduler.defer(() => run(false));
  }
}
