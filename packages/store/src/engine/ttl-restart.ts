/**
 * Lease restart (R16). After the clock fallback every lease starts again at its full length, at
 * once, however many there are. Three numbers do it: every record with a lease and a stamp in
 * (walked, boundary] expires at atMs + ttlMs, whatever its own expireAtMs says. Every touch of
 * such a record writes that value into it (and gives it a stamp above the boundary); a walk from
 * the cold end does the same for the others, LEASES_PER_ENTRY_MAX records per entry, and moves
 * `walked` up. The three numbers are replicated state, so a replica restored half way goes on
 * exactly there. The heap holds only leases whose own value counts: the restart starts it empty.
 */
import { LEASES_PER_ENTRY_MAX } from '../limits.js';
import type { Leases } from './expiries.js';
import type { RecencyList } from './recency-list.js';
import type { RecordDigests } from './record-digests.js';
import { Counter, NONE, type Records } from './records.js';

export class TtlRestart {
  atMs = 0;
  walked = 0;
  /** 0 while no restart is under way. */
  boundary = 0;
  private readonly records: Records;
  private readonly leases: Leases;
  private readonly list: RecencyList;
  private readonly digests: RecordDigests;

  constructor(records: Records, leases: Leases, list: RecencyList, digests: RecordDigests) {
    this.records = records;
    this.leases = leases;
    this.list = list;
    this.digests = digests;
  }

  get isUnderWay(): boolean {
    return this.boundary > 0;
  }

  begin(nowMs: number): void {
    this.leases.clearHeap();
    this.atMs = nowMs;
    this.walked = 0;
    this.boundary = this.list.moves;
    this.list.startWalk();
  }

  /** Whether the expiry in the record's lease is still the one from before. */
  awaits(record: number): boolean {
    if (this.boundary === 0) return false;
    const stamp = this.records.counter(record, Counter.stamp);
    return stamp > this.walked && stamp <= this.boundary;
  }

  /** Cluster time at which a record expires; 0: never. */
  expiryOf(record: number): number {
    const lease = this.records.leaseOf(record);
    if (lease === NONE) return 0;
    if (!this.awaits(record)) return this.leases.expireAtMs(lease);
    return later(this.atMs, this.leases.ttlMs(lease));
  }

  /** Writes the restarted expiry into the record's lease, when it has one. */
  settle(record: number): void {
    const lease = this.records.leaseOf(record);
    if (lease === NONE) return;
    const ttlMs = this.leases.ttlMs(lease);
    this.leases.change(lease, ttlMs, later(this.atMs, ttlMs));
    this.leases.put(lease);
  }

  /** The part of one entry. */
  walk(): void {
    for (let visits = 0; visits < LEASES_PER_ENTRY_MAX; visits++) {
      const record = this.list.nextWalk(this.boundary);
      if (record === NONE) {
        this.atMs = 0;
        this.walked = 0;
        this.boundary = 0;
        return;
      }
      if (this.records.leaseOf(record) !== NONE) this.settleInPlace(record);
      this.walked = this.records.counter(record, Counter.stamp);
    }
  }

  private settleInPlace(record: number): void {
    this.digests.subtract(record);
    if (this.list.isPreImage(record)) {
      this.list.insertBehind(this.list.leaveGhost(record), record);
    }
    this.settle(record);
    this.digests.add(record);
  }
}

export function later(atMs: number, ttlMs: number): number {
  return Math.min(atMs + ttlMs, Number.MAX_SAFE_INTEGER);
}
