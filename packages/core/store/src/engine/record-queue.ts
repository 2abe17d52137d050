/**
 * A queue of distinct records, from which any can be removed in constant time. It is a ring through
 * NONE, with 8 bytes per record in chunks that are allocated on first use.
 */
import { NONE } from './records.js';

const CHUNK_BITS = 12;
const CHUNK_MASK: number = (1 << CHUNK_BITS) - 1;
const PREV = 0;
const NEXT = 1;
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

  /** Adds the first `count` records. Those that are queued already go to the end if `moves`. */
  pushAll(records: Int32Array, count: number, moves: boolean): void {
    const { chunks } = this;
    // Every read passes here, so the ring is closed only once, after the loop.
    let last = this.size === 0 ? NONE : this.link(NONE, PREV);
    for (let at = 0; at < count; at++) {
      const record = records[at]!;
      while (record >>> CHUNK_BITS >= chunks.length) {
        chunks.push(new Int32Array(2 << CHUNK_BITS).fill(ABSENT));
      }
      const chunk = chunks[record >>> CHUNK_BITS]!;
      const links = 2 * (record & CHUNK_MASK);
      const prev = chunk[links + PREV]!;
      if (prev === ABSENT) this.size++;
      else if (moves && record !== last) this.join(prev, chunk[links + NEXT]!);
      else continue;
      chunk[links + PREV] = last;
      this.setLink(last, NEXT, record);
      last = record;
    }
    if (last !== NONE) this.join(last, NONE);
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
