/** How long calls took. */
import { build } from 'hdr-histogram-js';

const microsPerMs = 1_000;
/** A call that takes longer counts as this. */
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
    // A percentile is the upper end of its bucket, which can be above the largest value in it.
    return Math.min(this.#histogram.getValueAtPercentile(percentile) / microsPerMs, this.maxMs);
  }
}
