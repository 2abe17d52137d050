/**
 * Records in order of last use, which can be sealed in O(1) and scanned as they were at the seal
 * while they go on changing (R18, R21).
 *
 * Every record carries the stamp of its last move; stamps only grow, so list order is stamp order
 * and `scanned < stamp <= boundary` says in O(1) that a record belongs to the seal and was not
 * scanned yet. Before such a record changes, moves or goes, a copy of it, its ghost, takes its
 * place in the list and never changes again. The scan goes from the cold end to the boundary,
 * returns ghosts and live records and drops ghosts as it passes. A record that is put back right
 * behind its ghost has the ghost's stamp: only the first of a stamp is returned.
 *
 * Ghosts left over when a seal is given up belong to no later one; `sweep` drops them in bounded
 * steps, and a later scan passes over those it meets.
 */
import type { Leases } from './expiries.js';
import type { Locks } from './locks.js';
import { Counter, NONE, type Records, SEAL_NUMBER_MAX, Word } from './records.js';
import type { Tags } from './tags.js';

/** No record, and not the end of the list either. */
const IDLE = -1;
const { prev: PREV, next: NEXT } = Word;

export class RecencyList {
  /** The latest stamp given. */
  moves = 0;
  ghostCount = 0;
  private readonly records: Records;
  private readonly leases: Leases;
  private readonly tags: Tags;
  private readonly locks: Locks;
  private head: number = NONE;
  private tail: number = NONE;
  /**
   * Invariant: every colder live record is a lock. A record stops being a lock only when it moves
   * to the hot end, so the cursor passes each lock once.
   */
  private coldestCursor: number = NONE;
  private sealing = false;
  /** Begins anew once there are no ghosts. */
  private sealNumber = 0;
  private boundary = 0;
  private scanned = 0;
  /** The next record of the scan, or of the sweep after `unseal`. */
  private scanCursor: number = NONE;
  /** What the scan returned last, when it is a ghost: dropped by the next call. */
  private returnedGhost: number = NONE;
  private walkCursor: number = NONE;
  /** At the end it waits for what comes. */
  private copyCursor: number = IDLE;

  constructor(records: Records, leases: Leases, tags: Tags, locks: Locks) {
    this.records = records;
    this.leases = leases;
    this.tags = tags;
    this.locks = locks;
  }

  get isSealed(): boolean {
    return this.sealing;
  }

  first(): number {
    return this.head;
  }

  next(record: number): number {
    return this.records.word(record, NEXT);
  }

  /** The least recently used live record that is not a lock. */
  coldest(): number {
    if (this.ghostCount > 0) this.coldestCursor = this.liveFrom(this.coldestCursor);
    while (this.locks.has(this.coldestCursor)) {
      this.coldestCursor = this.liveFrom(this.next(this.coldestCursor));
    }
    return this.coldestCursor;
  }

  /** Links a record at the hot end with a new stamp. */
  append(record: number): void {
    this.link(record, ++this.moves);
  }

  /** Links a record of a snapshot, with the stamp that it had. */
  appendRestored(record: number, stamp: number): boolean {
    if (stamp > this.moves) return false;
    if (this.tail !== NONE && stamp <= this.stampOf(this.tail)) return false;
    this.link(record, stamp);
    return true;
  }

  /** Whether the seal has still to show the record as it is now. */
  isPreImage(record: number): boolean {
    if (!this.sealing) return false;
    const stamp = this.stampOf(record);
    return stamp <= this.boundary && stamp > this.scanned;
  }

  /** Takes a record out, to change it, move it or let it go; of a pre-image the ghost stays. */
  detach(record: number): void {
    if (this.isPreImage(record)) this.leaveGhost(record);
    else this.unlink(record);
  }

  /** Puts a record back in the place of its ghost, with its stamp. */
  insertBehind(ghost: number, record: number): void {
    const { records } = this;
    const next = records.word(ghost, NEXT);
    if (next === NONE) this.tail = record;
    records.join(ghost, record);
    records.join(record, next);
  }

  /** A second cursor, for the owner's own bounded walks from the cold end. */
  startWalk(): void {
    this.walkCursor = this.head;
  }

  /** For a restored list: the walk goes on at the first record this is called with. */
  continueWalk(record: number): void {
    if (this.walkCursor === NONE) this.walkCursor = record;
  }

  /** The walk's next live record with a stamp up to `stampMax`; NONE when there is none. */
  nextWalk(stampMax: number): number {
    const record = this.liveFrom(this.walkCursor);
    const isFound = record !== NONE && this.stampOf(record) <= stampMax;
    this.walkCursor = isFound ? this.next(record) : record;
    return isFound ? record : NONE;
  }

