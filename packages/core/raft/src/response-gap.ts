/**
 * How long a live peer has recently been silent between two responses. The adaptive timeout has a
 * limit, because it delays failovers. This has none: it only makes a leader wait for a peer that is
 * slow all the time. See docs/internals/consensus.md#slow-nodes.
 */
import { MEMORY_TICKS } from './adaptive-timeout.js';

/** The fastest decay per tick, so that a very long gap is still known when it next occurs. */
const DECAY_TICKS_MAX = 1 / 4;

export class ResponseGap {
  readonly #heartbeatTicks: number;
  #ticks: number;

  constructor(heartbeatTicks: number, ticks: number = 0) {
    this.#heartbeatTicks = heartbeatTicks;
    this.#ticks = ticks;
  }

  get ticks(): number {
    return Math.max(this.#ticks, this.#heartbeatTicks);
  }

  /**
   * A gap at most doubles the estimate, so one outage does not look like slowness. It counts in
   * full up to `expectedTicks`.
   */
  record(ticks: number, expectedTicks: number): void {
    const ticksMax = Math.max(2 * this.ticks, expectedTicks);
    this.#ticks = Math.max(this.#ticks, Math.min(ticks, ticksMax));
  }

  tick(): void {
    this.#ticks -= Math.min(this.#ticks / MEMORY_TICKS, DECAY_TICKS_MAX);
  }
}
