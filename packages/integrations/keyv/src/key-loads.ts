/**
 * Matches one key's `set` calls with this process's misses. Keyv does not say which miss a `set`
 * belongs to, so it gets the guard of the oldest one that it may belong to.
 * See docs/internals/caching.md#keyv.
 */

/** What a miss has seen. After a failed read it is empty, and lets nothing be stored. */
export interface Guard {
  readonly loadToken?: string | undefined;
  /** That of an entry which counts as a miss, and so has no token. */
  readonly revision?: number | undefined;
  /** That of the key's witness. */
  readonly generation?: string | undefined;
  /** Whether this process has had no other miss or `set` of the key since. */
  readonly isOnlyMiss?: boolean;
}

interface Miss {
  readonly guard: Guard;
  readonly firstMs: number;
  /** How many earlier misses were still waiting for their `set`. */
  readonly rivals: number;
  readonly setsBefore: number;
  /** These two include the later misses that were merged into this one. */
  count: number;
  lastMs: number;
}

/** Beyond this many, misses that are close in time are merged, which keeps about as many again. */
const EXACT_MISSES_MAX = 128;

export class KeyLoads {
  readonly #loadMsMax: number;
  #misses: Miss[] = [];
  /** Misses without a `set`. Some never get one, because their query fails or finds nothing. */
  #open = 0;
  #sets = 0;
  #lastContent: string | undefined;
  #equalSets = 0;

  constructor(loadMsMax: number) {
    this.#loadMsMax = loadMsMax;
  }

  missed(guard: Guard, nowMs: number): void {
    this.#forgetBefore(nowMs - this.#loadMsMax);
    if (this.#open === 0) this.#misses = [];
    const last = this.#misses.length < EXACT_MISSES_MAX ? undefined : this.#misses.at(-1);
    if (last !== undefined && nowMs - last.firstMs < this.#loadMsMax / EXACT_MISSES_MAX) {
      last.count += 1;
      last.lastMs = nowMs;
    } else {
      const [rivals, setsBefore] = [this.#open, this.#sets];
      this.#misses.push({ guard, rivals, setsBefore, count: 1, firstMs: nowMs, lastMs: nowMs });
    }
    this.#open += 1;
  }

  /** Counts a `set`, and returns its guard, unless no load can be running. */
  guardFor(content: string, nowMs: number): Guard | undefined {
    this.#forgetBefore(nowMs - this.#loadMsMax);
    if (this.#open === 0) return undefined;
    this.#open -= 1;
    this.#sets += 1;
    this.#equalSets = content === this.#lastContent ? this.#equalSets + 1 : 1;
    this.#lastContent = content;
    // If more loads agree than a miss had rivals, one of them began with that miss or after it.
    const proven = this.#misses.findLast(
      ({ rivals, setsBefore }) => Math.min(this.#equalSets, this.#sets - setsBefore) > rivals,
    );
    const { guard, setsBefore } = proven ?? this.#misses[0]!;
    return { ...guard, isOnlyMiss: this.#misses.length === 1 && this.#sets === setsBefore + 1 };
  }

  #forgetBefore(timeMs: number): void {
    this.#misses = this.#misses.filter(({ lastMs }) => lastMs >= timeMs);
    const recent = this.#misses.reduce((sum, { count }) => sum + count, 0);
    this.#open = Math.min(this.#open, recent);
  }
}
