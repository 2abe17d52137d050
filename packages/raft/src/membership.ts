/**
 * Membership changes at the leader (R3, R26; thesis chapter 4).
 *
 * A configuration is in force once it is appended, and nothing takes it back if its voters are no
 * quorum that lives: the group would never commit again. Silence says too late that one of them has
 * just gone. So those who will vote are asked first, by a round of heartbeats that is sent after
 * the change was asked for, and the change waits for the answers.
 */
import { appendConfiguration } from './append.js';
import { maybeCommit } from './commit.js';
import { changeConfiguration, isJoint, type RejectedReason } from './configuration.js';
import { quorumReached } from './quorum.js';
import { broadcastHeartbeats, confirmReads } from './read-index.js';
import { mayVote } from './serving.js';
import { ownTermCommitted, type RaftState } from './state.js';
import type { Configuration, LogIndex, MembershipChange, MembershipResult } from './types.js';

type Outcome = ReturnType<typeof changeConfiguration> | MembershipResult;

/** Makes the change, or asks whether its voters live, unless a rule forbids it now. */
export function changeMembership(
  state: RaftState,
  change: MembershipChange,
  expectedIndex: LogIndex,
): MembershipResult {
  if (state.askedChange !== undefined) return refused('changePending');
  const outcome = outcomeOf(state, change, expectedIndex);
  if (outcome.kind !== 'changed') return outcome;
  const { configuration } = outcome;
  const round = state.reads.round + 1;
  if (changesVoters(change) && !isAnswered(state, configuration, round)) {
    state.askedChange = { change, expectedIndex, round, elapsedTicks: 0 };
    broadcastHeartbeats(state);
    return { kind: 'asking' };
  }
  return append(state, configuration);
}

/** Somebody answered a heartbeat: a change that waited for it takes place, if it still may. */
export function maybeChangeMembers(state: RaftState): void {
  const { askedChange } = state;
  if (askedChange === undefined) return;
  const outcome = outcomeOf(state, askedChange.change, askedChange.expectedIndex);
  const isAllowed = outcome.kind === 'changed';
  if (isAllowed && !isAnswered(state, outcome.configuration, askedChange.round)) return;
  state.askedChange = undefined;
  if (isAllowed) append(state, outcome.configuration);
}

/** Gives up after an election timeout: by then silence says who is gone. */
export function tickChange(state: RaftState): void {
  const { askedChange, config, patience } = state;
  if (askedChange === undefined) return;
  askedChange.elapsedTicks += 1;
  if (askedChange.elapsedTicks < config.electionTicksMax + patience.ticks) return;
  state.askedChange = undefined;
}

function outcomeOf(state: RaftState, change: MembershipChange, expectedIndex: LogIndex): Outcome {
  if (state.role !== 'leader') return { kind: 'notLeader', leaderId: state.leaderId };
  if (state.transferTarget !== 0) return { kind: 'busy', reason: 'transferring' };
  const { log } = state;
  if (expectedIndex !== log.configurationIndex) return refused('versionMismatch');
  if (log.configurationIndex > log.commitIndex) return refused('changePending');
  if (isJoint(log.configuration)) return refused('changePending');
  // A change made before an own-term commit can race one of an earlier leader (B33).
  if (!ownTermCommitted(state)) return refused('noOwnTermCommit');
  const outcome = changeConfiguration(log.configuration, change);
  if (outcome.kind === 'refused') return outcome;
  if (change.kind === 'joint' && !change.voters.every((id) => mayVote(state, id))) {
    return refused('notCaughtUp');
  }
  return outcome;
}

function append(state: RaftState, configuration: Configuration): MembershipResult {
  appendConfiguration(state, configuration);
  const firstIndex = state.log.lastIndex;
  const term = state.currentTerm;
  // A smaller quorum may already hold what the larger one did not.
  confirmReads(state);
  maybeCommit(state);
  return { kind: 'appended', term, firstIndex };
}

function changesVoters({ kind }: MembershipChange): boolean {
  return kind === 'removeVoter' || kind === 'joint';
}

/** Whether a quorum of `configuration`, of both halves if it is joint, answered that round. */
function isAnswered(state: RaftState, configuration: Configuration, round: number): boolean {
  const { config, progress } = state;
  const answered = quorumReached(configuration, (id) =>
    id === config.replicaId ? round : (progress.get(id)?.readRound ?? 0),
  );
  return answered >= round;
}

function refused(reason: RejectedReason): {
  readonly kind: 'refused';
  readonly reason: RejectedReason;
} {
  return { kind: 'refused', reason };
}
