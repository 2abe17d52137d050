/**
 * The LRU list of records, with copy-on-write snapshots: `beginSnapshot` fixes a snapshot point in
 * O(1), and the list can then be scanned as of that point while writes continue.
 *
 * Every record has a stamp, a sequence number assigned when it last moved, so the list is sorted by
 * stamp. `scanned < stamp <= boundary` therefore identifies the records that belong to the snapshot
 * and have not been scanned yet. Before such a record is changed, moved or removed, an immutable
 * copy (its pre-image) takes its place in the list. The scan runs from the cold end to the
 * boundary, returns both pre-images and live records, and drops pre-images as it passes them. A
 * record reinserted directly after its pre-image has the same stamp, and only the first of the two
 * is returned.
 *
 * The keys that change most often are at the hot end, so their pre-images would be kept longest.
 * `nextEarly` therefore returns pre-images out of turn.
 *
 * An aborted snapshot leaves pre-images behind. `sweep` drops them incrementally, and a later scan
 * skips any that remain.
 */

import type { Collections } from '../collections/collections.js';
import { ChunkedInts } from './chunked-ints.js';
import type { Locks } from './locks.js';
import type { Pages } from './pages.js';
import { Counter, NONE, type Records, SNAPSHOT_NUMBER_MAX, Word } from './records.js';
import type { Tags } from './tags.js';
import type { TtlTable } from './ttl-table.js';

/** The value of `copyCursor` while no migration is running; NONE means the end of the list. */
const IDLE = -1;
/** The memory of a pre-image apart from its item, with a TTL. */
const PRE_IMAGE_BYTES = 64;
const { prev: PREV, next: NEXT } = Word;

export class RecencyList {
  /** The most recently assigned stamp, the sequence number that a record gets when it is used. */
  moves = 0;
  preImageCount = 0;
  private readonly records: Records;
  private readonly pages: Pages;
  private readonly ttlTable: TtlTable;
  private readonly tags: Tags;
  private readonly locks: Locks;
  private readonly collections: Collections;
  private head: number = NONE;
  private tail: number = NONE;
  /**
   * Where the search for an eviction victim starts. Every live record before it is pinned: it is a
   * lock or, if `needsTtl`, has no TTL. That changes only when a record moves to the most recently
   * used end, so no record is skipped twice.
   */
  private coldestCursor: number = NONE;
  private needsTtl = false;
  private isScanning = false;
  /** Identifies the current snapshot. Restarts at 1 whenever no pre-images remain. */
  private snapshotNumber = 0;
  private boundary = 0;
  private scanned = 0;
  /**
   * The next record for the snapshot to write or, after an aborted snapshot, for `sweep` to visit.
   */
  private scanCursor: number = NONE;
  /** The copy-on-write copy that `nextInSnapshot` returned last, if any. The next call frees it. */
  private returnedPreImage: number = NONE;
  /** The pre-images of the current snapshot that `nextEarly` has yet to consider. */
  private early: ChunkedInts = new ChunkedInts();
  private walkCursor: number = NONE;
  /** The slot migration's cursor. At the end of the list it picks up the next appended record. */
  private copyCursor: number = IDLE;
  /**
   * The cursor of the search for the records of flushed databases. At the end of the list it picks
   * up the next appended record.
   */
  private flushCursor: number = NONE;

  constructor(
    records: Records,
    pages: Pages,
    ttlTable: TtlTable,
    tags: Tags,
    locks: Locks,
    collections: Collections,
  ) {
    this.collections = collections;
    this.records = records;
    this.pages = pages;
    this.ttlTable = ttlTable;
    this.tags = tags;
    this.locks = locks;
  }

  get hasSnapshotPoint(): boolean {
    return this.isScanning;
  }

  /** The memory that only snapshots need. */
  get keptBytes(): number {
    const { collections, pages, preImageCount } = this;
    return preImageCount * PRE_IMAGE_BYTES + pages.keptBytes + collections.frozen.keptBytes;
  }

