/**
 * Tracks locks: keys written with the `lock` flag, which are never evicted. Every lock has a TTL
 * and a holder, the session that wrote it last. A quota limits the space that all locks may use,
 * which leaves room for other entries. Each holder may use only part of it, which leaves room for
 * other holders.
 */
import { lockQuotaErrors } from '@cashe/codec';
import { countedBytes } from '../record-bytes.js';
import type { Capacity, LockUsage } from './capacity.js';
import { renumberIn } from './record-map.js';
import { NONE } from './records.js';

/**
 * The holder of a lock that migrated from another shard, or that a command wrote before
 * `FeatureFormat.keptLocks`. No session has id 0.
 */
export const UNKNOWN_HOLDER = 0;
/** The holder of an IMPLIED_LOCK. A session's id is a log index, which never gets this high. */
export const IMPLIED_HOLDER: number = Number.MAX_SAFE_INTEGER;

/** A holder with several locks may use at most this fraction of the quota left by others. */
const HOLDER_FRACTION = 3 / 4;

interface HeldLock {
  readonly holder: number;
  /** Bytes of its key, value and tags. */
  readonly dataBytes: number;
}

const unused: LockUsage = { entries: 0, dataBytes: 0 };

export class Locks {
  private readonly capacity: Capacity;
  private readonly byRecord: Map<number, HeldLock> = new Map();
  private readonly byHolder: Map<number, LockUsage> = new Map();
  /**
   * The lock holders when the snapshot in progress began. The map's key is the number of the record
   * copy that is kept for the snapshot.
   */
  private readonly preImages: Map<number, number> = new Map();

  constructor(capacity: Capacity) {
    this.capacity = capacity;
  }

  get size(): number {
    return this.byRecord.size;
  }

  has(record: number): boolean {
    return this.size > 0 && this.byRecord.has(record);
  }

  /** Whether a client has asked for the record to be a lock, rather than implied it. */
  isDeclared(record: number): boolean {
    return this.has(record) && this.holderOf(record) !== IMPLIED_HOLDER;
  }

  /** The number of records that `isDeclared`. */
  get declaredCount(): number {
    return this.size - (this.byHolder.get(IMPLIED_HOLDER)?.entries ?? 0);
  }

  /** Returns the records that are locks. Their order may differ between replicas. */
  records(): number[] {
    return [...this.byRecord.keys()];
  }

  /**
   * Returns the session that holds the lock, or undefined if the record is not a lock. Also works
   * for a snapshot's copy of a record.
   */
  holderOf(record: number): number | undefined {
    if (this.size === 0 && this.preImages.size === 0) return undefined;
    return this.byRecord.get(record)?.holder ?? this.preImages.get(record);
  }

  /**
   * Returns an error message if a lock of this size, replacing the record `old`, would exceed the
   * quota. Overwriting a lock without growing it is always allowed, so it can be renewed after a
   * limit is lowered.
   */
  quotaError(holder: number, dataBytes: number, old: number): string | undefined {
    const replaced = old === NONE ? undefined : this.byRecord.get(old);
    if (replaced !== undefined && dataBytes <= replaced.dataBytes) return undefined;
    const { lockQuota, lockUsage, settings } = this.capacity;
    const without = (usage: LockUsage): LockUsage =>
      replaced === undefined ? usage : changed(usage, replaced.dataBytes, -1);
    const bytesOf = (usage: LockUsage): number =>
      countedBytes(settings, usage.dataBytes, usage.entries, usage.entries);
    const all = changed(without(lockUsage), dataBytes, 1);
    if (all.entries > lockQuota.entries || bytesOf(all) > lockQuota.bytes)
      return lockQuotaErrors.total;
    const held = this.byHolder.get(holder) ?? unused;
    const own = changed(replaced?.holder === holder ? without(held) : held, dataBytes, 1);
    if (own.entries === 1) return undefined;
    const freeEntries = lockQuota.entries - (all.entries - own.entries);
    const freeBytes = lockQuota.bytes - (bytesOf(all) - bytesOf(own));
    const isWithinShare =
      own.entries <= freeEntries * HOLDER_FRACTION && bytesOf(own) <= freeBytes * HOLDER_FRACTION;
    return isWithinShare ? undefined : lockQuotaErrors.share;
  }

  add(record: number, holder: number, dataBytes: number): void {
    const lock = { holder, dataBytes };
    this.byRecord.set(record, lock);
    this.count(lock, 1);
  }

  /** Does nothing if the record is not a lock. */
  remove(record: number): void {
    const lock = this.size === 0 ? undefined : this.byRecord.get(record);
    if (lock === undefined) return;
    this.byRecord.delete(record);
    this.count(lock, -1);
  }

  renumber(from: number, to: number): void {
    renumberIn(this.byRecord, from, to);
    renumberIn(this.preImages, from, to);
  }

  copyToPreImage(record: number, preImage: number): void {
    const holder = this.holderOf(record);
    if (holder !== undefined) this.preImages.set(preImage, holder);
  }

  forgetPreImage(preImage: number): void {
    if (this.preImages.size > 0) this.preImages.delete(preImage);
  }

  private count({ holder, dataBytes }: HeldLock, sign: 1 | -1): void {
    const usage = changed(this.byHolder.get(holder) ?? unused, dataBytes, sign);
    if (usage.entries === 0) this.byHolder.delete(holder);
    else this.byHolder.set(holder, usage);
    this.capacity.lockUsage = changed(this.capacity.lockUsage, dataBytes, sign);
  }
}

function changed(usage: LockUsage, dataBytes: number, sign: 1 | -1): LockUsage {
  return { entries: usage.entries + sign, dataBytes: usage.dataBytes + sign * dataBytes };
}
