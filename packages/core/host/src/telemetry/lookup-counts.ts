/** A replica's cache hits and misses, including those of stale reads, and its CROSSSLOT errors. */
export class LookupCounts {
  #hits = 0;
  #misses = 0;
  #crossSlots = 0;

  get hits(): number {
    return this.#hits;
  }
  get misses(): number {
    return this.#misses;
  }
  get crossSlots(): number {
    return this.#crossSlots;
  }

  count(found: boolean): void {
    if (found) this.#hits += 1;
    else this.#misses += 1;
  }

  countCrossSlot(): void {
    this.#crossSlots += 1;
  }

  add(hits: number, misses: number): void {
    this.#hits += hits;
    this.#misses += misses;
  }

  /** Restores earlier counts, because the lookups since then will be repeated. */
  rewind(hits: number, misses: number): void {
    this.#hits = hits;
    this.#misses = misses;
  }
}
