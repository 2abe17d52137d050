/**
 * Measures the event loop's delay by the lateness of the host's ticks, so that it needs no timer.
 */
import { createHistogram, type RecordableHistogram } from 'node:perf_hooks';
import type { Sample } from './instruments.js';

const WINDOW_MS = 30_000;
/**
 * A stalled loop does not tick, so one sample per stall would vanish among the punctual ticks. A
 * stall counts once for each such interval, which is how often an idle node ticks.
 */
const STALL_SAMPLE_MS = 50;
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
    const sample = 1 + Math.max(0, Math.round(delayMs * 1000));
    const count = Math.max(1, Math.floor(Math.min(delayMs, WINDOW_MS) / STALL_SAMPLE_MS));
    for (let left = count; left > 0; left--) this.#current.record(sample);
  }

  /** In seconds, the higher of the current and the previous window, so no scrape misses a spike. */
  samples(): Sample[] {
    return Object.entries(PERCENTILES).map(([stat, rank]) => {
      const highest = Math.max(1, this.#current.percentile(rank), this.#previous.percentile(rank));
      return { labels: { stat }, value: (highest - 1) / 1e6 };
    });
  }
}
