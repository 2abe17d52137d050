import { appendConfiguration } from './append.js';
import { isJoint, isVoter, leaveJoint } from './configuration.js';
import { quorumReached } from './quorum.js';
import { releaseWaitingReads } from './read-index.js';
import { becomeFollower } from './roles.js';
import { ownTermCommitted, type RaftState } from './state.js';
import { nominateSuccessor } from './transfer.js';
import type { LogIndex, ReplicaId } from './types.js';

/**
 * Advances the leader's commitIndex to the highest index that is durable on a quorum. The leader
 * counts its own persisted index, not its last index, because it replicates before its own fsync.
 */
export function maybeCommit(state: RaftState): void {
  if (state.role !== 'leader') return;
  const { log } = state;
  const index = quorumReached(log.configuration, (id) => durableIndexOf(state, id));
  // Raft paper, section 5.4.2: only entries of the current term commit by counting replicas.
  if (index <= log.commitIndex || log.termAt(index) !== state.currentTerm) return;
  log.commitTo(index);
  for (const peer of state.progress.values()) peer.isSpareForCommits = peer.matchIndex < index;
  releaseWaitingReads(state);
  settleConfiguration(state);
}

/**
 * Once a configuration commits: leaves it if it is joint, or steps down if this leader is no longer
 * a voter.
 */
function settleConfiguration(state: RaftState): void {
  const { log } = state;
  if (log.configurationIndex > log.commitIndex || !ownTermCommitted(state)) return;
  const { configuration } = log;
  if (isJoint(configuration)) {
    // Any leader finishes the joint change, so a group cannot stay joint after the proposing leader
    // crashes.
    appendConfiguration(state, leaveJoint(configuration));
    maybeCommit(state);
  } else if (!isVoter(configuration, state.config.replicaId)) {
    // Thesis section 4.2.2: a removed leader keeps leading, without a vote, until the configuration
    // that removes it commits. That has now happened.
    nominateSuccessor(state);
    becomeFollower(state, state.currentTerm, 0);
  }
}

function durableIndexOf(state: RaftState, id: ReplicaId): LogIndex {
  if (id === state.config.replicaId) return state.log.persistedIndex;
  const progress = state.progress.get(id);
  if (progress?.repair !== undefined) return 0;
  return progress?.matchIndex ?? 0;
}
