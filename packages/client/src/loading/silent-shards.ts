/**
 * Lets the reads of one cached function skip the shards that do not respond, whether or not the
 * client has a circuit breaker. Unlike that breaker, it probes in the background, so no call waits
 * for a probe.
 */

/** A shard counts as down once reads have waited this long without any response. */
const SILENCE_MS_MAX = 1_000;

interface Shard {
  pending: number;
  /** The latest response, or the start of the wait for one. */
  sinceMs: number;
  hasFailed: boolean;
}

export class SilentShards {
  readonly #time: { nowMs(): number };
  readonly #groupOf: (key: string) => number;
  readonly #shards: Shard[] = [];

  constructor(time: { nowMs(): number }, groupOf: (key: string) => number) {
    this.#time = time;
    this.#groupOf = groupOf;
  }

  /** Takes a read that returns undefined in an outage. Returns that at once if one is known. */
  read<T>(key: string, read: () => T | Promise<T>): T | Promise<T> | undefined {
    const [group, nowMs] = [this.#groupOf(key), this.#time.nowMs()];
    this.#shards[group] ??= { pending: 0, sinceMs: nowMs, hasFailed: false };
    const shard = this.#shards[group];
    if (shard.pending === 0) shard.sinceMs = nowMs;
    const isDown = shard.hasFailed || nowMs - shard.sinceMs >= SILENCE_MS_MAX;
    if (isDown && shard.pending > 0) return undefined;
    const ended = (hasFailed: boolean): void => {
      shard.pending--;
      shard.hasFailed = hasFailed;
      shard.sinceMs = this.#time.nowMs();
    };
    const reading = Promise.resolve(read());
    shard.pending++;
    reading.then(
      (found) => ended(found === undefined),
      () => ended(false),
    );
    return isDown ? undefined : reading;
  }
}
