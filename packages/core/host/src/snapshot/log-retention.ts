/**
 * Decides how much log a leader retains below its snapshot for lagging followers. Both limits apply
 * to the size of the whole WAL, because a retained entry pins its entire segment.
 */
import type { LogIndex, ProgressStatus, ReplicaId } from '@cashe/raft';
import type { WalStatus } from '../storage-ports.js';

/**
 * Above this fraction of the WAL size limit, nothing is retained for followers, so that writes can
 * continue.
 */
const TRANSFER_FRACTION_MAX = 0.75;
/**
 * The log is retained for a lagging follower only while the WAL is below this fraction of its size
 * limit. Followers that are being sent a snapshot use `TRANSFER_FRACTION_MAX`.
 */
const BEHIND_FRACTION_MAX = 0.5;
const PINNED_BYTES_MIN: number = 512 * 1024 * 1024;
/** Bounds what an early snapshot adds to the disk's writes. */
const PINNED_RATIO = 32;

export interface RetainedFor {
  readonly progress: readonly ProgressStatus[];
  /** The snapshot index of each follower that is being sent a snapshot or recently received one. */
  readonly transfers: ReadonlyMap<ReplicaId, LogIndex>;
  readonly followerLogBytesMax: number;
}

interface Retention {
  /** Entries up to this index may be deleted. */
  readonly releaseIndex: LogIndex;
  /** Followers that will need a new snapshot as a result. */
  readonly givenUp: readonly ReplicaId[];
}

/** How much the WAL can grow before nothing is retained for followers. */
export function retainableBytes({ diskBytes, diskBytesMax }: WalStatus): number {
  return diskBytesMax * TRANSFER_FRACTION_MAX - diskBytes;
}

/**
 * Whether a group that needs the oldest segment should take a snapshot long before the WAL is full.
 * Otherwise the meta group, which logs little, would keep gigabytes of a small cache's log.
 */
export function isWorthSnapshot(
  diskBytes: number,
  ownBytes: number,
  triggerBytes: number,
): boolean {
  return diskBytes > Math.max(PINNED_BYTES_MIN, 2 * triggerBytes, PINNED_RATIO * ownBytes);
}

/** Decides which of the entries covered by a snapshot at `coveredIndex` may be deleted. */
export function retention(
  coveredIndex: LogIndex,
  { diskBytes, diskBytesMax }: WalStatus,
  { progress, transfers, followerLogBytesMax }: RetainedFor,
): Retention {
  const behindBytesMax = Math.min(followerLogBytesMax, diskBytesMax * BEHIND_FRACTION_MAX);
  const servesBehind = diskBytes <= behindBytesMax;
  const servesTransfers = diskBytes <= diskBytesMax * TRANSFER_FRACTION_MAX;
  const givenUp: ReplicaId[] = [];
  let releaseIndex = coveredIndex;
  for (const { replicaId, matchIndex } of progress) {
    const transferIndex = transfers.get(replicaId);
    // Keep one extra entry, whose term is needed as prevLogTerm.
    const neededAfter = Math.max(matchIndex, transferIndex ?? 0) - 1;
    if (neededAfter >= coveredIndex) continue;
    const serves = transferIndex === undefined ? servesBehind : servesTransfers;
    if (serves) releaseIndex = Math.min(releaseIndex, neededAfter);
    else givenUp.push(replicaId);
  }
  return { releaseIndex: Math.max(0, releaseIndex), givenUp };
}
