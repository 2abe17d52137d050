/**
 * One Raft group's state according to its WAL records. The same code tracks appends and replays the
 * WAL at startup, so the two always agree.
 */

import type { GroupLog, SnapshotMarker } from '@cashe/host';
import type { HardState, LogIndex, ReplicaId } from '@cashe/raft';
import { MalformedBytes } from './bytes.js';
import { EntryIndex, type EntryLocation } from './entry-index.js';
import type { Frontier } from './frontier.js';
import type { GroupState } from './records.js';

const NO_HARD_STATE: HardState = { currentTerm: 0, votedFor: 0, commitIndex: 0 };

export class TrackedGroup {
  readonly group: number;
  #replicaId: ReplicaId = 0;
  #tombstonedReplicaId: ReplicaId = 0;
  #hardState: HardState = NO_HARD_STATE;
  #snapshot: SnapshotMarker | undefined = undefined;
  #lastIndex: LogIndex = 0;
  #lastEntryWallTimeMs = 0;
  /**
   * Running totals of log entry bytes: all that were written, and those that the last snapshot
   * covers.
   */
  #bytesTotal = 0;
  #bytesAtSnapshot = 0;
  /** Entries up to this index may be deleted. Invariant: at most the snapshot index. */
  #releasedIndex: LogIndex = 0;
  readonly entries: EntryIndex = new EntryIndex();

  constructor(group: number) {
    this.group = group;
  }

  get replicaId(): ReplicaId {
    return this.#replicaId;
  }

  get hardState(): HardState {
    return this.#hardState;
  }

  get snapshot(): SnapshotMarker | undefined {
    return this.#snapshot;
  }

  get lastIndex(): LogIndex {
    return this.#lastIndex;
  }

  get snapshotIndex(): LogIndex {
    return this.#snapshot?.meta.lastIncludedIndex ?? 0;
  }

  /** The state that a checkpoint stores in addition to the hard state and the snapshot marker. */
  get groupState(): GroupState {
    return {
      tombstonedReplicaId: this.#tombstonedReplicaId,
      lastIndex: this.#lastIndex,
      lastEntryWallTimeMs: this.#lastEntryWallTimeMs,
    };
  }

  get bytesSinceSnapshot(): number {
    return this.#bytesTotal - this.#bytesAtSnapshot;
  }

  /** The group's state as the `Wal` interface reports it. */
  view(): GroupLog {
    const { currentTerm, votedFor, commitIndex } = this.#hardState;
    const items = this.entries.length;
    return {
      group: this.group,
      replicaId: this.#replicaId,
      tombstonedReplicaId: this.#tombstonedReplicaId,
      // Cap the commit index at the last entry. Older releases could write a commit index one WAL
      // block before the entries that it covers.
      hardState: { currentTerm, votedFor, commitIndex: Math.min(commitIndex, this.#lastIndex) },
      snapshot: this.#snapshot,
      firstIndex: items > 0 ? this.entries.firstIndex(0) : this.#lastIndex + 1,
      lastIndex: this.#lastIndex,
      lastEntryWallTimeMs: this.#lastEntryWallTimeMs,
    };
  }

  /** The end of the group's log, which the next records must continue. */
  frontier(): Frontier {
    return {
      replicaId: this.#replicaId,
      replicaIdMax: Math.max(this.#replicaId, this.#tombstonedReplicaId),
      snapshotIndex: this.snapshotIndex,
      lastIndex: this.#lastIndex,
    };
  }

  /** Initializes the group from the checkpoint of the oldest segment. */
  restore(replicaId: ReplicaId, state: GroupState): void {
    this.#replicaId = replicaId;
    this.#tombstonedReplicaId = state.tombstonedReplicaId;
    this.#lastIndex = state.lastIndex;
    this.#lastEntryWallTimeMs = state.lastEntryWallTimeMs;
  }

  /** Resets the group's state if `replicaId` differs from the current replica's id. */
  enter(replicaId: ReplicaId): void {
    if (replicaId === this.#replicaId) return;
    this.#forgetReplica();
    this.#replicaId = replicaId;
  }

  setHardState(hardState: HardState): void {
    this.#hardState = hardState;
  }

  setSnapshot(marker: SnapshotMarker): void {
    const index = marker.meta.lastIncludedIndex;
    if (marker.replacesLog) {
      this.entries.clear();
      this.#lastIndex = index;
      this.#bytesAtSnapshot = this.#bytesTotal;
    } else {
      this.#bytesAtSnapshot = this.#bytesThrough(index);
    }
    this.#snapshot = marker;
  }

  /** Adds a record's entries, replacing any existing entries from `firstIndex` on. */
  addEntries(
    record: { readonly firstIndex: LogIndex; readonly count: number; readonly bytes: number },
    location: EntryLocation,
    wallTimeMs: number,
  ): void {
    if (record.firstIndex > this.#lastIndex + 1) throw new MalformedBytes('entries are missing');
    this.entries.push(record.firstIndex, location, this.#bytesTotal);
    this.#bytesTotal += record.bytes;
    this.#lastIndex = record.firstIndex + record.count - 1;
    this.#lastEntryWallTimeMs = wallTimeMs;
  }

  setTombstone(): void {
    this.#tombstonedReplicaId = this.#replicaId;
    this.#forgetReplica();
  }

  /** Allows entries up to `index` to be deleted. Returns whether the released index advanced. */
  release(index: LogIndex): boolean {
    const to = Math.min(index, this.snapshotIndex);
    if (to <= this.#releasedIndex) return false;
    this.#releasedIndex = to;
    return true;
  }

  /**
   * The group's last log index in `segment` or an older segment, if the group still needs that
   * entry. Undefined if the group does not prevent those segments from being deleted.
   */
  pinnedIndex(segment: number): LogIndex | undefined {
    const item = this.entries.lastItemThrough(segment);
    if (item < 0) return undefined;
    const next = item + 1;
    const lastThere =
      next < this.entries.length ? this.entries.firstIndex(next) - 1 : this.#lastIndex;
    return lastThere > this.#releasedIndex ? lastThere : undefined;
  }

  /** Whether every entry after the snapshot is readable. False if a segment was lost. */
  isComplete(): boolean {
    if (this.#lastIndex <= this.snapshotIndex) return true;
    return this.entries.length > 0 && this.entries.firstIndex(0) <= this.snapshotIndex + 1;
  }

  #forgetReplica(): void {
    this.#replicaId = 0;
    this.#hardState = NO_HARD_STATE;
    this.#snapshot = undefined;
    this.#lastIndex = 0;
    this.#lastEntryWallTimeMs = 0;
    this.#bytesAtSnapshot = this.#bytesTotal;
    this.#releasedIndex = 0;
    this.entries.clear();
  }

  positionOf(index: LogIndex): number {
    if (index >= this.#lastIndex || this.entries.length === 0) return this.#bytesTotal;
    return this.entries.bytesBefore(Math.max(0, this.entries.find(index + 1)));
  }

  #bytesThrough(index: LogIndex): number {
    const next = this.entries.find(index + 1);
    if (next < 0) return this.#bytesAtSnapshot;
    if (index >= this.#lastIndex) return this.#bytesTotal;
    return this.entries.bytesBefore(next);
  }
}
