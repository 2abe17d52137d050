/** Picks about SAMPLES_PER_SECOND of a stream of events. The others cost one decrement each. */
const SAMPLES_PER_SECOND = 200;

export class Sampler {
  readonly #random: () => number;
  /** The mean number of events per sample. */
  #interval = 1;
  /** The number of events from the previous sample to the next, and how many of them remain. */
  #gap = 1;
  #untilSample = 1;
  /** The events of the current second up to the latest sample. */
  #events = 0;
  #samples = 0;

  constructor(random: () => number) {
    this.#random = random;
  }

  /** Counts an event. If this returns true, the caller must `take` the sample. */
  isDue(): boolean {
    return --this.#untilSample === 0;
  }

  /** Returns the number of events that the sample stands for. */
  take(): number {
    const weight = this.#gap;
    this.#events += weight;
    // Far more samples than planned means a burst after a quiet second: sample less often.
    if (++this.#samples % (2 * SAMPLES_PER_SECOND) === 0) this.#interval *= 16;
    this.#drawGap();
    return weight;
  }

  /** Call this once per second. Returns that second's events, and adapts the interval. */
  tick(): number {
    const events = this.#events + this.#gap - this.#untilSample;
    this.#events = 0;
    this.#samples = 0;
    this.#interval = Math.max(1, Math.ceil(events / SAMPLES_PER_SECOND));
    this.#drawGap();
    return events;
  }

  /** The gap is random, because a fixed one could always hit the same op of a repeating pattern. */
  #drawGap(): void {
    this.#gap = 1 + Math.floor(this.#random() * (2 * this.#interval - 1));
    this.#untilSample = this.#gap;
  }
}
