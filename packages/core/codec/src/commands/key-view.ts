/** The interfaces through which the command layer reads the store. */

import type { ReadStamp, TagArrival } from '../log/span.js';
import type { RecordPool } from '../ops/idempotency-pools.js';
import type { Bytes } from './binary.js';
import type { LentValue } from './large-reply.js';
import type { LibraryTable } from './libraries.js';
import type { CommandUnit } from './request.js';

/** Indexed by the type's number in log entries, snapshots and backups. */
export const valueTypes = ['string', 'hash', 'set', 'zset', 'list', 'stream'] as const;
export type ValueType = (typeof valueTypes)[number];
export type CollectionType = Exclude<ValueType, 'string'>;

/**
 * A map of binary strings, sorted bytewise by its keys, which are called elements. An element's
 * rank is its position in that order, counted from 0.
 */
export interface ReadonlyOrderedMap {
  readonly size: number;
  /** Returns the element's value, or undefined if the map does not have the element. */
  get(element: Bytes): Bytes | undefined;
  /** Like `get`, for a value that goes into a reply unchanged. */
  lend?(element: Bytes): LentValue | undefined;
  /** Returns the number of elements that are less than `element`, which need not exist. */
  rank(element: Bytes): number;
  /**
   * Returns the elements with ranks from `start` up to but excluding `end`, each followed by its
   * value. Requires 0 <= start <= end <= size.
   */
  range(start: number, end: number): Bytes[];
}

/** The one structure behind every collection type. */
export interface OrderedMap extends ReadonlyOrderedMap {
  /** The bytes that the elements count against the cache limit. The same on every replica. */
  readonly bytes: number;
  /** Adds the element or replaces its value. Returns true if it was added. */
  put(element: Bytes, value: Bytes): boolean;
  /** Deletes the elements at positions `start` up to but excluding `end`, in O(log n) time. */
  deleteRange(start: number, end: number): void;
  /** Returns a copy in O(1) time. Later changes to either map do not affect the other. */
  fork(): OrderedMap;
}

/** Access to parts of a string, which a binary string itself also provides. */
export interface StringParts {
  readonly length: number;
  /** Requires 0 <= at < length. */
  charCodeAt(at: number): number;
  /** Requires 0 <= start and 0 <= end. */
  slice(start: number, end: number): Bytes;
}

/**
 * The value of a live key. This object, and any fork of its `elements`, is valid only until the
 * store changes.
 */
export interface StoredValue {
  readonly type: ValueType;
  /** A string's value, or '' for a collection. It may be decoded on first access. */
  readonly value: Bytes;
  /** Reads parts of a string without decoding all of it. If absent, `value` is as cheap. */
  readonly parts?: StringParts;
  /** A collection's elements, which may be decoded on first access. Call `fork` to change them. */
  readonly elements: OrderedMap | undefined;
  /** The length of `value`, or `elements.bytes`. */
  readonly dataBytes: number;
  /** In cluster time; 0 if the key does not expire. */
  readonly expireAtMs: number;
  /** Whether the key is never evicted. */
  readonly isLock?: boolean;
  /** Whether the store has yet to reclaim expired fields of this hash. */
  readonly hasExpiredFields?: boolean;
  /** Absent for a value that has not been applied to the store yet. */
  metadata?(): { readonly revision: number; readonly tags: readonly string[] };
  /** The TTL that the stored key was last given, or 0. */
  fullTtlMs?(): number;
}

export interface KeyPage {
  /** Keys in the form that `storedKeyOf` returns, in no particular order. */
  readonly keys: readonly Bytes[];
  /** The cursor of the next page, or 0 after the last one. */
  readonly cursor: number;
}

/** The keys of one group at one cluster time. All keys have the form that `storedKeyOf` returns. */
export interface KeyView {
  /** The cluster time. Keys that have expired by then do not exist. */
  readonly nowMs: number;
  /**
   * Whether a lookup or scan has met a key or field that has expired by `nowMs`, but not by the
   * time of the last applied log entry. A read must not return such a result, because a later
   * leader with a slower clock might find it alive. It is also set by a key that a prepared
   * transaction changes, which must likewise wait for a later entry.
   */
  readonly metUnloggedExpiry: boolean;
  /**
   * With `isUse`, the key counts as read: the leader lists it in a later log entry, which refreshes
   * its LRU position on all replicas.
   */
  lookup(key: Bytes, isUse: boolean): StoredValue | undefined;
  /** Warms the CPU caches for the units from `first` on, and returns the first one left out. */
  prefetch?(units: readonly CommandUnit[], first: number): number;
  /**
   * Examines about `count` of the database's keys, starting at cursor 0, and returns the live
   * ones. A cursor is at most 2^32 and is valid on every replica. A key that exists throughout a
   * scan is returned at least once. Keys whose names do not start with `prefix` may be left out.
   */
  scan(database: number, cursor: number, count: number, prefix?: Bytes): KeyPage;
  /** The cursor at which a scan reaches the key. It is the same in every shard. */
  cursorOf?(key: Bytes): number;
  /** The live locks that a flush leaves, which are all in database 0. Absent if there are none. */
  keptLocks?(): ReadonlySet<Bytes>;
  /** An upper bound on the size of `keptLocks`, for the cost of a flush. */
  readonly lockCount?: number;
  /** The database's number of keys, in O(1) time. It may include expired keys not yet removed. */
  size(database: number): number;
  /**
   * A revision since which the key has had its present value and TTL, or has been missing. It may
   * be later than necessary, and is Infinity while an expiry has not been given a revision.
   */
  changedAt?(key: Bytes): number;
  /** Takes keys without their database. Absent in a store that is never sharded. */
  stampOf?(keys: readonly Bytes[]): ReadStamp;
  /** Absent in a store that is never sharded. */
  arrivalOf?(tags: readonly Bytes[], revision: number): TagArrival;
  readonly libraries: LibraryTable;
  /** `isCompact` selects the layout, and with it the map's `bytes`; see COMPACT_MARK. */
  emptyMap(type: CollectionType, isCompact: boolean): OrderedMap;
  /** The bytes that a key counts against `cache.max_bytes`, given its `StoredValue.dataBytes`. */
  chargeOf(key: Bytes, dataBytes: number, hasTtl: boolean): number;
  /** The most bytes that a single key may count against `cache.max_bytes`. */
  readonly chargeMax: number;
  /** The most keys that fit under `lru`, if that is limited. */
  readonly keysMax?: number | undefined;
  /** Whether the policy is known to be `lru`. A view of several shards does not know. */
  readonly evictsAnyKey: boolean;
  /** Whether the policy is `volatile-lru`, under which keys with a TTL take up no room. */
  readonly evictsOnlyTtls: boolean;
  /** The room beside the keys that cannot be evicted, possibly negative. Infinity under `lru`. */
  readonly bytesLeft: number;
  readonly entriesLeft: number;
  /** By how much the consumers of queues may exceed that room. 0 under `lru`. */
  readonly reserveBytes: number;
  readonly reserveEntries: number;
  /** What the principal of this idempotency record may still store. The default is no limit. */
  idempotencyBytesLeft?(key: Bytes, pool: RecordPool): number;
  /** The memory in the cache that more idempotency records could take. */
  readonly roomForRecords?: number;
  /** Whether flushed keys still take up some of the room. */
  readonly isFlushing: boolean;
}
