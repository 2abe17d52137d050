/**
 * The host's interfaces to stable storage: the write-ahead log, snapshot files and the data
 * directory.
 *
 * Everything used while the node serves takes callbacks rather than promises, because the
 * deterministic simulator drives these ports step by step and the append path is hot. A callback is
 * never called synchronously. Only opening the storage at startup uses promises.
 */
import type { Entry, HardState, LogIndex, ReplicaId, SnapshotMeta } from '@cashe/raft';

/**
 * - `corrupt`: durable bytes differ from what was written. The node refuses to start.
 * - `io`: a system call failed. It is never retried, because the on-disk state is then unknown.
 * - `noSpace`: the disk is full.
 * - `locked`: another process holds the data directory.
 * - `foreign`: the directory holds files that are not Cashe's, or a newer format.
 */
export type WalErrorKind = 'corrupt' | 'io' | 'noSpace' | 'locked' | 'foreign';

/** The error type of all storage operations. `offset` is 0 if no position in `file` is known. */
export interface WalError extends Error {
  readonly kind: WalErrorKind;
  readonly file: string;
  readonly offset: number;
}

/** Undefined means success. */
export type StorageDone = (error: WalError | undefined) => void;

/**
 * A WAL record that points to a durable snapshot file. `file` is empty only for a replica's initial
 * state (`lastIncludedIndex` 0), where `meta` just carries the initial configuration.
 */
export interface SnapshotMarker {
  readonly meta: SnapshotMeta;
  readonly file: string;
  /**
   * True for an installed snapshot whose last entry is not in the log: all entries are discarded
   * and the log restarts after `lastIncludedIndex`. If false, later entries are kept (Raft paper,
   * figure 13, step 6).
   */
  readonly replacesLog: boolean;
}

/**
 * One group's records to persist. They take effect in the order: hard state, snapshot, entries,
 * tombstone.
 */
export interface GroupRecords {
  readonly group: number;
  /** A replica id not seen before in this group starts a new, empty replica. */
  readonly replicaId: ReplicaId;
  readonly hardState: HardState | undefined;
  /** Contiguous; they replace everything from `entries[0].index` on. */
  readonly entries: readonly Entry[];
  readonly snapshot: SnapshotMarker | undefined;
  /**
   * Marks the replica as permanently removed. Its data may be deleted once this record is durable.
   */
  readonly tombstone: boolean;
}

/** A group's durable state, from which its replica starts. */
export interface GroupLog {
  readonly group: number;
  /** 0 if the WAL has only tombstones of earlier replicas. */
  readonly replicaId: ReplicaId;
  /** The highest replica id of this group that has a tombstone in the WAL, or 0 if none has. */
  readonly tombstonedReplicaId: ReplicaId;
  /**
   * The stored hard state. Its `commitIndex` may be out of date, and is never above `lastIndex`.
   */
  readonly hardState: HardState;
  readonly snapshot: SnapshotMarker | undefined;
  /** The range of durable, readable entries. Empty if `lastIndex` is below `firstIndex`. */
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
  /** The wall time in the header of the block with the newest entries, or 0 if there is none. */
  readonly lastEntryWallTimeMs: number;
}

/**
 * - `ready`: appends are accepted.
 * - `waitingForSpace`: the disk was full while preparing a segment, which is retried every second.
 *   Leaders reject proposals and may transfer leadership.
 * - `full`: the WAL is at its size limit, so the host must append no entries until snapshots free
 *   segments. Hard states and snapshot markers are still accepted.
 * - `failed`: a write or fsync failed, possibly in the background. The node must stop.
 */
export type WalState = 'ready' | 'waitingForSpace' | 'full' | 'failed';

export interface WalStatus {
  readonly state: WalState;
  readonly diskBytes: number;
  readonly diskBytesMax: number;
  readonly segmentCount: number;
  /** The group whose entries pin the oldest segment. Undefined if that segment can be deleted. */
  readonly pinning: Pinning | undefined;
}

export interface Pinning {
  readonly group: number;
  /** The group's last entry in that segment. */
  readonly index: LogIndex;
}

/** Entries read back; empty when `fromIndex` is not, or no longer, in the log. */
export type EntriesDone = (error: WalError | undefined, entries: readonly Entry[]) => void;

