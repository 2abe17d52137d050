import { RECENCY_HINTS_MAX } from '@cashe/codec';
import { Counter, NONE, type Records } from './engine/records.js';

/** Hot keys are recorded repeatedly, so the buffer has space for duplicates. */
const NOTES_MAX: number = 4 * RECENCY_HINTS_MAX;
const SEEN_BITS = 13;

/**
 * Collects the keys that the leader has read. It attaches them to its next log entry as recency
 * hints, so that reads update the LRU order identically on all replicas. Only the RECENCY_HINTS_MAX
 * most recently read distinct keys are kept. A read just appends a record number and revision;
 * deduplication and key lookup are deferred.
 */
export class RecencyHints {
  private readonly records = new Int32Array(NOTES_MAX);
  private readonly revisions = new Float64Array(NOTES_MAX);
  private readonly seen = new Int32Array(1 << SEEN_BITS);
  private count = 0;

  /** `revision` is the revision of the value that was read. */
  note(record: number, revision: number): void {
    if (this.count === NOTES_MAX) this.forgetOlder();
    this.records[this.count] = record;
    this.revisions[this.count++] = revision;
  }

  get isEmpty(): boolean {
    return this.count === 0;
  }

  clear(): void {
    this.count = 0;
  }

  /**
   * Drains the hints and returns the records that still hold the value that was read, most recently
   * read last. The result is valid until the next `note`.
   */
  take(all: Records): Int32Array {
    this.forgetOlder();
    const { records, revisions } = this;
    let taken = 0;
    for (let at = 0; at < this.count; at++) {
      const record = records[at]!;
      if (!all.isLive(record) || all.counter(record, Counter.revision) !== revisions[at]) continue;
      records[taken++] = record;
    }
    this.count = 0;
    return records.subarray(0, taken);
  }

  /**
   * Removes duplicates from the buffer and keeps only the RECENCY_HINTS_MAX most recently read
   * records.
   */
  private forgetOlder(): void {
    const { records, revisions } = this;
    let kept = NOTES_MAX;
    this.seen.fill(NONE);
    for (let at = this.count - 1; at >= 0 && kept > NOTES_MAX - RECENCY_HINTS_MAX; at--) {
      const record = records[at]!;
      if (this.hasSeen(record)) continue;
      records[--kept] = record;
      revisions[kept] = revisions[at]!;
    }
    records.copyWithin(0, kept);
    revisions.copyWithin(0, kept);
    this.count = NOTES_MAX - kept;
  }

  /** Adds the record to the `seen` set and returns whether it was already there. */
  private hasSeen(record: number): boolean {
    const { seen } = this;
    const mask = seen.length - 1;
    let at = Math.imul(record, 0x9e3779b1) >>> (32 - SEEN_BITS);
    for (; seen[at] !== NONE; at = (at + 1) & mask) if (seen[at] === record) return true;
    seen[at] = record;
    return false;
  }
}
