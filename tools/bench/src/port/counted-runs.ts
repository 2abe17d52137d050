/** Adapts a load that runs for a number of ops to runs of about a given duration. */
import type { Work } from '../rounds/trial.js';

export class CountedRuns {
  readonly #countMin: number;
  readonly #run: (count: number) => Promise<Work>;
  #rate = 0;

  constructor(countMin: number, run: (count: number) => Promise<Work>) {
    this.#countMin = countMin;
    this.#run = run;
  }

  /**
   * Sizes the run by the rate of the previous one. The first call is the warm-up, which has no
   * rate yet and repeats growing runs until the time is over.
   */
  async run(seconds: number): Promise<Work> {
    if (this.#rate > 0) return this.#once(seconds);
    let work = await this.#once(0);
    for (let spent = work.seconds; spent < 0.8 * seconds; spent += work.seconds) {
      work = await this.#once(Math.min(seconds - spent, 4 * spent));
    }
    return work;
  }

  async #once(seconds: number): Promise<Work> {
    const work = await this.#run(Math.max(this.#countMin, Math.round(this.#rate * seconds)));
    this.#rate = work.ops / work.seconds;
    return work;
  }
}
