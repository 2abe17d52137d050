/**
 * How late a message of the leader arrives, by the cluster time that it carries and that others
 * carried a moment ago. Not by the estimate of that time (cluster-clock.ts), which never goes back:
 * beside a leader whose clock stood still, or is the slower one, it would call all messages late
 * for minutes, or for ever.
 */
/** Messages of so long are compared with each other, and with those of the same time before. */
const SPAN_MS = 100;
const NEVER = Number.NEGATIVE_INFINITY;

export class MessageDelay {
  #term = 0;
  #sinceMs = 0;
  /** By how much the leader's time is ahead of the local clock, at least: now and before. */
  #aheadMs = NEVER;
  #aheadBeforeMs = NEVER;

  /** A message of the leader of `term` carried `timeMs`. */
  observe(timeMs: number, term: number, nowMs: number): void {
    if (term < this.#term) return;
    if (term > this.#term) this.#aheadMs = NEVER;
    if (term > this.#term || nowMs - this.#sinceMs >= SPAN_MS) {
      this.#aheadBeforeMs = this.#aheadMs;
      this.#aheadMs = NEVER;
      this.#sinceMs = nowMs;
      this.#term = term;
    }
    this.#aheadMs = Math.max(this.#aheadMs, timeMs - nowMs);
  }

  /** 0 for the first of a term, and for one that does not say when it was sent. */
  of(timeMs: number, term: number, nowMs: number): number {
    if (timeMs === 0 || term !== this.#term) return 0;
    return Math.max(this.#aheadMs, this.#aheadBeforeMs) + nowMs - timeMs;
  }
}
