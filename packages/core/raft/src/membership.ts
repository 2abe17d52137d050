/**
 * Membership changes at the leader (thesis chapter 4).
 *
 * A configuration takes effect when it is appended and cannot be taken back. If its voters have no
 * live quorum, the group never commits again, and timeouts detect a recent failure too late. So the
 * leader first sends a fresh heartbeat round, and appends a change of voters only after a quorum of
 * the new configuration has responded. See docs/internals/membership.md.
 */
import { appendConfiguration } from './append.js';
import { maybeCommit } from './commit.js';
import { changeConfiguration, isJoint, rejected } from './configuration.js';
import { quorumReached } from './quorum.js';
import { broadcastHeartbeats, confirmReads } from './read-index.js';
import { isResponsive, mayVote } from './serving.js';
import { ownTermCommitted, type RaftState } from './state.js';
import type {
  Configuration,
  LogIndex,
  MembershipChange,
  MembershipResult,
  ReplicaId,
} from './types.js';

type Outcome = ReturnType<typeof changeConfiguration> | MembershipResult;

/** Validates the change, then appends it or starts the liveness check of its voters. */
export function changeMembership(
  state: RaftState,
  change: MembershipChange,
  expectedIndex: LogIndex,
): MembershipResult {
  if (state.pendingChange !== undefined) return rejected('changePending');
  const outcome = outcomeOf(state, change, expectedIndex);
  if (outcome.kind !== 'changed') return outcome;
  const { configuration } = outcome;
  const round = state.reads.round + 1;
  if (changesVoters(change) && !hasResponded(state, configuration, round)) {
    state.pendingChange = { change, expectedIndex, round, elapsedTicks: 0 };
    broadcastHeartbeats(state);
    return { kind: 'asking' };
  }
  return append(state, configuration);
}

/**
 * Called on each heartbeat response. Appends the pending change if it is still valid and its voters
 * have responded.
 */
export function maybeChangeMembers(state: RaftState): void {
  const { pendingChange } = state;
  if (pendingChange === undefined) return;
  const outcome = outcomeOf(state, pendingChange.change, pendingChange.expectedIndex);
  const isAllowed = outcome.kind === 'changed';
  if (isAllowed && !hasResponded(state, outcome.configuration, pendingChange.round)) return;
  state.pendingChange = undefined;
  if (isAllowed) append(state, outcome.configuration);
}

/**
 * Abandons the pending change after an election timeout, by when dead voters show as silent. It
 * stays pending while its voters are responsive, because their responses are then on the way.
 */
export function tickChange(state: RaftState): void {
  const { pendingChange, config, adaptiveTimeout } = state;
  if (pendingChange === undefined) return;
  pendingChange.elapsedTicks += 1;
  if (pendingChange.elapsedTicks < config.electionTicksMax + adaptiveTimeout.ticks) return;
  const outcome = outcomeOf(state, pendingChange.change, pendingChange.expectedIndex);
  if (outcome.kind === 'changed' && areResponsive(state, outcome.configuration)) return;
  state.pendingChange = undefined;
}

function areResponsive(state: RaftState, configuration: Configuration): boolean {
  const willRespond = (id: ReplicaId): boolean => {
    const peer = state.progress.get(id);
    if (peer === undefined) return id === state.config.replicaId;
    return peer.repair === undefined && isResponsive(state, peer);
  };
  return quorumReached(configuration, (id) => Number(willRespond(id))) === 1;
}

function outcomeOf(state: RaftState, change: MembershipChange, expectedIndex: LogIndex): Outcome {
  if (state.role !== 'leader') return { kind: 'notLeader', leaderId: state.leaderId };
  if (state.transferTarget !== 0) return { kind: 'busy', reason: 'transferring' };
  const { log } = state;
  if (expectedIndex !== log.configurationIndex) return rejected('versionMismatch');
  if (log.configurationIndex > log.commitIndex) return rejected('changePending');
  if (isJoint(log.configuration)) return rejected('changePending');
  // Before the leader commits an entry of its own term, a change could conflict with an earlier
  // leader's uncommitted change.
  if (!ownTermCommitted(state)) return rejected('noOwnTermCommit');
  const outcome = changeConfiguration(log.configuration, change);
  if (outcome.kind === 'refused') return outcome;
  if (change.kind === 'joint' && !change.voters.every((id) => mayVote(state, id))) {
    return rejected('notCaughtUp');
  }
  return outcome;
}

function append(state: RaftState, configuration: Configuration): MembershipResult {
  appendConfiguration(state, configuration);
  const firstIndex = state.log.lastIndex;
  const term = state.currentTerm;
  // The new quorum may be smaller, and already satisfied for pending reads and entries.
  confirmReads(state);
  maybeCommit(state);
  return { kind: 'appended', term, firstIndex };
}

function changesVoters({ kind }: MembershipChange): boolean {
  return kind === 'removeVoter' || kind === 'joint';
}

/** Whether a quorum of `configuration` (of both halves, if joint) has responded to `round`. */
function hasResponded(state: RaftState, configuration: Configuration, round: number): boolean {
  const { config, progress } = state;
  const respondedRound = quorumReached(configuration, (id) =>
    id === config.replicaId ? round : (progress.get(id)?.readRound ?? 0),
  );
  return respondedRound >= round;
}