  first(): number {
    return this.head;
  }

  next(record: number): number {
    return this.records.word(record, NEXT);
  }

  /**
   * Returns the least recently used live record that is not a lock and, with `needsTtl`, has a TTL.
   * With `skipsMax`, the search may stop at a pinned record, and the next call resumes there.
   */
  coldest(needsTtl: boolean, skipsMax: number = Number.POSITIVE_INFINITY): number {
    if (this.needsTtl && !needsTtl) this.coldestCursor = this.head;
    this.needsTtl = needsTtl;
    if (this.preImageCount > 0) this.coldestCursor = this.liveFrom(this.coldestCursor);
    for (let skips = 0; this.isPinned(this.coldestCursor) && skips < skipsMax; skips++) {
      this.coldestCursor = this.liveFrom(this.next(this.coldestCursor));
    }
    return this.coldestCursor;
  }

  /** Where the next search for a victim starts. */
  get searchStart(): number {
    return this.coldestCursor;
  }

  isEvictable(record: number, needsTtl: boolean): boolean {
    return this.records.snapshotNumberOf(record) === 0 && !this.isPinned(record, needsTtl);
  }

  private isPinned(record: number, needsTtl: boolean = this.needsTtl): boolean {
    if (needsTtl && record !== NONE && this.records.ttlIdOf(record) === NONE) return true;
    return this.locks.has(record) || this.records.isIdempotency(record);
  }

  /** Links a record at the most recently used end, with a new sequence number (stamp). */
  append(record: number): void {
    this.link(record, ++this.moves);
  }

  /**
   * Appends a restored record with its original LRU sequence number. Returns false if that is out
   * of order.
   */
  appendRestored(record: number, stamp: number): boolean {
    if (stamp > this.moves) return false;
    if (this.tail !== NONE && stamp <= this.stampOf(this.tail)) return false;
    this.link(record, stamp);
    return true;
  }

  /** Whether the snapshot in progress still has to write the record's current state. */
  needsPreImage(record: number): boolean {
    if (!this.isScanning) return false;
    const stamp = this.stampOf(record);
    return stamp <= this.boundary && stamp > this.scanned;
  }

  /**
   * Unlinks a record before it changes. If the snapshot in progress has yet to write the record, a
   * copy (pre-image) takes its place.
   */
  detach(record: number): void {
    if (this.needsPreImage(record)) this.leavePreImage(record);
    else this.unlink(record);
  }

  /**
   * Reinserts a record directly after the copy left for a snapshot, so it keeps its LRU position.
   */
  insertAfter(preImage: number, record: number): void {
    const { records } = this;
    const next = records.word(preImage, NEXT);
    if (next === NONE) this.tail = record;
    records.join(preImage, record);
    records.join(record, next);
  }

  /** Starts the walk that resets all TTLs after a restart, at the least recently used record. */
  startWalk(): void {
    this.walkCursor = this.head;
  }

  /**
   * Resumes the walk that resets TTLs after a snapshot restore. Only the first call sets the
   * cursor.
   */
  continueWalk(record: number): void {
    if (this.walkCursor === NONE) this.walkCursor = record;
  }

  /**
   * Returns the next live record whose TTL is to be reset, or NONE once the records' LRU sequence
   * numbers exceed `stampMax`.
   */
  nextWalk(stampMax: number): number {
    const record = this.liveFrom(this.walkCursor);
    const isFound = record !== NONE && this.stampOf(record) <= stampMax;
    this.walkCursor = isFound ? this.next(record) : record;
    return isFound ? record : NONE;
  }

  startFlush(): void {
    this.flushCursor = this.head;
  }

  /**
   * Returns the next live record to check for a database flush, or NONE once the records' LRU
   * sequence numbers exceed `stampMax`.
   */
  nextFlushed(stampMax: number): number {
    const record = this.liveFrom(this.flushCursor);
    const isFound = record !== NONE && this.stampOf(record) <= stampMax;
    this.flushCursor = isFound ? this.next(record) : record;
    return isFound ? record : NONE;
  }

