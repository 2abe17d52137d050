/** A latency histogram. */
import { build } from 'hdr-histogram-js';

const microsPerMs = 1_000;
/** Longer latencies are clamped to this value. */
const microsMax = 60_000_000;

export class Latencies {
  readonly #histogram = build({
    lowestDiscernibleValue: 1,
    highestTrackableValue: microsMax,
    numberOfSignificantValueDigits: 3,
  });

  note(ms: number): void {
    const micros = Math.round(ms * microsPerMs);
    this.#histogram.recordValue(Math.min(Math.max(micros, 1), microsMax));
  }

  get count(): number {
    return this.#histogram.totalCount;
  }

  get maxMs(): number {
    return this.#histogram.maxValue / microsPerMs;
  }

  percentileMs(percentile: number): number {
    // The histogram returns a bucket's upper bound, so cap the result at `maxMs`.
    return Math.min(this.#histogram.getValueAtPercentile(percentile) / microsPerMs, this.maxMs);
  }
}
