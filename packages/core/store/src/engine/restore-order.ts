/**
 * Links restored records into the LRU list. A snapshot has them in LRU order, except for those that
 * it wrote early to free their memory. These wait in a heap, by stamp, until their turn.
 */
import { ChunkedInts } from './chunked-ints.js';
import type { RecencyList } from './recency-list.js';
import { Counter, type Records } from './records.js';
import type { Tags } from './tags.js';
import type { TtlRestart } from './ttl-restart.js';

/** The waiting records that one added record may link before it. If more are due, it waits too. */
const LINKS_PER_RECORD_MAX = 32;

interface Parts {
  readonly records: Records;
  readonly list: RecencyList;
  readonly tags: Tags;
  readonly restart: TtlRestart;
}

export class RestoreOrder {
  /** False once two records had the same stamp, or one came after its turn. */
  isValid = true;
  private readonly parts: Parts;
  private readonly heap: ChunkedInts = new ChunkedInts();

  constructor(parts: Parts) {
    this.parts = parts;
  }

  /** Adds a record that is complete except for its place in the list. */
  add(record: number, isEarly: boolean): void {
    if (isEarly || !this.linkBelow(this.stampOf(record), LINKS_PER_RECORD_MAX)) this.push(record);
    else this.link(record);
  }

  /** Links up to `countMax` waiting records with a lower stamp. Returns true if none is left. */
  linkBelow(stamp: number, countMax: number): boolean {
    const { heap } = this;
    for (let left = countMax; heap.length > 0 && this.stampOf(heap.get(0)) < stamp; left--) {
      if (left === 0) return false;
      this.link(this.pop());
    }
    return true;
  }

  private link(record: number): void {
    const { list, restart, tags } = this.parts;
    if (!list.appendRestored(record, this.stampOf(record))) this.isValid = false;
    if (restart.awaits(record)) list.continueWalk(record);
    tags.moved(record);
  }

  private push(record: number): void {
    const { heap } = this;
    const stamp = this.stampOf(record);
    let at = heap.length;
    for (; at > 0 && this.stampOf(heap.get((at - 1) >>> 1)) > stamp; at = (at - 1) >>> 1) {
      heap.set(at, heap.get((at - 1) >>> 1));
    }
    heap.set(at, record);
  }

  private pop(): number {
    const { heap } = this;
    const first = heap.get(0);
    const last = heap.get(heap.length - 1);
    const stamp = this.stampOf(last);
    heap.pop();
    let at = 0;
    for (let child = 1; child < heap.length; child = 2 * at + 1) {
      const hasSibling = child + 1 < heap.length;
      if (hasSibling && this.stampOf(heap.get(child + 1)) < this.stampOf(heap.get(child))) child++;
      if (this.stampOf(heap.get(child)) >= stamp) break;
      heap.set(at, heap.get(child));
      at = child;
    }
    if (heap.length > 0) heap.set(at, last);
    return first;
  }

  private stampOf(record: number): number {
    return this.parts.records.counter(record, Counter.stamp);
  }
}
