/**
 * Maps one group's log indexes to positions in WAL segments. The index has one item for each WAL
 * record that holds log entries, in log order. An item covers the entries from its first index up
 * to just before the next item's first index. Entries that a later record overwrote are therefore
 * never found.
 *
 * Items are stored in parallel typed arrays, 24 bytes each. The WAL size limit bounds their number,
 * because each item refers to a block of at least one page.
 */
import type { LogIndex } from '@cashe/raft';
import { integerOf } from './bytes.js';
import { assert } from './errors.js';

const ITEMS_MIN = 64;

export interface EntryLocation {
  readonly segment: number;
  readonly offset: number;
}

export class EntryIndex {
  #firstIndexes = new Float64Array(ITEMS_MIN);
  #bytesBefore = new Float64Array(ITEMS_MIN);
  #segments = new Uint32Array(ITEMS_MIN);
  #offsets = new Uint32Array(ITEMS_MIN);
  #start = 0;
  #end = 0;

  get length(): number {
    return this.#end - this.#start;
  }

  /** The log index of the item's first entry. Item 0 is the oldest. */
  firstIndex(item: number): LogIndex {
    return integerOf(this.#firstIndexes[this.#at(item)] ?? 0);
  }

  /**
   * The total size in bytes of the group's log entry records that were written before this item.
   */
  bytesBefore(item: number): number {
    return this.#bytesBefore[this.#at(item)] ?? 0;
  }

  segment(item: number): number {
    return this.#segments[this.#at(item)] ?? 0;
  }

  offset(item: number): number {
    return this.#offsets[this.#at(item)] ?? 0;
  }

  /** Records that entries from `firstIndex` on are at `location`, replacing earlier locations. */
  push(firstIndex: LogIndex, location: EntryLocation, bytesBefore: number): void {
    while (this.length > 0 && this.firstIndex(this.length - 1) >= firstIndex) this.#end -= 1;
    if (this.#end === this.#firstIndexes.length) this.#growOrCompact();
    this.#firstIndexes[this.#end] = firstIndex;
    this.#bytesBefore[this.#end] = bytesBefore;
    this.#segments[this.#end] = location.segment;
    this.#offsets[this.#end] = location.offset;
    this.#end += 1;
  }

  /** The item that covers `index`, or -1 if `index` precedes the first item. */
  find(index: LogIndex): number {
    return this.#lastWhere((item) => this.firstIndex(item) <= index);
  }

  /** The newest item in `segment` or an older segment, or -1 if there is none. */
  lastItemThrough(segment: number): number {
    return this.#lastWhere((item) => this.segment(item) <= segment);
  }

  /** Drops the items in `segment` and all older segments. */
  dropThrough(segment: number): void {
    this.#start += this.lastItemThrough(segment) + 1;
  }

  clear(): void {
    this.#start = 0;
    this.#end = 0;
  }

  /** Binary search for the last item that satisfies `holds`, which must be true for a prefix. */
  #lastWhere(holds: (item: number) => boolean): number {
    let low = -1;
    let high = this.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (holds(middle)) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  #at(item: number): number {
    assert(item >= 0 && item < this.length, 'the entry index position is in range');
    return this.#start + item;
  }

  /** Doubles the arrays, or only compacts them if at least half of their capacity is unused. */
  #growOrCompact(): void {
    const size = this.#firstIndexes.length;
    const to = this.length * 2 > size ? size * 2 : size;
    const from = [this.#start, this.#end] as const;
    const firstIndexes = new Float64Array(to);
    const bytesBefore = new Float64Array(to);
    const segments = new Uint32Array(to);
    const offsets = new Uint32Array(to);
    firstIndexes.set(this.#firstIndexes.subarray(...from));
    bytesBefore.set(this.#bytesBefore.subarray(...from));
    segments.set(this.#segments.subarray(...from));
    offsets.set(this.#offsets.subarray(...from));
    this.#firstIndexes = firstIndexes;
    this.#bytesBefore = bytesBefore;
    this.#segments = segments;
    this.#offsets = offsets;
    this.#end = this.length;
    this.#start = 0;
  }
}
