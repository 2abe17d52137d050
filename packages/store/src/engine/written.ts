/** What the engine is given to write. */
import type { Item } from './pages.js';

/** What a set asks for. */
export interface Write extends Item {
  /** 0: no lease of its own. */
  readonly ttlMs: number;
  readonly keepTtl: boolean;
  /** No lease either by default. */
  readonly noTtl: boolean;
  /** The record becomes a lock; any other write makes it an ordinary entry. */
  readonly lock: boolean;
  /** undefined: those that the key has. */
  readonly tags: readonly string[] | undefined;
}

/** A record of a snapshot. */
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
