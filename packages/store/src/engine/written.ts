/** Input types of the engine's write methods. */
import type { Item } from './pages.js';

/** The arguments of a set. */
export interface Write extends Item {
  /** 0 if the write specifies no TTL. */
  readonly ttlMs: number;
  readonly keepTtl: boolean;
  /** Do not apply the default TTL either. */
  readonly noTtl: boolean;
  /**
   * Makes the key a lock, which is never evicted. A later write without this flag makes it ordinary
   * again.
   */
  readonly lock: boolean;
  /** Undefined keeps the key's current tags. */
  readonly tags: readonly string[] | undefined;
}

/** A record from a snapshot or a slot migration. */
export interface RestoredRecord extends Item {
  readonly revision: number;
  readonly version: number;
  readonly stamp: number;
  readonly ttlMs: number;
  readonly expireAtMs: number;
  readonly tags: readonly string[];
  /** The session that holds the lock; undefined if the record is not a lock. */
  readonly lockHolder: number | undefined;
}
