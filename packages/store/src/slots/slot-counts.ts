/**
 * Counts the keys in each slot of each database. During a migration two groups hold the same keys,
 * and these counts tell in constant time how many of them a group serves.
 */
import {
  DATABASE_COUNT,
  EXTENDED_KEY_MARK,
  type KeyPlace,
  SLOT_COUNT,
  slotOfKeyAt,
} from '@cashe/codec';

export class SlotCounts {
  /** A database's counts are allocated with its first key. */
  readonly #counts: (Int32Array | undefined)[] = Array.from({ length: DATABASE_COUNT });

  change({ bytes, keyStart, keyEnd }: KeyPlace, by: 1 | -1): void {
    const database = bytes[keyStart] === EXTENDED_KEY_MARK ? bytes[keyStart + 1]! : 0;
    this.#counts[database] ??= new Int32Array(SLOT_COUNT);
    this.#counts[database][slotOfKeyAt(bytes, keyStart, keyEnd)]! += by;
  }

  clear(database: number): void {
    this.#counts[database]?.fill(0);
  }

  /** Returns the number of the database's keys in the wanted slots. */
  count(database: number, isWanted: (slot: number) => boolean): number {
    const counts = this.#counts[database];
    return counts?.reduce((sum, count, slot) => (isWanted(slot) ? sum + count : sum), 0) ?? 0;
  }
}
