/**
 * Measures how long this process's own event loop stalled, so that CPU starvation on a busy machine
 * is not blamed on the server.
 */
export class StallMeter {
  readonly #timer: NodeJS.Timeout;
  #lastMs = performance.now();
  #stalledMs = 0;

  constructor(pollMs = 100) {
    this.#timer = setInterval(() => this.#look(pollMs), pollMs);
  }

  /** Stops measuring and returns the total stall in ms. */
  end(): number {
    clearInterval(this.#timer);
    this.#look(0);
    return this.#stalledMs;
  }

  #look(expectedMs: number): void {
    const nowMs = performance.now();
    this.#stalledMs += Math.max(0, nowMs - this.#lastMs - expectedMs);
    this.#lastMs = nowMs;
  }
}
