/**
 * A transaction that meets a migration's hand-off or leader transfer is sent again, and needs a few
 * more spans. This tells migrations how long to rest, so that it does not meet the next one too.
 *
 * Others yield to spans for the same reason:
 * - A change of the key groups rests before each move of keys.
 * - After a replica move begins, the next one waits for twice the length of a rest.
 * - Leaders are not rebalanced within a rest after another change of leader.
 */

/** Spans are forgotten after this long, and no rest is longer. */
const REST_MS_MAX = 4_000;
/** Two spans, and the time that other writes get after each. */
const REST_FACTOR = 4;

export class SpanPace {
  #durationMs = 0;
  #endedMs: number = Number.NEGATIVE_INFINITY;

  ended(durationMs: number, nowMs: number): void {
    // A span that sends its transactions back is short, and must not end the rest.
    this.#durationMs = Math.max(durationMs, this.#durationMs / 2);
    this.#endedMs = nowMs;
  }

  restMs(nowMs: number): number {
    if (nowMs - this.#endedMs > REST_MS_MAX) return 0;
    return Math.min(REST_FACTOR * this.#durationMs, REST_MS_MAX);
  }
}