  /** A third cursor, which also meets what comes to the hot end while it goes. */
  startCopy(): void {
    this.copyCursor = this.head;
  }

  endCopy(): void {
    this.copyCursor = IDLE;
  }

  get isCopied(): boolean {
    return this.copyCursor === NONE;
  }

  /** The next live record; NONE while there is none. */
  nextCopied(): number {
    const record = this.liveFrom(this.copyCursor);
    this.copyCursor = record === NONE ? NONE : this.next(record);
    return record;
  }

  seal(): void {
    // So many seals were given up, one after the other, and never were all of their ghosts gone.
    if (this.sealNumber === SEAL_NUMBER_MAX) this.sweep(Number.POSITIVE_INFINITY);
    this.sealNumber = this.ghostCount === 0 ? 1 : this.sealNumber + 1;
    this.sealing = true;
    this.boundary = this.moves;
    this.scanned = 0;
    this.scanCursor = this.head;
  }

  /** The next record of the sealed state, cold to hot, valid until the next call; NONE: the end. */
  nextSealed(): number {
    this.dropReturned();
    let record = this.scanCursor;
    while (this.sealing && record !== NONE) {
      const stamp = this.stampOf(record);
      if (stamp > this.boundary) break;
      const seal = this.records.sealOf(record);
      this.scanCursor = this.next(record);
      if (stamp > this.scanned && (seal === 0 || seal === this.sealNumber)) {
        this.scanned = stamp;
        if (seal !== 0) this.returnedGhost = record;
        return record;
      }
      if (seal !== 0) this.dropGhost(record);
      record = this.scanCursor;
    }
    this.sealing = false;
    this.scanCursor = NONE;
    return NONE;
  }

  unseal(): void {
    this.dropReturned();
    this.sealing = false;
  }

  /** Visits at most `visitsMax` records to drop the ghosts of a seal that was given up. */
  sweep(visitsMax: number): void {
    if (this.sealing || this.scanCursor === NONE) return;
    let record = this.scanCursor;
    for (let visits = 0; visits < visitsMax && record !== NONE && this.ghostCount > 0; visits++) {
      const next = this.next(record);
      if (this.records.sealOf(record) !== 0) this.dropGhost(record);
      record = next;
    }
    this.scanCursor = this.ghostCount > 0 ? record : NONE;
  }

  private stampOf(record: number): number {
    return this.records.counter(record, Counter.stamp);
  }

  private liveFrom(start: number): number {
    let record = start;
    while (record !== NONE && this.records.sealOf(record) !== 0) record = this.next(record);
    return record;
  }

  /** The record is out of the list, and its ghost in its place. */
  leaveGhost(record: number): number {
    const { records } = this;
    const ghost = records.allocate();
    records.copy(record, ghost);
    records.setSeal(ghost, this.sealNumber);
    const lease = records.leaseOf(record);
    if (lease !== NONE) records.setLease(ghost, this.leases.copy(lease, ghost));
    this.tags.leave(record, ghost);
    this.locks.copyToGhost(record, ghost);
    this.ghostCount++;
    const prev = records.word(record, PREV);
    const next = records.word(record, NEXT);
    if (prev === NONE) this.head = ghost;
    if (next === NONE) this.tail = ghost;
    records.join(prev, ghost);
    records.join(ghost, next);
    if (record === this.coldestCursor) this.coldestCursor = ghost;
    if (record === this.scanCursor) this.scanCursor = ghost;
    if (record === this.walkCursor) this.walkCursor = ghost;
    if (record === this.copyCursor) this.copyCursor = ghost;
    return ghost;
  }

  private dropReturned(): void {
    if (this.returnedGhost !== NONE) this.dropGhost(this.returnedGhost);
    this.returnedGhost = NONE;
  }

  private dropGhost(ghost: number): void {
    this.unlink(ghost);
    const lease = this.records.leaseOf(ghost);
    if (lease !== NONE) this.leases.release(lease);
    this.tags.forget(ghost);
    this.locks.forgetGhost(ghost);
    // It stays a ghost's until it is given out again: see `isLive`.
    this.records.release(ghost);
    this.ghostCount--;
  }

  private unlink(record: number): void {
    const { records } = this;
    const prev = records.word(record, PREV);
    const next = records.word(record, NEXT);
    if (record === this.coldestCursor) this.coldestCursor = next;
    if (record === this.scanCursor) this.scanCursor = next;
    if (record === this.walkCursor) this.walkCursor = next;
    if (record === this.copyCursor) this.copyCursor = next;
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
  }
}
