/**
 * Request and response of a clear, which deletes all keys with a prefix. It runs in pages, each
 * returning a cursor for the next. Keys written after the clear began are kept: their revision is
 * at or above the cutoff that is recorded for their group.
 */

export interface ClearRange {
  /** The key to resume from; empty for the first page. */
  readonly start: Uint8Array;
  /**
   * Each group's revision cutoff: only keys with a lower revision are removed. 0 or absent means
   * all current keys.
   */
  readonly before: readonly number[];
  /** The run-length encoded slot map when the clear began; empty if no shard had been split. */
  readonly slots: readonly number[];
  /**
   * `KeyGroups.layout` when the clear began. A key's revision must be compared with the cutoff of
   * the shard that had the key then.
   */
  readonly keyLayout?: string;
  /** Maximum keys to examine per group; 0 means the server's maximum. */
  readonly limit: number;
}

/** The result of one page of a clear. */
export interface ClearPage {
  readonly removed: number;
  /** The locks in the page's range, which a clear leaves. */
  readonly keptLocks: number;
  /** The encoded `ClearRange` for the next page; undefined after the last page. */
  readonly next: Uint8Array | undefined;
}
