/**
 * The TTLs of one group's records, with a min-heap ordered by expiry time, then revision, then key
 * (a transaction's writes share one revision). Each TTL stores its heap position, so changing or
 * removing it takes O(log n) and leaves no tombstone. The heap is 4-ary, which halves its depth.
 */
import { ChunkedInts } from './chunked-ints.js';
import type { Pages } from './pages.js';
import { Counter, NONE, type Records } from './records.js';

const CHUNK_BITS = 13;
const CHUNK_MASK: number = (1 << CHUNK_BITS) - 1;
const CHILDREN = 4;

/** Tells a record that its TTL has a new id. */
type SetTtlId = (record: number, ttlId: number) => void;

export class TtlTable {
  private readonly records: Records;
  private readonly pages: Pages;
  private readonly ttls: Float64Array[] = [];
  private readonly expiries: Float64Array[] = [];
  /** The record that owns each TTL. */
  private readonly owners: ChunkedInts = new ChunkedInts();
  private readonly places: ChunkedInts = new ChunkedInts();
  private readonly setId: SetTtlId;
  /**
   * The min-heap of TTL ids. While all TTLs are being reset, it holds only those already updated
   * (see ttl-restart.ts).
   */
  private heap: ChunkedInts = new ChunkedInts();

  constructor(records: Records, pages: Pages, setId: SetTtlId) {
    this.setId = setId;
    this.records = records;
    this.pages = pages;
    this.owners.set(0, NONE);
    this.places.set(0, -1);
  }

  /** Number of TTLs in the heap. */
  get size(): number {
    return this.heap.length;
  }

  /** Allocates a TTL and returns its id, without adding it to the heap. */
  create(record: number, ttlMs: number, expireAtMs: number): number {
    const ttlId = this.owners.length;
    const chunk = ttlId >>> CHUNK_BITS;
    if (chunk === this.ttls.length) {
      this.ttls.push(new Float64Array(CHUNK_MASK + 1));
      this.expiries.push(new Float64Array(CHUNK_MASK + 1));
    }
    this.owners.set(ttlId, record);
    this.places.set(ttlId, -1);
    this.change(ttlId, ttlMs, expireAtMs);
    return ttlId;
  }

  /** Copies a TTL for the record copy that a snapshot keeps. The copy is not added to the heap. */
  copy(ttlId: number, preImage: number): number {
    return this.create(preImage, this.ttlMs(ttlId), this.expireAtMs(ttlId));
  }

  /** The TTL with the highest id takes over this one, so that the table shrinks. */
  release(ttlId: number): void {
    this.remove(ttlId);
    const last = this.owners.length - 1;
    if (last !== ttlId) {
      this.change(ttlId, this.ttlMs(last), this.expireAtMs(last));
      if (this.has(last)) this.move(ttlId, this.places.get(last));
      this.setOwner(ttlId, this.owners.get(last));
    }
    this.owners.pop();
    this.places.pop();
    if (last >>> CHUNK_BITS >= this.ttls.length - 2) return;
    this.ttls.pop();
    this.expiries.pop();
  }

  setOwner(ttlId: number, record: number): void {
    this.owners.set(ttlId, record);
    this.setId(record, ttlId);
  }

  change(ttlId: number, ttlMs: number, expireAtMs: number): void {
    this.ttls[ttlId >>> CHUNK_BITS]![ttlId & CHUNK_MASK] = ttlMs;
    this.expiries[ttlId >>> CHUNK_BITS]![ttlId & CHUNK_MASK] = expireAtMs;
  }

  ttlMs(ttlId: number): number {
    return this.ttls[ttlId >>> CHUNK_BITS]![ttlId & CHUNK_MASK]!;
  }

  expireAtMs(ttlId: number): number {
    return this.expiries[ttlId >>> CHUNK_BITS]![ttlId & CHUNK_MASK]!;
  }

