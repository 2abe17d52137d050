/**
 * Memory accounting of one group: tracks usage against the entry and byte limits, and decides when
 * a write must evict or be rejected.
 */
import type { Settings } from '@cashe/codec';
import { LOCKS_MAX } from '../limits.js';
import { countedBytes, recordBytes } from '../record-bytes.js';

export interface LockUsage {
  readonly entries: number;
  /** Bytes of keys, values and tags. */
  readonly dataBytes: number;
}

export class Capacity {
  entries = 0;
  /** Total bytes of keys and values. */
  dataBytes = 0;
  /** Number of entries with a TTL. */
  ttls = 0;
  /** Bytes that invalidation tags and their links to records count against `bytesMax`. */
  tagBytes = 0;
  /** Bytes that the elements of large collections count against `bytesMax`. */
  treeBytes = 0;
  /**
   * The entries and bytes that locks occupy, each capped at half of its cache limit. Locks can use
   * more after a limit was lowered or a shard was split. That excess is not counted, so other
   * entries always have room.
   */
  reservedEntries = 0;
  reservedBytes = 0;
  private excessEntries = 0;
  private excessBytes = 0;
  private locks: LockUsage = { entries: 0, dataBytes: 0 };
  private current: Settings;
  /**
   * Ops evict until usage is within these targets. They equal the configured limits, or the current
   * usage while that is higher (after a limit was lowered).
   */
  private entriesLimit: number;
  private bytesLimit: number;

  constructor(settings: Settings) {
    this.current = settings;
    this.entriesLimit = entriesMaxOf(settings);
    this.bytesLimit = settings.bytesMax;
  }

  get settings(): Settings {
    return this.current;
  }

  /**
   * A higher per-entry overhead can push usage over the limit. The eviction target is raised to
   * match, so that the excess is evicted gradually and not by the next op.
   */
  set settings(settings: Settings) {
    this.current = settings;
    this.reserveForLocks();
    this.bytesLimit = Math.max(this.bytesLimit, this.chargedBytes);
  }

  get lockUsage(): LockUsage {
    return this.locks;
  }

  set lockUsage(usage: LockUsage) {
    this.locks = usage;
    this.reserveForLocks();
  }

  /**
   * The limit on all locks together: half of the cache, and at most LOCKS_MAX. Under `noeviction`,
   * locks cannot displace other entries, so only LOCKS_MAX applies.
   */
  get lockQuota(): { readonly entries: number; readonly bytes: number } {
    if (!this.isEvicting) return { entries: LOCKS_MAX, bytes: Number.POSITIVE_INFINITY };
    const entries = Math.min(LOCKS_MAX, Math.max(1, half(entriesMaxOf(this.current))));
    return { entries, bytes: half(this.current.bytesMax) };
  }

  /** The entries that count against `entriesMax`. */
  get chargedEntries(): number {
    return this.entries - this.excessEntries;
  }

  /** The bytes that count against `bytesMax`. */
  get chargedBytes(): number {
    return this.bytes - this.excessBytes;
  }

  private reserveForLocks(): void {
    const { entries, dataBytes } = this.isEvicting ? this.locks : { entries: 0, dataBytes: 0 };
    const bytes = countedBytes(this.current, dataBytes, entries, entries);
    this.reservedEntries = Math.min(entries, half(entriesMaxOf(this.current)));
    this.reservedBytes = Math.min(bytes, half(this.current.bytesMax));
    this.excessEntries = entries - this.reservedEntries;
    this.excessBytes = bytes - this.reservedBytes;
  }

  /** Total usage in the units of `bytesMax`, including overhead. */
  get bytes(): number {
    const dataBytes = this.dataBytes + this.tagBytes + this.treeBytes;
    return countedBytes(this.current, dataBytes, this.entries, this.ttls);
  }

  /** Whether a limit was lowered and eviction has not yet caught up with it. */
  get isShrinking(): boolean {
    return this.isEvicting && !this.isWithin;
  }

  get isWithin(): boolean {
    const { current } = this;
    return this.chargedBytes <= current.bytesMax && this.chargedEntries <= entriesMaxOf(current);
  }

  /** Whether an op has to evict. */
  get isExceeded(): boolean {
    if (this.current.eviction !== 'lru') return false;
    return this.chargedBytes > this.bytesLimit || this.chargedEntries > this.entriesLimit;
  }

  /**
   * Sets the eviction targets to the limits, or to current usage if that is higher. An op then
   * evicts only enough to make room for what it adds.
   */
  settle(): void {
    this.entriesLimit = Math.max(entriesMaxOf(this.current), this.chargedEntries);
    this.bytesLimit = Math.max(this.current.bytesMax, this.chargedBytes);
  }

  add(dataBytes: number, hasTtl: boolean): void {
    this.entries++;
    this.dataBytes += dataBytes;
    if (hasTtl) this.ttls++;
  }

  remove(dataBytes: number, hasTtl: boolean): void {
    this.entries--;
    this.dataBytes -= dataBytes;
    if (hasTtl) this.ttls--;
  }

  get isEvicting(): boolean {
    return this.current.eviction === 'lru';
  }

  /**
   * Whether the entry would fit if everything except locks were evicted. Always true under
   * `noeviction`.
   */
  keeps(dataBytes: number, hasTtl: boolean): boolean {
    const roomBytes = this.current.bytesMax - this.reservedBytes;
    return !this.isEvicting || recordBytes(this.current, dataBytes, hasTtl) <= roomBytes;
  }

  /**
   * Whether a write fits under `noeviction`, where an expired record counts until it is removed.
   * `oldBytes` is the size of the overwritten entry, or 0 for a new key.
   */
  admits(dataBytes: number, hasTtl: boolean, oldBytes: number): boolean {
    const { bytesMax, entriesMax } = this.current;
    const bytes = recordBytes(this.current, dataBytes, hasTtl);
    if (bytes > bytesMax) return false;
    if (this.isEvicting || bytes <= oldBytes) return true;
    if (this.bytes - oldBytes + bytes > bytesMax) return false;
    return oldBytes > 0 || entriesMax === 0 || this.entries < entriesMax;
  }
}

function half(limit: number): number {
  return Math.floor(limit / 2);
}

function entriesMaxOf({ entriesMax }: Settings): number {
  return entriesMax === 0 ? Number.POSITIVE_INFINITY : entriesMax;
}
