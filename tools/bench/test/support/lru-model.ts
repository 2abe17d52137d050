/**
 * A model of an exact read-through LRU cache, giving the expected hits and evictions for a trace.
 */
export class LruModel {
  requests = 0;
  hits = 0;
  evictions = 0;
  readonly #capacity: number;
  /** A Set iterates in insertion order, so the least recently used key comes first. */
  readonly #keys: Set<string> = new Set();

  /** A `capacity` of 0 means no limit. */
  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  /** Simulates a get followed by a set on a miss. Returns true on a hit. */
  request(key: string): boolean {
    this.requests += 1;
    const isHit = this.#keys.delete(key);
    this.#keys.add(key);
    if (isHit) this.hits += 1;
    else if (this.#capacity !== 0 && this.#keys.size > this.#capacity) this.#evict();
    return isHit;
  }

  #evict(): void {
    for (const coldest of this.#keys) {
      this.#keys.delete(coldest);
      this.evictions += 1;
      return;
    }
  }
}
