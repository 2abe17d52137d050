/** Estimates the most used keys from weighted samples, in bounded memory. */
import { type Bytes, detached } from '@cashe/codec';

export interface KeyRate {
  /** The key as the store holds it, which also encodes its Redis database. */
  readonly key: Bytes;
  readonly readsPerSecond: number;
  readonly writesPerSecond: number;
}

interface Score {
  reads: number;
  writes: number;
}

/** When this many keys are tracked, all but the `KEYS_KEPT` hottest are forgotten. */
const KEYS_MAX = 1_024;
const KEYS_KEPT = 256;
/** Scores are multiplied by this every second, so that rates cover about the last five seconds. */
export const RATE_DECAY = 0.8;
const SCORE_MIN = 0.1;

export class HotKeys {
  #scores = new Map<Bytes, Score>();

  /** `weight` is the number of ops that the sample stands for. */
  add(key: Bytes, isWrite: boolean, weight: number): void {
    let score = this.#scores.get(key);
    if (score === undefined) {
      if (this.#scores.size >= KEYS_MAX) this.#scores = new Map(this.#ranked(KEYS_KEPT));
      score = { reads: 0, writes: 0 };
      this.#scores.set(detached(key), score);
    }
    if (isWrite) score.writes += weight;
    else score.reads += weight;
  }

  /** Call this once per second. Returns the rates of the hottest keys, and decays all scores. */
  tick(countMax: number): KeyRate[] {
    const rates = this.#ranked(countMax).map(([key, { reads, writes }]) => ({
      key,
      readsPerSecond: reads * (1 - RATE_DECAY),
      writesPerSecond: writes * (1 - RATE_DECAY),
    }));
    for (const [key, score] of this.#scores) {
      score.reads *= RATE_DECAY;
      score.writes *= RATE_DECAY;
      if (score.reads + score.writes < SCORE_MIN) this.#scores.delete(key);
    }
    return rates;
  }

  #ranked(countMax: number): [Bytes, Score][] {
    const all = [...this.#scores];
    return all.sort(([, a], [, b]) => b.reads + b.writes - a.reads - a.writes).slice(0, countMax);
  }
}
