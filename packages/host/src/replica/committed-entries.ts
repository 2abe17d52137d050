/**
 * A queue of committed entries, applied in bounded steps so that the event loop stays responsive.
 */
import type { Entry } from '@cashe/raft';

export class CommittedEntries {
  #entries: Entry[] = [];
  #head = 0;
  /** Total data bytes of the queued entries. */
  bytes = 0;

  get hasSome(): boolean {
    return this.#head < this.#entries.length;
  }

  add(entries: readonly Entry[]): void {
    for (const entry of entries) {
      this.#entries.push(entry);
      this.bytes += entry.data.length;
    }
  }

  clear(): void {
    this.#entries = [];
    this.#head = 0;
    this.bytes = 0;
  }

  /**
   * Applies entries for up to `unitsMax` units of work: one per 64 bytes plus a constant per entry,
   * or about one per op. Also checks `isOver` after each entry, because code that is not yet
   * JIT-compiled is many times slower.
   */
  apply(unitsMax: number, isOver: () => boolean, apply: (entry: Entry) => void): number {
    let units = unitsMax;
    let count = 0;
    while (units > 0 && this.hasSome) {
      const entry = this.#entries[this.#head] as Entry;
      this.#head += 1;
      this.bytes -= entry.data.length;
      units -= 16 + (entry.data.length >> 6);
      count += 1;
      apply(entry);
      if (isOver()) break;
    }
    if (!this.hasSome) this.clear();
    else if (this.#head * 2 >= this.#entries.length) this.#forgetApplied();
    return count;
  }

  /** Compacts the array, because under load the queue may never become empty. */
  #forgetApplied(): void {
    this.#entries.splice(0, this.#head);
    this.#head = 0;
  }
}
