/**
 * A queue of distinct records, from which any can be removed in constant time. It is a ring through
 * NONE, with 8 bytes per record in chunks that are allocated on first use.
 */
import { NONE } from './records.js';

const CHUNK_BITS = 12;
const CHUNK_MASK: number = (1 << CHUNK_BITS) - 1;
const [PREV, NEXT] = [0, 1];
/** The `PREV` of a record that is not queued. */
const ABSENT = -1;

export class RecordQueue {
  size = 0;
  private readonly chunks: Int32Array[] = [];

  get first(): number {
    return this.size === 0 ? NONE : this.link(NONE, NEXT);
  }

  has(record: number): boolean {
    return record >>> CHUNK_BITS < this.chunks.length && this.link(record, PREV) !== ABSENT;
  }

  /** Adds the record, or moves it to the end. */
  push(record: number): void {
    this.remove(record);
    while (record >>> CHUNK_BITS >= this.chunks.length) {
      this.chunks.push(new Int32Array(2 << CHUNK_BITS).fill(ABSENT));
    }
    this.join(this.size++ === 0 ? NONE : this.link(NONE, PREV), record);
    this.join(record, NONE);
  }

  remove(record: number): void {
    if (!this.has(record)) return;
    this.join(this.link(record, PREV), this.link(record, NEXT));
    this.setLink(record, PREV, ABSENT);
    this.size--;
  }

  /** Gives a record's place to one with a lower number. */
  renumber(from: number, to: number): void {
    if (!this.has(from)) return;
    this.join(this.link(from, PREV), to);
    this.join(to, this.link(from, NEXT));
    this.setLink(from, PREV, ABSENT);
  }

  /** Frees the memory for the records from `end` on, none of which may be queued. */
  shrinkTo(end: number): void {
    while (this.chunks.length > (end >>> CHUNK_BITS) + 2) this.chunks.pop();
  }

  private link(record: number, side: number): number {
    return this.chunks[record >>> CHUNK_BITS]![2 * (record & CHUNK_MASK) + side]!;
  }

  private setLink(record: number, side: number, other: number): void {
    this.chunks[record >>> CHUNK_BITS]![2 * (record & CHUNK_MASK) + side] = other;
  }

  private join(prev: number, next: number): void {
    this.setLink(prev, NEXT, next);
    this.setLink(next, PREV, prev);
  }
}
