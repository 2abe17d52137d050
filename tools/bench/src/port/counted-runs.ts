/**
 * Makes a load that only accepts an op count, such as redis-benchmark, run for about a given time.
 */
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
   * Runs for about `seconds`, choosing the op count from the previous run's throughput. The first
   * call is the warm-up. It has no throughput to go by, so it repeats ever longer runs until the
   * time is used up.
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
