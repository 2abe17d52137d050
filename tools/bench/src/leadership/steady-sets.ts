/** Writes continuously and measures the longest gap between acknowledged sets. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Cashe } from '@cashe/client';

const settleMs = 10;

export class SteadySets {
  readonly #callers: readonly Promise<void>[];
  readonly #pauseMs: number;
  #stopped = false;
  #acknowledgedAtMs = performance.now();
  #gapMs = 0;
  #acknowledged = 0;
  #failed = 0;

  /** Each of the `callers` repeatedly sets its own key, pausing `pauseMs` between sets. */
  constructor(cashe: Cashe, callers: number, pauseMs: number) {
    this.#pauseMs = pauseMs;
    this.#callers = Array.from({ length: callers }, (_, caller) => this.#run(cashe, caller));
  }

  get acknowledged(): number {
    return this.#acknowledged;
  }

  get failed(): number {
    return this.#failed;
  }

  /** Returns the longest gap since the last call, including one that is still ongoing. */
  takeGapMs(): number {
    const gapMs = Math.max(this.#gapMs, performance.now() - this.#acknowledgedAtMs);
    this.#gapMs = 0;
    return gapMs;
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#callers);
  }

  async #run(cashe: Cashe, caller: number): Promise<void> {
    while (!this.#stopped) {
      try {
        await cashe.set(`steady:${caller}`, 'x');
        this.#note();
      } catch {
        this.#failed += 1;
        await sleep(settleMs);
      }
      if (this.#pauseMs > 0) await sleep(this.#pauseMs);
    }
  }

  #note(): void {
    const nowMs = performance.now();
    this.#gapMs = Math.max(this.#gapMs, nowMs - this.#acknowledgedAtMs);
    this.#acknowledgedAtMs = nowMs;
    this.#acknowledged += 1;
  }
}
