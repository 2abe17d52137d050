/** Committed entries on their way into the state machine, in bounded steps (R34). */
import type { Entry } from '@cashe/raft';

export class CommittedEntries {
  #entries: Entry[] = [];
  #head = 0;
  /** Of their data. */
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
   * Units of work: one per 64 bytes of entry plus a constant; about one per op. `isOver` is asked
   * after each entry, since code that has just begun to run takes many times as long.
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

  /** There may always be some that wait: no more than those are kept beside them. */
  #forgetApplied(): void {
    this.#entries.splice(0, this.#head);
    this.#head = 0;
  }
}
