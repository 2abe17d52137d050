/** Role transitions and the state they reset. They send no messages and append no entries. */
import { isVoter, memberIds } from './configuration.js';
import { assert } from './errors.js';
import { Progress } from './progress.js';
import { newLease, type RaftState } from './state.js';
import type { ReplicaId, Term } from './types.js';

/** With default settings, a candidate then waits for up to 41 s. */
const DOUBLINGS_MAX = 7;
/** With default settings, 5 s. A pre-vote that took longer has waited for the end of an outage. */
const TIE_BREAK_ROUNDS_MAX = 128;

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
  state.preVotes.close();
  state.votes.close();
}

/**
 * Starts a pre-vote round, which changes neither term nor vote (thesis section 9.6). The grants of
 * earlier rounds still count, because slow voters may never respond within the same round.
 */
export function becomePreCandidate(state: RaftState): void {
  assert(state.role !== 'leader', 'a leader does not campaign');
  if (state.role === 'candidate') state.timedOutElections += 1;
  if (state.role === 'preCandidate') state.preVotes.forgetDenials();
  else state.preVotes.open(state.config.replicaId);
  state.role = 'preCandidate';
  state.leaderId = 0;
  state.campaignDeferred = false;
  state.preVoteRound += 1;
  state.electionElapsed = 0;
  state.electionTimeout = state.config.heartbeatTicks;
}

/**
 * Increments the term and votes for this replica (Raft paper, section 5.2). Each election that has
 * timed out doubles the timeout, until it covers the slowest vote that the election needs.
 */
export function becomeCandidate(state: RaftState, isTransfer: boolean): void {
  assert(state.role !== 'leader', 'a leader does not campaign');
  state.role = 'candidate';
  state.currentTerm += 1;
  state.verifiedIndex = 0;
  state.votedFor = state.config.replicaId;
  state.leaderId = 0;
  state.campaignTicks = 0;
  state.campaignStallTicks = 0;
  state.tieBreakRounds = Math.min(Math.max(1, 2 * state.preVoteRound - 1), TIE_BREAK_ROUNDS_MAX);
  state.isTransferCampaign = isTransfer;
  resetElectionTimer(state);
  const doublings = Math.min(state.timedOutElections, DOUBLINGS_MAX);
  state.electionTimeout +=
    (state.electionTimeout - state.adaptiveTimeout.ticks) * (2 ** doublings - 1);
  state.votes.open(state.config.replicaId);
}

/** Becomes leader of currentTerm. The caller appends the term's no-op (Raft paper, section 8). */
export function becomeLeader(state: RaftState): void {
  assert(state.votes.isOpen, "only this term's candidate becomes leader");
  assert(state.durableTerm === state.currentTerm, 'a leader has a durable term');
  state.role = 'leader';
  state.leaderId = state.config.replicaId;
  state.preVotes.reset();
  state.votes.close();
  state.preVoteRound = 0;
  forgetFailedElections(state);
  state.heartbeatElapsed = 0;
  state.progress.clear();
  syncProgress(state);
  for (const progress of state.progress.values()) {
    progress.expect(state.campaignTicks, state.campaignStallTicks, state.responseGap.ticks);
  }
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

/** Called when a leader is known, so that the next failover begins with the shortest timeouts. */
export function forgetFailedElections(state: RaftState): void {
  state.timedOutElections = 0;
  state.tieBreakRounds = 1;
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
  state.preVotes.reset();
  state.votes.reset();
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
