/** Relates a replica's cluster time to Unix time, for expiries that clients give as dates. */
import type { Clock } from '../ports.js';
import type { ClusterClock } from './cluster-clock.js';

/**
 * The offset between wall time and cluster time is kept until it is off by this much, so that an
 * absolute expiry reads back exactly as it was set.
 */
const WALL_DRIFT_MS_MAX = 100;

export class WallOffset {
  readonly #clock: Clock;
  readonly #clusterClock: ClusterClock;
  #offsetMs = Number.NEGATIVE_INFINITY;
  #followsLeader = false;

  constructor(clock: Clock, clusterClock: ClusterClock) {
    this.#clock = clock;
    this.#clusterClock = clusterClock;
  }

  /**
   * Adopts the leader's offset, so that an absolute expiry reads the same on every replica.
   * Undefined returns to this node's own wall clock.
   */
  follow(offsetMs: number | undefined): void {
    this.#followsLeader = offsetMs !== undefined;
    if (offsetMs !== undefined) this.#offsetMs = offsetMs;
  }

  /** Unix time minus cluster time. */
  ms(): number {
    if (this.#followsLeader) return this.#offsetMs;
    const clock = this.#clock;
    const offsetMs = Math.round(clock.wallMs()) - this.#clusterClock.stamp(clock.nowMs());
    if (Math.abs(offsetMs - this.#offsetMs) > WALL_DRIFT_MS_MAX) this.#offsetMs = offsetMs;
    return this.#offsetMs;
  }
}
