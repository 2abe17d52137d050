/**
 * Counts the keys in each slot of each database. During a migration two groups hold the same keys,
 * and these counts tell in constant time how many of them a group serves. After a change of the key
 * groups, a pass over the records counts again in the background. Flushed records never count.
 */
import {
  DATABASE_COUNT,
  EXTENDED_KEY_MARK,
  IDEMPOTENCY_DATABASE,
  type KeySpan,
  SLOT_COUNT,
} from '@cashe/codec';
import type { KeySlots } from './key-slots.js';

interface CountedRecords {
  /** One past the highest record number. */
  end(): number;
  /** Undefined for a record that does not count. */
  keyOf(record: number): KeySpan | undefined;
}

/** Above every record number. */
const NO_PASS = 2 ** 31 - 1;

export class SlotCounts {
  keySlots: KeySlots;
  readonly #records: CountedRecords;
  /** A database's counts are allocated with its first key. */
  readonly #counts: (Int32Array | undefined)[] = Array.from({ length: DATABASE_COUNT });
  /** By database: the keys whose slot a change of the key groups would alter. */
  readonly #changing: number[] = new Array<number>(IDEMPOTENCY_DATABASE + 1).fill(0);
  /** Records from this one on are missing from `#changing`. */
  #next = NO_PASS;
  /** Whether they are missing from `#counts` too. */
  #recountsSlots = false;

  constructor(keySlots: KeySlots, records: CountedRecords) {
    this.keySlots = keySlots;
    this.#records = records;
  }

  get isCounting(): boolean {
    return this.#next !== NO_PASS;
  }

  /** A lower bound while `isCounting`. */
  get changing(): number {
    return this.#changing.reduce((sum, count) => sum + count);
  }

  /** `movesKeys` is false if every stored key keeps its slot. */
  regroup(keySlots: KeySlots, movesKeys: boolean): void {
    this.keySlots = keySlots;
    this.#recountsSlots ||= movesKeys;
    if (this.#recountsSlots) this.#counts.fill(undefined);
    this.#changing.fill(0);
    this.#next = this.#recountsSlots || keySlots.hasNext ? 1 : NO_PASS;
  }

  /** Continues the pass, if there is one. */
  step(recordsMax: number): void {
    const end = this.#records.end();
    for (let left = recordsMax; this.#next < end; left--) {
      if (left === 0) return;
      const key = this.#records.keyOf(this.#next++);
      if (key !== undefined) this.#add(key, this.#recountsSlots ? 1 : 0, 1);
    }
    this.#next = NO_PASS;
    this.#recountsSlots = false;
  }

  change(record: number, key: KeySpan, by: 1 | -1): void {
    if (record < this.#next) this.#add(key, by, by);
    else if (!this.#recountsSlots) this.#add(key, by, 0);
  }

  clear(database: number): void {
    this.#counts[database]?.fill(0);
    this.#changing[database] = 0;
  }

  /** Returns the number of the database's keys in the wanted slots. Finishes a recount first. */
  count(database: number, isWanted: (slot: number) => boolean): number {
    if (this.#recountsSlots) this.step(NO_PASS);
    const counts = this.#counts[database];
    return counts?.reduce((sum, count, slot) => (isWanted(slot) ? sum + count : sum), 0) ?? 0;
  }

  #add(key: KeySpan, toSlot: number, toChanging: number): void {
    const { bytes, keyStart } = key;
    const database = bytes[keyStart] === EXTENDED_KEY_MARK ? bytes[keyStart + 1]! : 0;
    this.#counts[database] ??= new Int32Array(this.keySlots.change?.slotsEnd ?? SLOT_COUNT);
    if (toSlot !== 0) this.#counts[database][this.keySlots.movingSlotAt(key)]! += toSlot;
    if (this.keySlots.isChangingAt(key)) this.#changing[database]! += toChanging;
  }
}
