import { RECENCY_HINTS_MAX } from '@cashe/codec';
import { Counter, NONE, type Records } from './engine/records.js';

/** What is read oftener than others is noted again and again: room for that. */
const NOTES_MAX: number = 4 * RECENCY_HINTS_MAX;
const SEEN_BITS = 13;

/**
 * What the leader read since it last attached hints to an entry (R18): the RECENCY_HINTS_MAX most
 * recently read distinct keys. Beyond that the oldest is forgotten. A read costs a few bytes of
 * notes; which keys they are, and which come twice, is found out when an entry wants to know.
 */
export class RecencyHints {
  private readonly records = new Int32Array(NOTES_MAX);
  private readonly revisions = new Float64Array(NOTES_MAX);
  private readonly seen = new Int32Array(1 << SEEN_BITS);
  private count = 0;

  /** `revision`: of the value that was read. */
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
   * The records that still have the value that was read, in order of last read, the latest last.
   * None of them is kept; valid until the next note.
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

  /** Keeps the latest note of each of the latest records. */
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

  /** True from the second time on. */
  private hasSeen(record: number): boolean {
    const { seen } = this;
    const mask = seen.length - 1;
    let at = Math.imul(record, 0x9e3779b1) >>> (32 - SEEN_BITS);
    for (; seen[at] !== NONE; at = (at + 1) & mask) if (seen[at] === record) return true;
    seen[at] = record;
    return false;
  }
}
