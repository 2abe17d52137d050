/**
 * Lets a busy leader form larger log entries, or larger ReadIndex rounds. Each of these costs every
 * replica a message and a loop iteration, whatever it holds. With many clients that each send one
 * op, starting them at once would spend most of the cluster's CPU time on that overhead.
 *
 * So while many requests wait for a quorum, new ones wait for them, at most until the next tick.
 * That pays only if the quorum responds quickly. A leader with distant followers never waits.
 *
 * The leader also prefers ordinary rounds to early ones while it is busy or commits in under 2 ms,
 * because extra rounds then cost more CPU time than they save in latency.
 */

/** With fewer requests in flight, latency matters more than CPU time, and nothing waits. */
const BUSY_MIN = 8;
/** The quorum counts as near for NEAR_FOR_MS after it has responded within NEAR_MS. */
const NEAR_MS = 8;
const NEAR_FOR_MS = 10_000;

export class Pacing {
  readonly #enough: number;
  readonly #quickMs: number;
  #isDue = false;
  #quickUntilMs = Number.NEGATIVE_INFINITY;
  #nearUntilMs = Number.NEGATIVE_INFINITY;
  #startedCount = 0;
  /** The request being timed, as the value of `#startedCount` after it; 0 if there is none. */
  #timedCount = 0;
  #timedSinceMs = 0;

  /**
   * Requests stop waiting once `queued` reaches `enough`, because a larger batch gains little. If
   * the quorum responds within `quickMs`, they wait even behind a single request in flight.
   */
  constructor(enough: number, quickMs = 0) {
    this.#quickMs = quickMs;
    this.#enough = enough;
  }

  tick(): void {
    this.#isDue = true;
  }

  /** Whether the queued requests should wait. If not, start them and call `started`. */
  holds(inFlight: number, queued: number, nowMs: number): boolean {
    if (this.#timedCount > 0 && this.#startedCount - inFlight >= this.#timedCount) {
      if (nowMs - this.#timedSinceMs <= NEAR_MS) this.#nearUntilMs = nowMs + NEAR_FOR_MS;
      if (nowMs - this.#timedSinceMs < this.#quickMs) this.#quickUntilMs = nowMs + NEAR_FOR_MS;
      this.#timedCount = 0;
    }
    const isBusy = inFlight >= (nowMs < this.#quickUntilMs ? 1 : BUSY_MIN) && queued < this.#enough;
    if (isBusy && !this.#isDue && nowMs < this.#nearUntilMs) return true;
    this.#isDue = false;
    return false;
  }

  started(count: number, nowMs: number): void {
    this.#startedCount += count;
    if (this.#timedCount > 0 || count === 0) return;
    this.#timedCount = this.#startedCount;
    this.#timedSinceMs = nowMs;
  }
}
