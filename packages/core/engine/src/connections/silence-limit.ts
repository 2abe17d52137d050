/**
 * How long a client keeps a silent connection open. If every commit takes longer than that, no
 * response ever arrives, whatever the caller's timeout. So the limit doubles whenever it has cut
 * off a request that still had time, until the connections have responded promptly for a while.
 */
import type { CoreOptions } from '../options.js';

/** With default options, the limit then exceeds the longest timeout that a node grants. */
const FACTOR_MAX = 16;

export class SilenceLimit {
  readonly #msMin: number;
  #ms: number;
  #silentAtMs = Number.NEGATIVE_INFINITY;

  constructor({ silenceMs, silenceMaxMs }: CoreOptions) {
    this.#msMin = Math.max(silenceMs, silenceMaxMs);
    this.#ms = this.#msMin;
  }

  /** Returns the limit for a connection that is silent now. */
  whileSilent(nowMs: number): number {
    if (nowMs - this.#silentAtMs > this.#ms) this.#ms = this.#msMin;
    this.#silentAtMs = nowMs;
    return this.#ms;
  }

  double(): void {
    this.#ms = Math.min(2 * this.#ms, FACTOR_MAX * this.#msMin);
  }
}