  /** Starts the slot migration's cursor, which also visits records appended while it runs. */
  startCopy(): void {
    this.copyCursor = this.head;
  }

  endCopy(): void {
    this.copyCursor = IDLE;
  }

  get isCopied(): boolean {
    return this.copyCursor === NONE;
  }

  /** Returns the migration's next live record, or NONE if it has caught up. */
  nextCopied(): number {
    const record = this.liveFrom(this.copyCursor);
    this.copyCursor = record === NONE ? NONE : this.next(record);
    return record;
  }

  beginSnapshot(): void {
    // Aborted snapshots have used up all snapshot numbers. Drop the record copies they left behind,
    // so that numbering can restart.
    if (this.snapshotNumber === SNAPSHOT_NUMBER_MAX) this.sweep(Number.POSITIVE_INFINITY);
    this.snapshotNumber = this.preImageCount === 0 ? 1 : this.snapshotNumber + 1;
    this.isScanning = true;
    this.boundary = this.moves;
    this.scanned = 0;
    this.scanCursor = this.head;
  }

  /**
   * Returns the snapshot's next record in LRU order, or NONE. The record is valid until the next
   * call.
   */
  nextInSnapshot(): number {
    this.dropReturned();
    let record = this.scanCursor;
    while (this.isScanning && record !== NONE) {
      const stamp = this.stampOf(record);
      if (stamp > this.boundary) break;
      const snapshotNumber = this.records.snapshotNumberOf(record);
      this.scanCursor = this.next(record);
      if (
        stamp > this.scanned &&
        (snapshotNumber === 0 || snapshotNumber === this.snapshotNumber)
      ) {
        this.scanned = stamp;
        if (snapshotNumber !== 0) this.returnedPreImage = record;
        return record;
      }
      if (snapshotNumber !== 0) this.dropPreImage(record);
      record = this.scanCursor;
    }
    this.isScanning = false;
    this.scanCursor = NONE;
    return NONE;
  }

  /** Returns up to `count` records that `nextInSnapshot` is about to consider. */
  upcoming(count: number): number[] {
    const found: number[] = [];
    for (let at = this.scanCursor; at !== NONE && found.length < count; at = this.next(at)) {
      found.push(at);
    }
    return found;
  }

  /** Like `nextInSnapshot`, but returns any pre-image that is still to be written, or NONE. */
  nextEarly(): number {
    this.dropReturned();
    const { early, records } = this;
    while (early.length > 0) {
      const preImage = early.get(early.length - 1);
      early.pop();
      const stamp = this.stampOf(preImage);
      // The scan needs the first of the records with one stamp in order to skip the others.
      const isAlone =
        !this.hasStamp(records.word(preImage, PREV), stamp) &&
        !this.hasStamp(this.next(preImage), stamp);
      if (isAlone && stamp > this.scanned) {
        this.returnedPreImage = preImage;
        return preImage;
      }
    }
    return NONE;
  }

  endSnapshot(): void {
    this.dropReturned();
    this.early = new ChunkedInts();
    this.isScanning = false;
  }

  /**
   * Frees the record copies (pre-images) of an aborted snapshot, visiting at most `visitsMax`
   * records.
   */
  sweep(visitsMax: number): void {
    if (this.isScanning || this.scanCursor === NONE) return;
    let record = this.scanCursor;
    for (
      let visits = 0;
      visits < visitsMax && record !== NONE && this.preImageCount > 0;
      visits++
    ) {
      const next = this.next(record);
      if (this.records.snapshotNumberOf(record) !== 0) this.dropPreImage(record);
      record = next;
    }
    this.scanCursor = this.preImageCount > 0 ? record : NONE;
  }

  private stampOf(record: number): number {
    return this.records.counter(record, Counter.stamp);
  }

  private hasStamp(record: number, stamp: number): boolean {
    return record !== NONE && this.stampOf(record) === stamp;
  }

