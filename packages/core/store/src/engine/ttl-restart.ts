/**
 * Resets every TTL to its full length in O(1), after a restart of all nodes has made the clock
 * unreliable. Records are identified by their stamp, their sequence number in the LRU list. A
 * record with a TTL and a stamp in (walked, boundary] expires at atMs + ttlMs, regardless of its
 * stored expiry. Using such a record stores the new expiry and moves its stamp above the boundary.
 * The other records are updated in LRU order, TTL_RESTARTS_PER_ENTRY_MAX per log entry, which
 * advances `walked`.
 *
 * `atMs`, `walked` and `boundary` are replicated state, so a replica restored from a snapshot
 * resumes at the same point. The expiry heap is cleared at the start and holds only updated TTLs.
 * See docs/internals/store.md#cluster-time-and-expiry.
 */
import { TTL_RESTARTS_PER_ENTRY_MAX } from '../limits.js';
import type { RecencyList } from './recency-list.js';
import type { RecordDigests } from './record-digests.js';
import { Counter, NONE, type Records } from './records.js';
import type { TtlTable } from './ttl-table.js';

export class TtlRestart {
  atMs = 0;
  walked = 0;
  /** The newest LRU sequence number when the TTL reset began; 0 while no reset is in progress. */
  boundary = 0;
  private readonly records: Records;
  private readonly ttlTable: TtlTable;
  private readonly list: RecencyList;
  private readonly digests: RecordDigests;

  constructor(records: Records, ttlTable: TtlTable, list: RecencyList, digests: RecordDigests) {
    this.records = records;
    this.ttlTable = ttlTable;
    this.list = list;
    this.digests = digests;
  }

  get isInProgress(): boolean {
    return this.boundary > 0;
  }

  begin(nowMs: number): void {
    this.ttlTable.clearHeap();
    this.atMs = nowMs;
    this.walked = 0;
    this.boundary = this.list.moves;
    this.list.startWalk();
  }

  /** Whether a TTL reset is in progress and has yet to update this record's stored expiry. */
  awaits(record: number): boolean {
    if (this.boundary === 0) return false;
    const stamp = this.records.counter(record, Counter.stamp);
    return stamp > this.walked && stamp <= this.boundary;
  }

  /** Returns the cluster time at which a record expires, or 0 if it has no TTL. */
  expiryOf(record: number): number {
    const ttlId = this.records.ttlIdOf(record);
    if (ttlId === NONE) return 0;
    if (!this.awaits(record)) return this.ttlTable.expireAtMs(ttlId);
    return later(this.atMs, this.ttlTable.ttlMs(ttlId));
  }

  /** If the record has a TTL, stores its new expiry: the time of the reset plus the full TTL. */
  settle(record: number): void {
    const ttlId = this.records.ttlIdOf(record);
    if (ttlId === NONE) return;
    const ttlMs = this.ttlTable.ttlMs(ttlId);
    this.ttlTable.change(ttlId, ttlMs, later(this.atMs, ttlMs));
    this.ttlTable.put(ttlId);
  }

  /**
   * Updates the stored expiry of a bounded number of records. Called once per log entry during a
   * reset.
   */
  walk(): void {
    for (let visits = 0; visits < TTL_RESTARTS_PER_ENTRY_MAX; visits++) {
      const record = this.list.nextWalk(this.boundary);
      if (record === NONE) {
        this.atMs = 0;
        this.walked = 0;
        this.boundary = 0;
        return;
      }
      if (this.records.ttlIdOf(record) !== NONE) this.settleInPlace(record);
      this.walked = this.records.counter(record, Counter.stamp);
    }
  }

  private settleInPlace(record: number): void {
    this.digests.subtract(record);
    if (this.list.needsPreImage(record)) {
      this.list.insertAfter(this.list.leavePreImage(record), record);
    }
    this.settle(record);
    this.digests.add(record);
  }
}

export function later(atMs: number, ttlMs: number): number {
  return Math.min(atMs + ttlMs, Number.MAX_SAFE_INTEGER);
}
