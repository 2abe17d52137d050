/**
 * Measures the event loop's delay by the lateness of the host's ticks, so that it needs no timer.
 */
import { createHistogram, type RecordableHistogram } from 'node:perf_hooks';
import type { Sample } from './instruments.js';

const WINDOW_MS = 30_000;
const PERCENTILES: Readonly<Record<string, number>> = { p50: 50, p99: 99, max: 100 };

export class LoopDelay {
  /** In µs, plus one because a histogram cannot hold 0. */
  #current: RecordableHistogram = createHistogram();
  #previous: RecordableHistogram = createHistogram();
  #windowEndMs = 0;

  record(delayMs: number, nowMs: number): void {
    if (nowMs >= this.#windowEndMs) {
      [this.#current, this.#previous] = [this.#previous, this.#current];
      this.#current.reset();
      this.#windowEndMs = nowMs + WINDOW_MS;
    }
    this.#current.record(1 + Math.max(0, Math.round(delayMs * 1000)));
  }

  /** In seconds, the higher of the current and the previous window, so no scrape misses a spike. */
  samples(): Sample[] {
    return Object.entries(PERCENTILES).map(([stat, rank]) => {
      const highest = Math.max(1, this.#current.percentile(rank), this.#previous.percentile(rank));
      return { labels: { stat }, value: (highest - 1) / 1e6 };
    });
  }
}