  /** Returns the record that expires first, or NONE if the heap is empty. */
  first(): number {
    return this.heap.length === 0 ? NONE : this.owners.get(this.heap.get(0));
  }

  /** Returns up to `countMax` of the records that expire by `atMs`, in no particular order. */
  dueBy(atMs: number, countMax: number): number[] {
    const records: number[] = [];
    const places = [0];
    while (places.length > 0 && records.length < countMax) {
      const place = places.pop()!;
      if (place >= this.heap.length || this.expireAtMs(this.heap.get(place)) > atMs) continue;
      records.push(this.recordAt(place));
      for (let child = 1; child <= CHILDREN; child++) places.push(place * CHILDREN + child);
    }
    return records;
  }

  /** Returns the record at a position of the heap. */
  recordAt(place: number): number {
    return this.owners.get(this.heap.get(place));
  }

  has(ttlId: number): boolean {
    const place = this.places.get(ttlId);
    return place >= 0 && place < this.heap.length && this.heap.get(place) === ttlId;
  }

  /** Adds the TTL to the heap, or repositions it after its expiry or revision has changed. */
  put(ttlId: number): void {
    if (!this.has(ttlId)) this.move(ttlId, this.heap.length);
    this.siftDown(ttlId, this.siftUp(ttlId, this.places.get(ttlId)));
  }

  remove(ttlId: number): void {
    if (!this.has(ttlId)) return;
    const place = this.places.get(ttlId);
    const last = this.heap.get(this.heap.length - 1);
    this.heap.pop();
    this.places.set(ttlId, -1);
    if (last !== ttlId) {
      this.move(last, place);
      this.siftDown(last, this.siftUp(last, place));
    }
  }

  clearHeap(): void {
    this.heap = new ChunkedInts();
  }

  /** Verifies the heap order; for invariant checks only. */
  isOrdered(): boolean {
    for (let place = 1; place < this.heap.length; place++) {
      const ttlId = this.heap.get(place);
      if (this.places.get(ttlId) !== place) return false;
      if (!this.isBefore(this.heap.get((place - 1) >> 2), ttlId)) return false;
    }
    return true;
  }

  private siftUp(ttlId: number, from: number): number {
    let place = from;
    while (place > 0) {
      const parentPlace = (place - 1) >> 2;
      const parent = this.heap.get(parentPlace);
      if (!this.isBefore(ttlId, parent)) break;
      this.move(parent, place);
      place = parentPlace;
    }
    this.move(ttlId, place);
    return place;
  }

  private siftDown(ttlId: number, from: number): void {
    let place = from;
    for (;;) {
      const leastPlace = this.leastChild(place);
      if (leastPlace < 0) break;
      const least = this.heap.get(leastPlace);
      if (!this.isBefore(least, ttlId)) break;
      this.move(least, place);
      place = leastPlace;
    }
    this.move(ttlId, place);
  }

  private leastChild(place: number): number {
    const start = place * CHILDREN + 1;
    if (start >= this.heap.length) return -1;
    let least = start;
    const end = Math.min(start + CHILDREN, this.heap.length);
    for (let at = start + 1; at < end; at++) {
      if (this.isBefore(this.heap.get(at), this.heap.get(least))) least = at;
    }
    return least;
  }

  private move(ttlId: number, place: number): void {
    this.heap.set(place, ttlId);
    this.places.set(ttlId, place);
  }

  private isBefore(a: number, b: number): boolean {
    const byTime = this.expireAtMs(a) - this.expireAtMs(b);
    if (byTime !== 0) return byTime < 0;
    const first = this.owners.get(a);
    const second = this.owners.get(b);
    const revision = this.records.counter(first, Counter.revision);
    const byRevision = revision - this.records.counter(second, Counter.revision);
    if (byRevision !== 0) return byRevision < 0;
    return this.pages.compareKey(first, this.pages.peek(second)) < 0;
  }
}