  private liveFrom(start: number): number {
    let record = start;
    while (record !== NONE && this.records.snapshotNumberOf(record) !== 0)
      record = this.next(record);
    return record;
  }

  /**
   * Replaces the record in the list with an immutable copy for the snapshot, and returns the copy.
   */
  leavePreImage(record: number): number {
    const { records } = this;
    const preImage = records.allocate();
    records.copy(record, preImage);
    records.setSnapshotNumber(preImage, this.snapshotNumber);
    records.setWord(preImage, Word.earlyIndex, this.early.length);
    this.early.set(this.early.length, preImage);
    this.pages.share(preImage);
    const ttlId = records.ttlIdOf(record);
    if (ttlId !== NONE) records.setTtlId(preImage, this.ttlTable.copy(ttlId, preImage));
    this.tags.leave(record, preImage);
    this.locks.copyToPreImage(record, preImage);
    this.collections.copyToPreImage(record, preImage);
    this.preImageCount++;
    this.replace(record, preImage);
    return preImage;
  }

  renumber(from: number, to: number): void {
    this.replace(from, to);
    if (from === this.returnedPreImage) this.returnedPreImage = to;
    if (this.records.snapshotNumberOf(from) === 0) return;
    const at = this.records.word(from, Word.earlyIndex);
    if (at < this.early.length && this.early.get(at) === from) this.early.set(at, to);
  }

  private replace(record: number, copy: number): void {
    const { records } = this;
    const prev = records.word(record, PREV);
    const next = records.word(record, NEXT);
    if (prev === NONE) this.head = copy;
    if (next === NONE) this.tail = copy;
    records.join(prev, copy);
    records.join(copy, next);
    if (record === this.coldestCursor) this.coldestCursor = copy;
    if (record === this.scanCursor) this.scanCursor = copy;
    if (record === this.walkCursor) this.walkCursor = copy;
    if (record === this.copyCursor) this.copyCursor = copy;
    if (record === this.flushCursor) this.flushCursor = copy;
  }

  private dropReturned(): void {
    if (this.returnedPreImage !== NONE) this.dropPreImage(this.returnedPreImage);
    this.returnedPreImage = NONE;
  }

  private dropPreImage(preImage: number): void {
    this.unlink(preImage);
    this.forgetEarly(preImage);
    this.pages.release(preImage);
    const ttlId = this.records.ttlIdOf(preImage);
    if (ttlId !== NONE) this.ttlTable.release(ttlId);
    this.tags.forget(preImage);
    this.locks.forgetPreImage(preImage);
    this.collections.forgetPreImage(preImage);
    // The freed record keeps its snapshot number until it is reused, so that `isLive` stays false.
    this.records.release(preImage);
    this.preImageCount--;
  }

  private forgetEarly(preImage: number): void {
    const { early, records } = this;
    const at = records.word(preImage, Word.earlyIndex);
    if (at >= early.length || early.get(at) !== preImage) return;
    const last = early.get(early.length - 1);
    records.setWord(last, Word.earlyIndex, at);
    early.set(at, last);
    early.pop();
  }

  private unlink(record: number): void {
    const { records } = this;
    const prev = records.word(record, PREV);
    const next = records.word(record, NEXT);
    if (record === this.coldestCursor) this.coldestCursor = next;
    if (record === this.scanCursor) this.scanCursor = next;
    if (record === this.walkCursor) this.walkCursor = next;
    if (record === this.copyCursor) this.copyCursor = next;
    if (record === this.flushCursor) this.flushCursor = next;
    if (prev === NONE) this.head = next;
    if (next === NONE) this.tail = prev;
    records.join(prev, next);
  }

  private link(record: number, stamp: number): void {
    const { records, tail } = this;
    if (tail === NONE) this.head = record;
    records.append(tail, record, stamp);
    this.tail = record;
    if (this.coldestCursor === NONE) this.coldestCursor = record;
    if (this.copyCursor === NONE) this.copyCursor = record;
    if (this.flushCursor === NONE) this.flushCursor = record;
  }
}
