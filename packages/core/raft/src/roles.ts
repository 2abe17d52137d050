/** Role transitions and the state they reset. They send no messages and append no entries. */
import { isVoter, memberIds } from './configuration.js';
import { assert } from './errors.js';
import { Progress } from './progress.js';
import { newLease, type RaftState } from './state.js';
import type { ReplicaId, Term } from './types.js';

/**
 * Becomes a follower of `leaderId` (0 if unknown) in `term`. Only a former leader or candidate
 * resets its election timer. A term bump alone must not postpone a follower's campaign (Raft paper,
 * section 5.2). A replica that lost a pre-vote keeps the short timer of that pre-vote, so it
 * retries within a heartbeat interval.
 */
export function becomeFollower(state: RaftState, term: Term, leaderId: ReplicaId): void {
  assert(term >= state.currentTerm, 'a term never decreases');
  if (term > state.currentTerm) {
    state.currentTerm = term;
    state.votedFor = 0;
    state.verifiedIndex = 0;
  }
  if (state.role === 'leader') leaveLeadership(state);
  if (state.role === 'leader' || state.role === 'candidate') resetElectionTimer(state);
  state.role = 'follower';
  state.leaderId = leaderId;
  state.votes.clear();
}

/** Starts a pre-vote round, which changes neither term nor vote (thesis section 9.6). */
export function becomePreCandidate(state: RaftState): void {
  assert(state.role !== 'leader', 'a leader does not campaign');
  state.role = 'preCandidate';
  state.leaderId = 0;
  state.campaignDeferred = false;
  state.preVoteRound += 1;
  state.rolledBackVotes.clear();
  state.votes.clear();
  state.votes.set(state.config.replicaId, true);
  state.electionElapsed = 0;
  state.electionTimeout = state.config.heartbeatTicks;
}

/** Increments the term and votes for this replica (Raft paper, section 5.2). */
export function becomeCandidate(state: RaftState): void {
  assert(state.role !== 'leader', 'a leader does not campaign');
  state.role = 'candidate';
  state.currentTerm += 1;
  state.verifiedIndex = 0;
  state.votedFor = state.config.replicaId;
  state.leaderId = 0;
  state.votes.clear();
  state.votes.set(state.config.replicaId, true);
  resetElectionTimer(state);
}

/** Becomes leader of currentTerm. The caller appends the term's no-op (Raft paper, section 8). */
export function becomeLeader(state: RaftState): void {
  assert(state.role === 'candidate', 'only a candidate becomes leader');
  assert(state.durableTerm === state.currentTerm, 'a leader has a durable term');
  state.role = 'leader';
  state.leaderId = state.config.replicaId;
  state.votes.clear();
  state.preVoteRound = 0;
  state.heartbeatElapsed = 0;
  state.progress.clear();
  syncProgress(state);
}

/**
 * Creates a Progress for every member of the latest configuration, and drops those of non-members.
 */
export function syncProgress(state: RaftState): void {
  const members = memberIds(state.log.configuration);
  for (const id of state.progress.keys()) {
    if (!members.includes(id)) state.progress.delete(id);
  }
  for (const id of members) {
    if (id === state.config.replicaId || state.progress.has(id)) continue;
    state.progress.set(id, new Progress(id, state.log.lastIndex + 1, state.config));
  }
  for (const [id, progress] of state.progress) {
    progress.hasVote = isVoter(state.log.configuration, id);
    progress.updateInflightLimit(state.config);
  }
  if (!state.progress.has(state.transferTarget)) clearTransfer(state);
}

export function clearTransfer(state: RaftState): void {
  state.transferTarget = 0;
  state.transferElapsed = 0;
  state.transferIndex = 0;
  state.timeoutNowSent = false;
}

/** Picks a new random election timeout and clears the state of a failed or postponed campaign. */
export function resetElectionTimer(state: RaftState): void {
  const { electionTicksMin, electionTicksMax } = state.config;
  state.electionElapsed = 0;
  const timeout = state.random.between(electionTicksMin, electionTicksMax);
  state.electionTimeout = timeout + state.adaptiveTimeout.ticks;
  state.campaignDeferred = false;
  state.campaignPostponed = false;
  if (state.rolledBackVotes.size > 0) state.rolledBackVotes.clear();
  state.preVoteRound = 0;
}

function leaveLeadership(state: RaftState): void {
  const { reads, outbox } = state;
  for (const context of reads.waiting) outbox.readsAborted.push(context);
  for (const read of reads.sent) outbox.readsAborted.push(read.context);
  for (const read of reads.unsent) outbox.readsAborted.push(read.context);
  reads.waiting = [];
  reads.sent = [];
  reads.unsent = [];
  reads.round = 0;
  state.lease = newLease();
  outbox.fetches = [];
  state.progress.clear();
  state.termStartIndex = 0;
  state.replicationDue = false;
  state.pendingChange = undefined;
  clearTransfer(state);
}
