import type { Linked } from '../copy-on-write-list.js';
import type { BatchResponse } from '../types.js';

/** The immutable cached response of an executed batch, kept until the client acknowledges it. */
export interface CachedBatch {
  readonly crc: number;
  readonly response: BatchResponse;
  /** Bytes charged against `sessionBytesMax`. */
  readonly bytes: number;
  readonly digestHigh: number;
  readonly digestLow: number;
}

/** One client's numbered sequence of write batches in this group, used to deduplicate retries. */
export class Session implements Linked<Session> {
  /** The index of the log entry that opened the session. */
  readonly id: number;
  readonly owner: string;
  readonly ownerBytes: number;
  firstOutstanding = 1;
  /** The highest executed sequence; 0 if there is none yet. */
  appliedSequence = 0;
  /**
   * Invariant: one element per sequence from firstOutstanding to appliedSequence, in order and
   * without gaps (see the header of session-table.ts).
   */
  batches: CachedBatch[] = [];
  /** Cluster time at which a batch was last executed or replayed from the cache. */
  lastUsedMs = 0;
  stamp = 0;
  preImageOf = 0;
  prev: Session | undefined = undefined;
  next: Session | undefined = undefined;

  constructor(id: number, owner: string, ownerBytes: number) {
    this.id = id;
    this.owner = owner;
    this.ownerBytes = ownerBytes;
  }

  /**
   * Returns an unlinked copy, which is modified instead of this session while a snapshot needs the
   * original.
   */
  clone(): Session {
    const clone = new Session(this.id, this.owner, this.ownerBytes);
    clone.firstOutstanding = this.firstOutstanding;
    clone.appliedSequence = this.appliedSequence;
    clone.batches = this.batches.slice();
    clone.lastUsedMs = this.lastUsedMs;
    return clone;
  }
}
