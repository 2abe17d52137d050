/**
 * Measures write availability: the longest gap between acknowledged writes in each phase of a run.
 */
export class Availability {
  readonly #longestMs: Map<string, number> = new Map();
  /**
   * The phases that were active since the last acknowledged write. The current gap counts toward
   * all of them.
   */
  #since: Set<string>;
  #current: string;
  #lastMs: number;

  constructor(current: string, nowMs: number) {
    this.#current = current;
    this.#since = new Set([current]);
    this.#lastMs = nowMs;
  }

  /** The longest gap in ms, by phase name. */
  get longestMs(): ReadonlyMap<string, number> {
    return this.#longestMs;
  }

  /** Starts a new phase. A gap that spans several phases is attributed to each of them. */
  enter(name: string): void {
    this.#current = name;
    this.#since.add(name);
  }

  acknowledged(nowMs: number): void {
    const gapMs = nowMs - this.#lastMs;
    for (const name of this.#since) {
      if (gapMs > (this.#longestMs.get(name) ?? 0)) this.#longestMs.set(name, gapMs);
    }
    this.#lastMs = nowMs;
    if (this.#since.size > 1) this.#since = new Set([this.#current]);
  }
}
