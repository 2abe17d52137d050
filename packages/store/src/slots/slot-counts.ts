/**
 * Counts the keys in each slot of each database. During a migration two groups hold the same keys,
 * and these counts tell in constant time how many of them a group serves.
 */
import { DATABASE_COUNT, EXTENDED_KEY_MARK, type KeyPlace, SLOT_COUNT } from '@cashe/codec';
import type { KeySlots } from './key-slots.js';

export class SlotCounts {
  readonly keySlots: KeySlots;
  /** By database: the keys whose slot a change of the key groups would alter. */
  readonly #changing: number[] = new Array<number>(DATABASE_COUNT).fill(0);
  /** A database's counts are allocated with its first key. */
  readonly #counts: (Int32Array | undefined)[] = Array.from({ length: DATABASE_COUNT });

  constructor(keySlots: KeySlots) {
    this.keySlots = keySlots;
  }

  get changing(): number {
    return this.#changing.reduce((sum, count) => sum + count);
  }

  change(key: KeyPlace, by: 1 | -1): void {
    const { bytes, keyStart } = key;
    const database = bytes[keyStart] === EXTENDED_KEY_MARK ? bytes[keyStart + 1]! : 0;
    this.#counts[database] ??= new Int32Array(SLOT_COUNT);
    this.#counts[database][this.keySlots.slotAt(key)]! += by;
    if (this.keySlots.isChangingAt(key)) this.#changing[database]! += by;
  }

  clear(database: number): void {
    this.#counts[database]?.fill(0);
    this.#changing[database] = 0;
  }

  /** Returns the number of the database's keys in the wanted slots. */
  count(database: number, isWanted: (slot: number) => boolean): number {
    const counts = this.#counts[database];
    return counts?.reduce((sum, count, slot) => (isWanted(slot) ? sum + count : sum), 0) ?? 0;
  }
}
