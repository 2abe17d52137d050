/**
 * Restarts every TTL at its full length in O(1), after a restart of all nodes has made cluster time
 * unreliable. A record with a TTL and a stamp in (walked, boundary] expires at atMs + ttlMs,
 * regardless of its stored expiry. Using such a record stores the new expiry and moves its stamp
 * above the boundary. For the other records, each log entry walks TTL_RESTARTS_PER_ENTRY_MAX
 * records from the cold end, stores their expiry and advances `walked`.
 *
 * The three numbers are replicated state, so a replica restored from a snapshot resumes at the same
 * point. The expiry heap is cleared at the start and holds only updated TTLs. See
 * docs/internals.md#cluster-time-and-expiry.
 */
import { TTL_RESTARTS_PER_ENTRY_MAX } from '../limits.js';
import type { RecencyList } from './recency-list.js';
import type { RecordDigests } from './record-digests.js';
import { Counter, NONE, type Records } from './records.js';
import type { TtlTable } from './ttl-table.js';

export class TtlRestart {
  atMs = 0;
  walked = 0;
  /** 0 while no restart is in progress. */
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

  /** Whether the restart has yet to update the record's stored expiry. */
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

  /** Stores the restarted expiry, if the record has a TTL. */
  settle(record: number): void {
    const ttlId = this.records.ttlIdOf(record);
    if (ttlId === NONE) return;
    const ttlMs = this.ttlTable.ttlMs(ttlId);
    this.ttlTable.change(ttlId, ttlMs, later(this.atMs, ttlMs));
    this.ttlTable.put(ttlId);
  }

  /** Does one log entry's share of the restart. */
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
