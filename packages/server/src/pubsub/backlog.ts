/**
 * Runs pub/sub work in order, and yields to the event loop after a fixed amount of work, so that a
 * large fan-out cannot delay Raft. Until then, work runs synchronously if nothing is queued.
 */
import type { Scheduler } from '@cashe/host';
import type { PubSubLimits } from './limits.js';
import { ByteQueue } from './queue.js';

export class Backlog {
  readonly #scheduler: Scheduler;
  readonly #limits: PubSubLimits;
  readonly #isReady: () => boolean;
  readonly #queue = new ByteQueue<() => void>();
  #steps = 0;
  #isScheduled = false;
  #isRunning = false;

  /** Work is held while `isReady` returns false. Call `resume` when that may have changed. */
  constructor(scheduler: Scheduler, limits: PubSubLimits, isReady: () => boolean) {
    this.#scheduler = scheduler;
    this.#limits = limits;
    this.#isReady = isReady;
  }

  /** Returns false, and drops the work, if the backlog is full. */
  add(bytes: number, work: () => void): boolean {
    if (this.#queue.bytes >= this.#limits.backlogBytesMax) return false;
    this.#queue.push(work, bytes);
    this.resume();
    return true;
  }

  /** Adds work even if the backlog is full, unless the same function is already last in it. */
  addMarker(work: () => void): void {
    if (this.#queue.last === work) return;
    this.#queue.push(work, 0);
    this.resume();
  }

  /** The work done since the last yield to the event loop, in steps of about 0.2 µs. */
  get steps(): number {
    return this.#steps;
  }

  charge(steps: number): void {
    this.#steps += steps;
    if (this.#steps >= this.#limits.turnStepsMax) this.yield();
  }

  resume(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    try {
      while (!this.#queue.isEmpty && !this.#isScheduled && this.#isReady()) this.#queue.shift()();
    } finally {
      this.#isRunning = false;
    }
  }

  /** Postpones all work until the next iteration of the event loop. */
  yield(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#scheduler.defer(() => {
      this.#isScheduled = false;
      this.#steps = 0;
      this.resume();
    });
  }
}
