import { isGone, isMember } from './configuration.js';
import type { Progress } from './progress.js';
import { ownTermCommitted, type RaftState } from './state.js';
import { transferBlocksProposals, transferTicksMax } from './transfer.js';
import type { ProgressStatus, RaftStatus, ReplicaId } from './types.js';

/** Returns a copy of the externally visible state. O(members). */
export function status(state: RaftState): RaftStatus {
  const { config, log } = state;
  const configurationCommitted = log.configurationCommitted;
  return {
    replicaId: config.replicaId,
    role: state.role,
    currentTerm: state.currentTerm,
    votedFor: state.votedFor,
    leaderId: state.leaderId,
    leaderSilentTicks: state.role === 'leader' ? 0 : state.leaderSilentTicks,
    patienceTicks: state.adaptiveTimeout.ticks,
    promisedTicks: state.promisedTicks,
    commitIndex: log.commitIndex,
    appliedIndex: log.appliedIndex,
    persistedIndex: log.persistedIndex,
    firstIndex: log.baseIndex + 1,
    lastIndex: log.lastIndex,
    lastTerm: log.lastTerm,
    tailBytes: log.bytes,
    ownTermCommitted: ownTermCommitted(state),
    configuration: log.configuration,
    configurationIndex: log.configurationIndex,
    configurationCommitted,
    removed:
      state.gone ||
      (isGone(configurationCommitted, config.replicaId) &&
        !isMember(log.configuration, config.replicaId)),
    transferTarget: state.transferTarget,
    handingOver: transferBlocksProposals(state),
    transferTicksMax: transferTicksMax(state),
    hasSentTimeoutNow: state.lease.isGivenUp,
    lostIndex: state.lostIndex,
    rolledBackVoters: rolledBackVoters(state),
    conflictIndex: state.conflictIndex,
    progress: [...state.progress.values()].map((one) => progressStatus(state, one)),
  };
}

function rolledBackVoters({ config, lostIndex, preVotes, votes }: RaftState): ReplicaId[] {
  if (lostIndex > 0) return [config.replicaId];
  return [...(preVotes.rolledBack.size > 0 ? preVotes : votes).rolledBack];
}

export function progressStatus(state: RaftState, progress: Progress): ProgressStatus {
  const { learners, votersOutgoing } = state.log.configuration;
  const { replicaId, matchIndex, nextIndex, silentTicks, appendSilentTicks } = progress;
  return {
    replicaId,
    state: progress.state,
    matchIndex,
    nextIndex,
    appliedIndex: progress.appliedIndex,
    silentTicks,
    appendSilentTicks,
    ackTicks: progress.ackTicks,
    // A voter being demoted still votes while the configuration is joint.
    learner: learners.includes(replicaId) && !votersOutgoing.includes(replicaId),
    rolledBack: progress.repair !== undefined,
    ahead: progress.isAhead,
    declines: progress.isStopping || undefined,
  };
}
