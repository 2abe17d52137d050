/** What a shard's leader knows of one client that takes leases. */
import {
  type Bytes,
  binaryOfText,
  isClearedFunction,
  LEASE_MS,
  LEASE_WAIT_MS,
  type LeaseWait,
  type NearSync,
  type Origin,
  wildcardsOf,
} from '@cashe/codec';
import { type Feed, hasPrefix, type Reader, SYNC_CHANGES_MAX } from './cache-reads.js';

/** A holder is late if it has not acknowledged a response after this long. */
const LATE_MS = 200;
/** A holder that is late this often within the period gets no lease for `BAN_MS`. */
const LATE_COUNT_MAX = 3;
const LATE_PERIOD_MS = 30_000;
const BAN_MS = 10_000;

export class LeaseHolder {
  readonly id: string;
  /** The connection whose quota the holder uses. */
  readonly origin: Origin;
  sequence = 0;
  /** The epoch of the holder's position, which includes its principal and the access policy. */
  epoch = '';
  /** The holder serves nothing under a lease from this time on. */
  untilMs: number = Number.NEGATIVE_INFINITY;
  bannedUntilMs: number = Number.NEGATIVE_INFINITY;
  /** Whether the log has named the holder since it was last on time. */
  isReported = false;
  /** The holder has applied all changes before this offset that can affect a leased value. */
  #offset = 0;
  #prefixes: readonly Bytes[] = [];
  #reader: Reader;
  /** The position of the oldest response that the holder has yet to acknowledge. */
  #owed: { readonly offset: number; readonly dueMs: number; isCounted: boolean } | undefined;
  #lateAtMs: number[] = [];

  constructor(id: string, origin: Origin) {
    this.id = id;
    this.origin = origin;
  }

  acknowledge({ epoch, offset, prefixes }: NearSync, reader: Reader): void {
    this.epoch = epoch;
    this.#offset = offset;
    this.#prefixes = prefixes.map(binaryOfText);
    this.#reader = reader;
    if (offset >= (this.#owed?.offset ?? 0)) this.#owed = undefined;
  }

  /** The client has sent its sync before `arrivedMs`, and counts the lease from then. */
  grant(arrivedMs: number, offset: number, nowMs: number): void {
    this.untilMs = Math.max(this.untilMs, arrivedMs + LEASE_WAIT_MS);
    // A holder that renews its lease, but never acknowledges, is late once in each lease.
    if (this.#owed !== undefined && nowMs < this.#owed.dueMs + LEASE_MS) return;
    this.#owed = { offset, dueMs: nowMs + LATE_MS, isCounted: false };
    this.isReported = false;
  }

  release(): void {
    this.untilMs = Number.NEGATIVE_INFINITY;
    this.#owed = undefined;
  }

  /** Whether the holder lacks a change before `end`. Skips those that it need not know. */
  isBehind(feed: Feed, end: number): boolean {
    for (let left = SYNC_CHANGES_MAX; left > 0 && this.#offset < end; left--, this.#offset++) {
      const change = feed.at(this.#offset);
      if (change === undefined) return true;
      const { database, key, kind } = change;
      if (database !== 0) continue;
      if (kind === 'flush') return true;
      if ((kind === 'tag' || hasPrefix(key, this.#prefixes)) && this.#mayRead(key)) return true;
    }
    return this.#offset < end;
  }

  /** No lease covers a value with a tag that its client may not read. */
  mayReadAny(tags: readonly string[]): boolean {
    const mayRead = (tag: string): boolean => this.#mayRead(binaryOfText(tag));
    return tags.some((tag) => mayRead(tag) || wildcardsOf(tag).some(mayRead));
  }

  /** Whether the holder may have a key with the prefix, or a result that was built from one. */
  follows({ prefix }: LeaseWait, feed: Feed, end: number): boolean {
    const cleared = binaryOfText(prefix);
    if (this.#prefixes.some((own) => own.startsWith(cleared) || cleared.startsWith(own)))
      return true;
    if (end - this.#offset > SYNC_CHANGES_MAX) return true;
    for (let offset = this.#offset; offset < end; offset++) {
      const change = feed.at(offset);
      if (change === undefined) return true;
      const { key, kind } = change;
      if (kind === 'tag' && isClearedFunction(key, cleared) && this.#mayRead(key)) return true;
    }
    return false;
  }

  #mayRead(name: Bytes): boolean {
    return this.#reader?.allows('read', name) ?? true;
  }

  isLate(nowMs: number): boolean {
    return this.#owed !== undefined && nowMs > this.#owed.dueMs;
  }

  /** Counts a late acknowledgement. Returns true if that bans the holder. */
  checkDelay(nowMs: number): boolean {
    if (!this.isLate(nowMs) || this.#owed!.isCounted) return false;
    this.#owed!.isCounted = true;
    this.#lateAtMs = [...this.#lateAtMs.filter((atMs) => nowMs - atMs < LATE_PERIOD_MS), nowMs];
    if (this.#lateAtMs.length < LATE_COUNT_MAX) return false;
    this.bannedUntilMs = nowMs + BAN_MS;
    return true;
  }

  /** Whether the holder has neither a lease nor a record of delays. */
  isForgettable(nowMs: number): boolean {
    return nowMs >= Math.max(this.untilMs, (this.#lateAtMs.at(-1) ?? -Infinity) + LATE_PERIOD_MS);
  }
}
