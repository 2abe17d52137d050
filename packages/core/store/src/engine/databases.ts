/**
 * Counts the keys of each database, and flushes a database in O(1). A flush records the newest LRU
 * sequence number (stamp) as the database's boundary, and its records with a stamp up to that
 * boundary count as deleted. They are never used again, so their stamps never change. A walk along
 * the LRU list reclaims them, and starts over if a later flush deletes records that it has already
 * passed.
 *
 * The boundaries and `walked` are replicated state, so a replica restored from a snapshot resumes
 * at the same point.
 *
 * Watches report the reclaimed keys as `clear`. A command that does not fit while they are still
 * being freed is skipped, and so waits for that memory.
 */
import { DATABASE_COUNT, IDEMPOTENCY_DATABASE } from '@cashe/codec';
import { Hash64 } from '../digest/hash.js';
import type { RecencyList } from './recency-list.js';
import { Counter, NONE, type Records } from './records.js';

/** The flushes whose records have not all been reclaimed yet. */
export interface PendingFlushes {
  /**
   * For each database, the newest LRU sequence number at its last flush, or 0. The database's
   * records up to that number count as deleted.
   */
  readonly boundaries: readonly number[];
  /** The LRU sequence number of the last record that the search for flushed records visited. */
  readonly walked: number;
}

export class Databases {
  /** The number of each database's records that have a TTL and are not flushed. */
  readonly expiring: number[] = new Array<number>(IDEMPOTENCY_DATABASE + 1).fill(0);
  private readonly records: Records;
  private readonly list: RecencyList;
  /** The number of records in each database. Database 0 is not counted, to keep its ops fast. */
  private readonly stored: number[] = new Array<number>(IDEMPOTENCY_DATABASE + 1).fill(0);
  private readonly flushed: number[] = new Array<number>(IDEMPOTENCY_DATABASE + 1).fill(0);
  private readonly boundaries: number[] = new Array<number>(DATABASE_COUNT).fill(0);
  /** The highest of `boundaries`; 0 once all flushed records have been reclaimed. */
  private boundaryMax = 0;
  private walked = 0;

  constructor(records: Records, list: RecencyList) {
    this.records = records;
    this.list = list;
  }

  get isFlushing(): boolean {
    return this.boundaryMax > 0;
  }

  get pending(): PendingFlushes | undefined {
    return this.isFlushing ? { boundaries: [...this.boundaries], walked: this.walked } : undefined;
  }

  /** Returns the database's number of records that are not flushed. */
  size(database: number): number {
    if (database > 0) return this.stored[database]! - this.flushed[database]!;
    const others = this.stored.reduce((sum, count) => sum + count, 0);
    return this.records.count - this.list.preImageCount - others - this.flushed[0]!;
  }

  isFlushed(record: number): boolean {
    if (this.boundaryMax === 0) return false;
    return this.stampOf(record) <= (this.boundaries[this.records.databaseOf(record)] ?? 0);
  }

  /**
   * Returns false if there is nothing to flush. Otherwise the caller must at once give new stamps
   * to `keptCount` records, which all have a TTL.
   */
  flush(database: number, keptCount: number): boolean {
    const size = this.size(database) - keptCount;
    if (size === 0) return false;
    if (!this.isFlushing) this.startWalk();
    this.flushed[database]! += size;
    this.expiring[database] = keptCount;
    this.boundaries[database] = this.list.moves;
    this.boundaryMax = this.list.moves;
    this.records.arePlain = false;
    return true;
  }

  /** Called after a record has been created or restored. */
  added(record: number): void {
    const database = this.records.databaseOf(record);
    if (database > 0) this.stored[database]!++;
    if (this.isFlushed(record)) this.flushed[database]!++;
  }

  /** Called when a record that is not flushed gains a TTL (1) or loses it (-1). */
  countTtl(record: number, change: 1 | -1): void {
    this.expiring[this.records.databaseOf(record)]! += change;
  }

  /** Called before a record is removed. */
  removed(record: number): void {
    const database = this.records.databaseOf(record);
    if (database > 0) this.stored[database]!--;
    if (!this.isFlushed(record) || --this.flushed[database]! > 0) return;
    this.boundaries[database] = 0;
    this.boundaryMax = Math.max(...this.boundaries);
  }

  /**
   * Advances the search for flushed records by one record of the LRU list. Returns that record if
   * it is flushed, otherwise NONE.
   */
  visit(): number {
    const record = this.list.nextFlushed(this.boundaryMax);
    if (record === NONE) {
      this.startWalk();
      return NONE;
    }
    this.walked = this.stampOf(record);
    return this.isFlushed(record) ? record : NONE;
  }

  /** Restores the flushes of a snapshot. Called before the records are restored. */
  restore({ boundaries, walked }: PendingFlushes): void {
    this.boundaries.splice(0, DATABASE_COUNT, ...boundaries);
    this.boundaryMax = Math.max(...boundaries);
    this.walked = walked;
    this.records.arePlain = false;
  }

  /**
   * Called for each restored record, in LRU order, to find where the search for flushed records
   * resumes.
   */
  restored(record: number): void {
    if (this.isFlushing && this.stampOf(record) <= this.walked) this.list.nextFlushed(Infinity);
  }

  /** The digest of the pending flushes. */
  hash(): Hash64 {
    const hash = new Hash64();
    hash.start(6);
    for (const boundary of this.boundaries) hash.integer(boundary);
    hash.integer(this.walked);
    hash.finish();
    return hash;
  }

  private startWalk(): void {
    this.walked = 0;
    this.list.startFlush();
  }

  private stampOf(record: number): number {
    return this.records.counter(record, Counter.stamp);
  }
}
