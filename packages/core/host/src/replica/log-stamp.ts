/**
 * Tracks the cluster time of the last normal entry in a replica's log, and when it was written. The
 * entry is decoded lazily, because the time is needed only when the replica becomes leader.
 */

import type { Entry, Term } from '@cashe/raft';
import { decodeEntry } from '@cashe/store';

/** A smaller change of the wall clock waits for the next periodic entry. */
const WALL_STEP_MS_MIN = 1_000;

export class LogStamp {
  /**
   * Whether the last appended entry has no timestamp, because it is a leader's no-op or a
   * configuration entry.
   */
  endsUnstamped = false;
  /**
   * Whether the wall clock was set after the last entry was written. Until another one is, a
   * restart would take that step for downtime.
   */
  precedesWallStep = false;
  /** Wall time minus monotonic time, as of the last step. */
  #wallOffsetMs: number | undefined;
  #entry: Entry | undefined;
  /**
   * The wall time in the header of the entry's WAL block. Set only for an entry read at startup.
   */
  #wallMs: number;
  /** The last included term of the newest snapshot that this replica was restored from. */
  #snapshotTerm: Term;

  constructor(entry: Entry | undefined, wallMs: number, snapshotTerm: Term) {
    this.#entry = entry;
    this.#wallMs = wallMs;
    this.#snapshotTerm = snapshotTerm;
  }

  /** Called when a snapshot from the leader has replaced the log. */
  installed(snapshotTerm: Term): void {
    this.#wallMs = 0;
    this.#snapshotTerm = snapshotTerm;
  }

  /** The term of the leader that wrote the last timestamp, or a later term. */
  term(): Term {
    return Math.max(this.#entry?.term ?? 0, this.#snapshotTerm);
  }

  appended(entries: readonly Entry[]): void {
    this.endsUnstamped = entries.at(-1)?.kind !== 'normal';
    for (let i = entries.length - 1; i >= 0; i -= 1) {
      const entry = entries[i];
      if (entry?.kind !== 'normal') continue;
      this.#entry = entry;
      this.#wallMs = 0;
      this.precedesWallStep = false;
      return;
    }
  }

  observeWallOffset(offsetMs: number): void {
    this.#wallOffsetMs ??= offsetMs;
    if (Math.abs(offsetMs - this.#wallOffsetMs) < WALL_STEP_MS_MIN) return;
    this.#wallOffsetMs = offsetMs;
    this.precedesWallStep = true;
  }

  clusterTimeMs(): number {
    return this.#entry === undefined ? 0 : decodeEntry(this.#entry.data).header.clusterTimeMs;
  }

  /** Wall time since the last entry was written; 0 when this process wrote it. */
  wallGapMs(wallNowMs: number): number {
    return this.#wallMs === 0 ? 0 : wallNowMs - this.#wallMs;
  }
}
