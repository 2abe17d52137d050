/**
 * Measures how long a queue's requests take once they have started, and what share of them misses
 * its deadline. Nodes and clients shed load by these two values.
 * See docs/internals/requests.md#overload.
 */

/** A request is never shed while it has more than this share of its time left. */
export const RESERVE_SHARE_MAX = 0.75;

const PERIOD_MS_MIN = 100;
/** `overload` takes this long to fall from 1 to 0, because misses come in waves. */
const DECAY_MS = 7_000;

/**
 * Time is divided into periods. Each ends when a request that started in it succeeds, so an outage
 * of any length lies within one. The meter uses the lower measurement of the last two periods.
 */
export class LoadMeter {
  /** The recent time from the start of a request to its result. */
  latencyMs = 0;
  #overload = 0;
  #periodStartMs = Number.NEGATIVE_INFINITY;
  #servedOps = 0;
  #missedOps = 0;
  #lastLatencyMs = 0;
  #lastMissedShare = 0;

  /** The share of ops, from 0 to 1, that keep missing their deadline while others are served. */
  overload(nowMs: number): number {
    return Math.max(0, this.#overload - (nowMs - this.#periodStartMs) / DECAY_MS);
  }

  missed(opCount: number): void {
    this.#missedOps += opCount;
  }

  served(opCount: number, startedMs: number, nowMs: number): void {
    this.#servedOps += opCount;
    if (opCount === 0 || startedMs < this.#periodStartMs) return;
    if (nowMs - this.#periodStartMs >= PERIOD_MS_MIN) this.#endPeriod(nowMs - startedMs, nowMs);
  }

  #endPeriod(latencyMs: number, nowMs: number): void {
    const missedShare = this.#missedOps / (this.#missedOps + this.#servedOps);
    const before = this.overload(nowMs);
    this.#overload = Math.max(before, (before + Math.min(missedShare, this.#lastMissedShare)) / 2);
    this.latencyMs = Math.min(latencyMs, this.#lastLatencyMs);
    this.#lastLatencyMs = latencyMs;
    this.#lastMissedShare = missedShare;
    this.#periodStartMs = nowMs;
    this.#servedOps = 0;
    this.#missedOps = 0;
  }
}