export interface Wal {
  /** The most record bytes in one append, which is one block, one write and one fsync. */
  readonly blockBytesMax: number;
  /**
   * Makes `records` durable atomically. Records of the same group take effect in order. They must
   * fit one block, and only one append may be in flight (both are asserted). Entry data must not
   * change before `done`. After an error, every later call fails with the same error.
   */
  append(records: readonly GroupRecords[], done: StorageDone): void;
  /** The size of `records` in a block, so that the host can fill a block without exceeding it. */
  bytesOf(records: GroupRecords): number;
  /**
   * Declares that `group`'s entries up to `index` are covered by a durable, verified snapshot and
   * needed by no follower. Segments that hold only released entries are deleted in the background.
   */
  release(group: number, index: LogIndex): void;
  /** The record bytes, excluding padding, of the group's entries since its last snapshot marker. */
  bytesSince(group: number): number;
  /**
   * The position of an entry in the record bytes that the group has logged. Only differences have a
   * meaning. An entry that is no longer, or not yet, in the WAL counts as at its nearest end.
   */
  bytesThrough(group: number, index: LogIndex): number;
  /** Reports the size of the node's data, which the WAL's size limit may follow. */
  fitTo(dataBytes: number): void;
  /**
   * Reads durable entries from `fromIndex` on: at least one, and up to `bytesMax` of data. Entry
   * data are views of a read buffer, so copy anything kept for long. Reads may run concurrently
   * with appends.
   */
  readEntries(group: number, fromIndex: LogIndex, bytesMax: number, done: EntriesDone): void;
  /** The group's current durable state, or undefined if the WAL has no record of it. */
  groupLog(group: number): GroupLog | undefined;
  groupLogs(): readonly GroupLog[];
  status(): WalStatus;
  /** Closes the WAL after any in-flight append. No other method may be called afterwards. */
  close(done: StorageDone): void;
}

/** One write to a snapshot may be this many times `chunkBytesMax`. */
export const CHUNKS_PER_WRITE_MAX = 16;
/** Each read takes an event loop iteration, of which a busy node has few. */
export const CHUNKS_PER_READ = 6;

/**
 * Writes one snapshot. Each call must wait for the previous call's callback, which provides
 * backpressure.
 */
export interface SnapshotWriter {
  /** Bytes written so far. */
  readonly bytes: number;
  /** Writes up to CHUNKS_PER_WRITE_MAX chunks. The caller may reuse `bytes` after `done`. */
  write(bytes: Uint8Array, done: StorageDone): void;
  /**
   * Makes the file durable (trailer, fsync, rename, directory fsync). Only then may a WAL record
   * refer to it.
   */
  commit(done: (error: WalError | undefined, file: string) => void): void;
  /** Discards the file. A failure to delete it is harmless, because `retain` removes it later. */
  abort(done: StorageDone): void;
}

/** Reads a snapshot's byte stream in order and checks every chunk. */
export interface SnapshotReader {
  readonly meta: SnapshotMeta;
  readonly group: number;
  /** Size of the byte stream. */
  readonly bytes: number;
  /**
   * The next chunk, or as many joined as fit in `chunksMax` full ones; undefined after the last,
   * when everything was verified.
   */
  read(
    done: (error: WalError | undefined, chunk: Uint8Array | undefined) => void,
    chunksMax?: number,
  ): void;
  close(done: StorageDone): void;
}

export interface SnapshotStore {
  /** The largest chunk that a writer accepts. */
  readonly chunkBytesMax: number;
  begin(
    group: number,
    meta: SnapshotMeta,
    done: (error: WalError | undefined, writer: SnapshotWriter | undefined) => void,
  ): void;
  /** Opens the file that a marker names. A missing or damaged file gives a `corrupt` error. */
  open(
    file: string,
    done: (error: WalError | undefined, reader: SnapshotReader | undefined) => void,
  ): void;
  /** Names of all complete snapshot files of a group, oldest first. */
  list(group: number, done: (error: WalError | undefined, files: readonly string[]) => void): void;
  /**
   * Deletes all of `group`'s snapshot files except `files`, including crash leftovers. Called after
   * a new snapshot is verified, and at startup with the file that the marker names.
   */
  retain(group: number, files: readonly string[], done: StorageDone): void;
}

/**
 * The data directory's small metadata files. Each is checksummed and replaced as a whole, and
 * storage does not interpret it.
 */
export type DirectoryRecord = 'genesis' | 'identity' | 'tombstone' | 'conflicts';

export interface DataDirectory {
  /** 32 random hex digits that identify this data directory. Made durable before anything else. */
  readonly nodeUid: string;
  /** The bytes last written, undefined when none were. */
  read(record: DirectoryRecord): Uint8Array | undefined;
  /** Durable once `done` is called: temporary file, fsync, rename, directory fsync. */
  write(record: DirectoryRecord, bytes: Uint8Array, done: StorageDone): void;
}

export function emptyRecords(group: number, replicaId: ReplicaId): GroupRecords {
  const nothing = { hardState: undefined, entries: [], snapshot: undefined };
  return { group, replicaId, ...nothing, tombstone: false };
}
