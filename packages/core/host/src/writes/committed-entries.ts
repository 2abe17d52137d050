/**
 * A queue of committed entries, applied in bounded steps so that the event loop stays responsive.
 */
import type { Entry } from '@cashe/raft';
import type { AppliedEntry, StateMachine } from '@cashe/store';

export class CommittedEntries {
  #entries: Entry[] = [];
  #head = 0;
  /** Total data bytes of the queued entries. */
  bytes = 0;
  readonly #admits: (entry: Entry) => boolean;
  #isHeld = false;

  /** If `admits` rejects the next entry, none is applied until `release`. */
  constructor(admits: (entry: Entry) => boolean = () => true) {
    this.#admits = admits;
  }

  /** Whether an entry is ready to be applied. */
  get hasReady(): boolean {
    return this.hasSome && !this.#isHeld;
  }

  release(): void {
    this.#isHeld = false;
  }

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
    while (units > 0 && this.hasReady) {
      const entry = this.#entries[this.#head] as Entry;
      this.#isHeld = !this.#admits(entry);
      if (this.#isHeld) break;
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

export function applyStored(store: StateMachine, entry: Entry): AppliedEntry | undefined {
  if (entry.kind === 'normal') return store.apply(entry.index, entry.data, undefined);
  store.skip(entry.index);
  return undefined;
}
