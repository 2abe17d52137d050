/**
 * Relates the time of one pass to the moments at which its shards were frozen. Wall clocks decide,
 * so that a Unix expiry reads the same in the pass and in the shard. The coordinator's monotonic
 * clock limits the harm of a wrong wall clock.
 *
 * Shards have different cluster times, and are frozen at different moments. A pass runs at the Unix
 * time of the last freeze. TTLs and the clocks of hashes are converted to that time when they are
 * read, and back when a shard repeats the effects.
 */

export interface FreezeTime {
  /** The Unix time of the freeze, by the clock of the shard's leader. */
  readonly wallMs: number;
  /** It began between these times of the coordinator's monotonic clock. */
  readonly earliestMs: number;
  readonly latestMs: number;
}

/** Keys and hash fields are converted by different rules. */
type Expiring = 'key' | 'field';

/** Wall clocks that differ by more are not trusted. */
const SKEW_MS_MAX = 250;
/** Cluster time and its offset to the wall clock are whole milliseconds. */
const ROUNDING_MS = 3;

export class PassClock {
  /** The Unix time of the pass: that of the shard which was frozen last. */
  readonly wallMs: number;
  readonly #frozen: ReadonlyMap<number, FreezeTime>;
  readonly #nowMs: number;

  /** `ownWallMs` applies while no shard is frozen. */
  constructor(frozen: ReadonlyMap<number, FreezeTime>, nowMs: number, ownWallMs: number) {
    const wallTimes = Array.from(frozen.values(), ({ wallMs }) => wallMs);
    this.wallMs = wallTimes.length > 0 ? Math.max(...wallTimes) : ownWallMs;
    this.#frozen = frozen;
    this.#nowMs = nowMs;
  }

  /**
   * How far the shard's frozen time is behind `wallMs`. Fields expire by this time during the pass,
   * which keys do not, so their lag never exceeds the time that has really passed.
   */
  lagOf(group: number, what: Expiring): number {
    const frozen = this.#frozen.get(group);
    if (frozen === undefined) return 0;
    const passedMs = Math.ceil(this.#nowMs - frozen.earliestMs);
    const marginMs = what === 'key' ? SKEW_MS_MAX : ROUNDING_MS;
    return Math.min(this.wallMs - frozen.wallMs, passedMs + marginMs);
  }

  /**
   * What to add to a TTL that moves into the shard. It is 0 unless the shard's wall clock is
   * measurably ahead of another's, so that the same Unix expiry would come too soon.
   *
   * The coordinator knows only during which round trip each freeze began, so it cannot notice a
   * difference that is shorter than those round trips. A moved key thus expires early by at most
   * the difference between the two wall clocks, and never by more than the two round trips,
   * including their waits for the freeze, plus ROUNDING_MS.
   */
  extensionOf(group: number, what: Expiring): number {
    const target = this.#frozen.get(group);
    if (target === undefined) return 0;
    let extensionMs = 0;
    for (const [other, source] of this.#frozen) {
      const gainMs = this.lagOf(group, what) - this.lagOf(other, what);
      if (gainMs + ROUNDING_MS >= source.earliestMs - target.latestMs) continue;
      extensionMs = Math.max(extensionMs, Math.ceil(source.latestMs - target.earliestMs) - gainMs);
    }
    return extensionMs;
  }
}
