/**
 * Builds the AppendEntries and InstallSnapshot messages that a leader sends (Raft paper, sections
 * 5.3 and 7).
 */
import type { Progress } from './progress.js';
import { send } from './send.js';
import type { RaftState } from './state.js';
import type { Entry, Term } from './types.js';

export function sendAppendEntries(
  state: RaftState,
  progress: Progress,
  prevLogTerm: Term,
  entries: readonly Entry[],
): void {
  const lastIndex = progress.nextIndex - 1 + entries.length;
  progress.sentCommitIndex = Math.min(state.log.commitIndex, lastIndex);
  send(state, {
    kind: 'appendEntriesRequest',
    from: state.config.replicaId,
    to: progress.replicaId,
    term: state.currentTerm,
    prevLogIndex: progress.nextIndex - 1,
    prevLogTerm,
    entries,
    leaderCommit: state.log.commitIndex,
    clusterTime: 0,
  });
}

/**
 * Sends a snapshot to a follower whose next entries were compacted, or to a new replica that would
 * need too many entries.
 */
export function sendSnapshot(state: RaftState, progress: Progress): void {
  const { log, config } = state;
  // Snapshots are expensive, so send one only to a responsive follower. Otherwise retry after the
  // next heartbeat response.
  const silentTicksMax = config.electionTicksMax + state.adaptiveTimeout.ticks;
  if (!progress.hasResponded || progress.silentTicks >= silentTicksMax) {
    progress.becomeProbe(progress.nextIndex, true);
    return;
  }
  const index = Math.max(1, log.baseIndex);
  progress.becomeSnapshot(index);
  send(state, {
    kind: 'installSnapshotRequest',
    from: config.replicaId,
    to: progress.replicaId,
    term: state.currentTerm,
    snapshot: log.metaAt(index),
    clusterTime: 0,
  });
}
