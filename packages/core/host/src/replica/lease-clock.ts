/**
 * The clock by which a leader's lease runs out. It advances with the monotonic clock, and also when
 * the wall clock gets ahead of that, as after the machine was suspended. A lease thus ends when
 * either clock says so, and a wrong wall clock can only shorten it.
 *
 * The host adds three rules to those of Raft's lease.ts:
 *
 * - It checks the lease when it takes the read index, against this clock, which also counts a
 *   suspension of the machine.
 * - If a restarted voter's state or log enables leases, it waits for the longest possible grant
 *   before it votes.
 * - When leases are switched off, a voter could apply that change, restart and vote before the
 *   leader applies it. So the leader uses no lease between appending and applying any settings
 *   change, or before applying an entry of its own term.
 */
import type { Clock } from '../ports.js';

/** The wall clock has a resolution of 1 ms, so it seems to get ahead by less than this. */
const WALL_NOISE_MS = 2;

export class LeaseClock {
  readonly #clock: Clock;
  /** The lowest value of wall time minus monotonic time since the wall clock last jumped ahead. */
  #offsetMs = Number.POSITIVE_INFINITY;
  /** The sum of all that the wall clock has gained. */
  #gainedMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Converts a fresh reading of the monotonic clock. */
  at(nowMs: number): number {
    const offsetMs = this.#clock.wallMs() - nowMs;
    const gainMs = offsetMs - this.#offsetMs;
    if (gainMs >= WALL_NOISE_MS) this.#gainedMs += gainMs;
    if (gainMs >= WALL_NOISE_MS || gainMs < 0) this.#offsetMs = offsetMs;
    return nowMs + this.#gainedMs;
  }
}
