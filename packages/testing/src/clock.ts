import type { Scheduler, TimerHandle } from '@cashe/client/core';

interface Timer {
  readonly dueMs: number;
  readonly run: () => void;
  readonly handle: NodeJS.Timeout;
}

/** Steps of the event loop in which everything that is under way in this process is done. */
const TURNS = 8;

/** Goes on like any clock, and can be put forward: what is due by then happens, in order. */
export class TestClock implements Scheduler {
  readonly #timers: Set<Timer> = new Set();
  #aheadMs = 0;

  nowMs(): number {
    return performance.now() + this.#aheadMs;
  }

  defer(run: () => void): void {
    setImmediate(run);
  }

  schedule(delayMs: number, run: () => void): TimerHandle {
    return this.#start(delayMs, run);
  }

  cancel(timer: TimerHandle): void {
    this.#end(timer as Timer);
  }

  /** `isAwaited`: somebody waits for it, so the process stays. */
  after(delayMs: number, run: () => void, isAwaited = false): () => void {
    const timer = this.#start(Math.max(0, delayMs), run);
    if (!isAwaited) timer.handle.unref();
    return () => this.#end(timer);
  }

  async advance(ms: number): Promise<void> {
    if (!(ms >= 0)) throw new RangeError('a clock goes on by a number of milliseconds, never back');
    const endMs = this.nowMs() + Number(ms);
    await turns();
    for (let timer = this.#next(endMs); timer !== undefined; timer = this.#next(endMs)) {
      this.#aheadMs += Math.max(0, timer.dueMs - this.nowMs());
      this.#end(timer);
      timer.run();
      await turns();
    }
    this.#aheadMs += Math.max(0, endMs - this.nowMs());
  }

  #start(delayMs: number, run: () => void): Timer {
    const fire = (): void => {
      this.#end(timer);
      run();
    };
    const handle = setTimeout(fire, delayMs);
    const timer = { dueMs: this.nowMs() + delayMs, run, handle };
    this.#timers.add(timer);
    return timer;
  }

  #end(timer: Timer): void {
    clearTimeout(timer.handle);
    this.#timers.delete(timer);
  }

  /** The first that is due until then. */
  #next(untilMs: number): Timer | undefined {
    let next: Timer | undefined;
    for (const timer of this.#timers) {
      if (timer.dueMs <= untilMs && (next === undefined || timer.dueMs < next.dueMs)) next = timer;
    }
    return next;
  }
}

async function turns(): Promise<void> {
  for (let turn = 0; turn < TURNS; turn += 1) {
    await new Promise<void>((resolve) => {
      setImmediate(resolve);
    });
  }
}
