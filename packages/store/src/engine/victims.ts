/**
 * Prefetches the index buckets of the next eviction victims. A full cache evicts for every new key,
 * and a victim's memory is never in the CPU cache. Looking ahead lets those cache misses overlap
 * (see prefetch.ts).
 */
import type { KeyHashes } from './key-hashes.js';
import type { KeyIndex } from './key-index.js';
import type { Pages } from './pages.js';
import { Counter, NONE, type Records, Word } from './records.js';

const VICTIMS_MAX = 32;
const { stamp: STAMP } = Counter;
const { next: NEXT } = Word;

export class Victims {
  /** Accumulates the loaded values, so that the compiler cannot optimize the loads away. */
  read = 0;
  private readonly hashes: KeyHashes;
  private readonly index: KeyIndex;
  private readonly records: Records;
  private readonly pages: Pages;
  /**
   * The LRU sequence numbers of the next victims, in eviction order. They are unique, so each
   * identifies a key.
   */
  private readonly stamps: Float64Array = new Float64Array(VICTIMS_MAX);
  private readonly known: Int32Array = new Int32Array(VICTIMS_MAX);
  private count = 0;
  private next = 0;

  constructor(hashes: KeyHashes, index: KeyIndex, records: Records, pages: Pages) {
    this.hashes = hashes;
    this.index = index;
    this.records = records;
    this.pages = pages;
  }

  /** Returns the index hash of the record about to be evicted. */
  hashOf(record: number): number {
    const stamp = this.records.counter(record, STAMP);
    // Skip prefetched victims that have since been used or removed.
    while (this.next < this.count) {
      const at = this.next++;
      if (this.stamps[at] === stamp) return this.known[at]!;
    }
    this.lookAhead(record);
    return this.known[0]!;
  }

  private lookAhead(first: number): void {
    const { hashes, known, pages, records, stamps } = this;
    let count = 0;
    let record = first;
    do {
      const { bytes, keyEnd, keyStart } = pages.peek(record);
      stamps[count] = records.counter(record, STAMP);
      known[count++] = hashes.at(bytes, keyStart, keyEnd);
      record = records.word(record, NEXT);
    } while (count < VICTIMS_MAX && record !== NONE && records.snapshotNumberOf(record) === 0);
    this.read ^= this.index.read(known, count);
    this.count = count;
    this.next = 1;
  }
}
