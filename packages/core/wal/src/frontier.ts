/**
 * Checks that new records continue a group's log, before anything is written. The frontier is where
 * the group's log currently ends. A violation is a bug in the caller and would make the WAL
 * unreadable.
 */

import type { GroupRecords } from '@cashe/host';
import type { LogIndex, ReplicaId } from '@cashe/raft';
import { isStorableName } from './records.js';

export interface Frontier {
  readonly replicaId: ReplicaId;
  /** The highest replica id used so far. Ids are never reused, so a new id must be greater. */
  readonly replicaIdMax: ReplicaId;
  readonly snapshotIndex: LogIndex;
  readonly lastIndex: LogIndex;
}

export const EMPTY_FRONTIER: Frontier = {
  replicaId: 0,
  replicaIdMax: 0,
  snapshotIndex: 0,
  lastIndex: 0,
};

/** Returns the frontier after `records`, or a message that says why they are invalid. */
export function advance(frontier: Frontier, records: GroupRecords): Frontier | string {
  const entered = enter(frontier, records.replicaId);
  if (typeof entered === 'string') return entered;
  let { snapshotIndex, lastIndex } = entered;
  const { snapshot, entries } = records;
  if (snapshot !== undefined) {
    const index = snapshot.meta.lastIncludedIndex;
    if (!isStorableName(snapshot.file)) return 'the snapshot file name is invalid';
    if (index < snapshotIndex) return 'the snapshot is older than the previous one';
    if (!snapshot.replacesLog && index > lastIndex) return 'the snapshot is not within the log';
    if (snapshot.replacesLog) lastIndex = index;
    snapshotIndex = index;
  }
  const first = entries[0];
  const last = entries.at(-1);
  if (first !== undefined && last !== undefined) {
    if (last.index - first.index !== entries.length - 1) return 'the entries are not contiguous';
    if (first.index > lastIndex + 1) return 'the entries leave a gap';
    if (first.index <= snapshotIndex) return 'the entries overwrite indexes covered by a snapshot';
    lastIndex = last.index;
  }
  const replicaId = records.tombstone ? 0 : entered.replicaId;
  return { replicaId, replicaIdMax: entered.replicaIdMax, snapshotIndex, lastIndex };
}

function enter(frontier: Frontier, replicaId: ReplicaId): Frontier | string {
  if (replicaId === frontier.replicaId && replicaId > 0) return frontier;
  if (replicaId <= frontier.replicaIdMax) return 'the replica id was used before';
  if (frontier.replicaId > 0) return 'the earlier replica has no tombstone';
  return { ...EMPTY_FRONTIER, replicaId, replicaIdMax: replicaId };
}
