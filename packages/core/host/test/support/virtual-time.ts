import { VirtualTime } from '../../../../../tools/simulator/test/support/time.js';

/** More events than this at one point in time count as a livelock. */
const SPINS_MAX = 5_000;

/**
 * The simulator's virtual time, driven by async tests. Time passes only while a test waits, and the
 * in-memory disk I/O that an event starts completes before the next event runs.
 */
export class AsyncTime extends VirtualTime {
  #spins = 0;

  /** Runs until `done` returns true. Throws if that takes more than `withinMs` of virtual time. */
  async until(done: () => boolean, withinMs: number, what: string): Promise<void> {
    const endMs = this.nowMs + withinMs;
    while (!done()) {
      if (this.nextAtMs > endMs) throw new Error(`timed out waiting for ${what}`);
      if (this.nextAtMs > this.nowMs) this.#spins = 0;
      this.#spins += 1;
      if (this.#spins > SPINS_MAX) throw new Error(`livelock at ${this.nowMs} ms: ${what}`);
      this.step();
      await drainMicrotasks();
    }
  }

  /** Awaits a promise without advancing time, running only the events that are already due. */
  async settle<Value>(promise: Promise<Value>): Promise<Value> {
    let over = false;
    const end = (): void => {
      over = true;
    };
    promise.then(end, end);
    while (!over) {
      if (this.nextAtMs <= this.nowMs) this.step();
      await drainMicrotasks();
    }
    return promise;
  }

  async run(ms: number): Promise<void> {
    let over = false;
    this.after(ms, () => {
      over = true;
    });
    await this.until(() => over, ms, 'time to pass');
  }
}

function drainMicrotasks(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
