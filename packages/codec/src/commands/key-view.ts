/** The interfaces through which the command layer reads the store. */
import type { Bytes } from './binary.js';

/** Indexed by the type's number in log entries, snapshots and backups. */
export const valueTypes = ['string', 'hash', 'set', 'zset', 'list', 'stream'] as const;
export type ValueType = (typeof valueTypes)[number];
export type CollectionType = Exclude<ValueType, 'string'>;

/** A map of binary strings in bytewise order of its elements. Ranks count from 0. */
export interface ReadonlyOrderedMap {
  readonly size: number;
  /** Returns the element's value, or undefined if the map does not have the element. */
  get(element: Bytes): Bytes | undefined;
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
  /** The memory that the elements are charged. It depends only on the map's content. */
  readonly bytes: number;
  /** Adds the element or replaces its value. Returns true if it was added. */
  put(element: Bytes, value: Bytes): boolean;
  /** Deletes a range of ranks, as for `range`, in O(log n) time. */
  deleteRange(start: number, end: number): void;
  /** Returns a copy in O(1) time. Later changes to either map do not affect the other. */
  fork(): OrderedMap;
}

/** A live key. It and the forks of its elements are valid until the store changes. */
export interface StoredValue {
  readonly type: ValueType;
  /** A string's value, or '' for a collection. It may be decoded on first access. */
  readonly value: Bytes;
  /** A collection's elements. Change only a fork. They may be decoded on first access. */
  readonly elements: OrderedMap | undefined;
  /** The length of `value`, or `elements.bytes`. */
  readonly dataBytes: number;
  /** In cluster time; 0 if the key does not expire. */
  readonly expireAtMs: number;
  /** Absent for a value that has not been applied to the store yet. */
  metadata?(): { readonly revision: number; readonly tags: readonly string[] };
}

export interface KeyPage {
  /** Stored keys, in no particular order. */
  readonly keys: readonly Bytes[];
  /** The cursor of the next page, or 0 after the last one. */
  readonly cursor: number;
}

/** The keys of one group at one cluster time. All keys are stored keys (see stored-key.ts). */
export interface KeyView {
  /** The cluster time. Keys that have expired by then do not exist. */
  readonly nowMs: number;
  /**
   * Whether a result so far depended on an expiry that the log has not recorded yet. A read must
   * not return such a result, because a later leader might find the key alive.
   */
  readonly metUnloggedExpiry: boolean;
  /** `isUse` refreshes the key's LRU position, through the leader's recency hints. */
  lookup(key: Bytes, isUse: boolean): StoredValue | undefined;
  /**
   * Examines about `count` keys, starting at cursor 0, and returns the database's live keys among
   * them. A cursor is at most 2^32 and is valid on every replica. A key that exists throughout a
   * scan is returned at least once.
   */
  scan(database: number, cursor: number, count: number): KeyPage;
  /** The database's number of keys, in O(1) time. It may include expired keys not yet removed. */
  size(database: number): number;
  emptyMap(): OrderedMap;
  /** The bytes that a key counts against `cache.max_bytes`, given its `StoredValue.dataBytes`. */
  chargeOf(key: Bytes, dataBytes: number, hasTtl: boolean): number;
  /** The largest charge of a single key. */
  readonly chargeMax: number;
  /** The room that is left under `noeviction`, possibly negative. Infinity if keys are evicted. */
  readonly bytesLeft: number;
  readonly entriesLeft: number;
}
