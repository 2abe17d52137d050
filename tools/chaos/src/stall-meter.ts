/**
 * How long this process stood still meanwhile: on a busy machine its own loop may wait for seconds,
 * and what it then sees late was not late.
 */
export class StallMeter {
  readonly #timer: NodeJS.Timeout;
  #lastMs = performance.now();
  #stalledMs = 0;

  constructor(lookMs = 100) {
    this.#timer = setInterval(() => this.#look(lookMs), lookMs);
  }

  /** Ends the measurement. */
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
