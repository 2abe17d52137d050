import type { Scheduler } from './ports.js';

interface CapacityWaiter {
  readonly deadlineMs: number;
  run(hasRoom: boolean): void;
}

/** Those who wait until there is room for more ops (R35). */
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

  /** There is room. */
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
