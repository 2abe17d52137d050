import type { RaftConfig } from '../../src/types.js';

/** A node's clock and its tick schedule. Ticks fire on time, or late and in a burst. */
export class TickClock {
  readonly #time: () => number;
  readonly #offset: number;
  readonly #rate: number;
  readonly #tickMs: number;
  readonly #lateTicksMax: number;
  #nextTick = 0;

  /** `time` returns the true time in ticks, which is also this clock's unit. */
  constructor(
    time: () => number,
    offset: number,
    rate: number,
    { tickMs, lateTicksMax }: Pick<RaftConfig, 'tickMs' | 'lateTicksMax'>,
  ) {
    this.#time = time;
    this.#offset = offset;
    this.#rate = rate;
    this.#tickMs = tickMs;
    this.#lateTicksMax = lateTicksMax;
  }

  nowMs(): number {
    return this.#now() * this.#tickMs;
  }

  /**
   * Consumes a due tick, which the caller must then run. A burst has at most `lateTicksMax` ticks.
   */
  takeTick(): boolean {
    const now = this.#now();
    if (now < this.#nextTick) return false;
    this.#nextTick = Math.max(this.#nextTick + 1, now + 2 - this.#lateTicksMax);
    return true;
  }

  #now(): number {
    return this.#offset + this.#time() * this.#rate;
  }
}
