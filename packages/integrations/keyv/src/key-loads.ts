/**
 * Matches one key's `set` calls with this process's misses. Keyv does not say which miss a `set`
 * belongs to, so it gets the guard of the oldest one that it may belong to.
 * See docs/internals/caching.md#keyv.
 */

/** A load token, or the revision of an entry that counts as a miss. A failed read has neither. */
export type Guard = string | number | undefined;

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
/** After this many rejected values in a row, all different, loads are not expected to agree. */
const DISAGREEMENTS_MAX = 10;

export class KeyLoads {
  /** The content of the rejected `set` that has last deleted the key, until it has a value. */
  deletedFor: string | undefined;
  readonly #loadMsMax: number;
  #misses: Miss[] = [];
  /** Misses without a `set`. Some never get one, because their query fails or finds nothing. */
  #open = 0;
  #openSinceMs = 0;
  #sets = 0;
  #lastContent: string | undefined;
  #equalSets = 0;
  #disagreements = 0;

  constructor(loadMsMax: number) {
    this.#loadMsMax = loadMsMax;
  }

  get expectsSet(): boolean {
    return this.#open > 0;
  }

  get neverAgrees(): boolean {
    return this.#disagreements >= DISAGREEMENTS_MAX;
  }

  /** Whether no load can still be running. */
  isOver(nowMs: number): boolean {
    return nowMs - (this.#misses.at(-1)?.lastMs ?? -Infinity) > this.#loadMsMax;
  }

  missed(guard: Guard, nowMs: number): void {
    this.#forgetBefore(nowMs - this.#loadMsMax);
    if (this.#open === 0) {
      this.#misses = [];
      this.#openSinceMs = nowMs;
    }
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

  /** Counts an expected `set`, and returns its guard. */
  guardFor(content: string): Guard {
    this.#open -= 1;
    this.#sets += 1;
    this.#equalSets = content === this.#lastContent ? this.#equalSets + 1 : 1;
    this.#lastContent = content;
    // If more loads agree than a miss had rivals, one of them began with that miss or after it.
    const proven = this.#misses.findLast(
      ({ rivals, setsBefore }) => Math.min(this.#equalSets, this.#sets - setsBefore) > rivals,
    );
    return (proven ?? this.#misses[0])?.guard;
  }

  settled(isStored: boolean): void {
    this.#disagreements = isStored || this.#equalSets > 1 ? 0 : this.#disagreements + 1;
    if (isStored) this.deletedFor = undefined;
  }

  #forgetBefore(timeMs: number): void {
    this.#misses = this.#misses.filter(({ lastMs }) => lastMs >= timeMs);
    const recent = this.#misses.reduce((sum, { count }) => sum + count, 0);
    // Without agreement, one failed query would keep a key uncached for as long as it is read.
    const isStuck = this.neverAgrees && this.#openSinceMs < timeMs;
    this.#open = isStuck ? 0 : Math.min(this.#open, recent);
  }
}
