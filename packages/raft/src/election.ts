/**
 * Elections (sections 5.2 and 5.4.1) with PreVote (thesis section 9.6) and vote stickiness
 * (section 4.2.3). Two replicas whose timers fire together would split the vote and cost a second
 * timeout; two bounded courtesies make that rare without ever blocking anybody for long:
 *
 * - in its first pre-vote round a replica denies the pre-vote of one with an equal log and a lower
 *   id (later rounds grant, lest it hold back the only replica that can win);
 * - a follower that grants a pre-vote puts off its own campaign by one heartbeat, once.
 */
import { appendNoop } from './append.js';
import { isLoneVoter, memberIds } from './configuration.js';
import { isPromised } from './lease.js';
import { quorumReached, quorumVote } from './quorum.js';
import {
  becomeCandidate,
  becomeFollower,
  becomeLeader,
  becomePreCandidate,
  clearTransfer,
  resetElectionTimer,
} from './roles.js';
import { checkHeldIndex, heldIndexOf, isUnanimous } from './rollback.js';
import { send } from './send.js';
import { couldServe, letsOthersLead } from './serving.js';
import type { RaftState } from './state.js';
import type { ReplicaId, RequestVoteRequest, RequestVoteResponse, Term } from './types.js';

/** One tick of a replica that does not lead. */
export function tickElection(state: RaftState): void {
  state.leaderSilentTicks += 1;
  // Whom it voted for has not heard of it: a higher term would only start that again.
  if (state.leaderId === 0 && !voteDurable(state)) return;
  state.electionElapsed += 1;
  const { config, log } = state;
  // Nobody else can lead, so there is nobody to wait for.
  const alone = isLoneVoter(log.configuration, config.replicaId) && state.role === 'follower';
  if (!alone && state.electionElapsed < state.electionTimeout) return;
  if (canCampaign(state)) {
    if (state.promisedTicks > 0 || letsOthersLead(state)) return;
    preCampaign(state);
    return;
  }
  if (state.role === 'follower') state.leaderId = 0;
  else becomeFollower(state, state.currentTerm, 0);
  if (state.gone || log.mayBeVoter(config.replicaId)) return;
  resetElectionTimer(state);
  askWhetherGone(state, memberIds(log.configuration));
}

/**
 * A learner never campaigns, so nobody would ever tell it that it was removed: the leader stops
 * sending the moment it appends the removal. Without a leader it asks the members it knows with a
 * pre-vote of term 0, which wins nothing, and one that knows better answers GONE (R8). Learners
 * too: all voters of its time may be gone, with a learner in their place.
 */
export function askWhetherGone(state: RaftState, members: readonly ReplicaId[]): void {
  if (state.leaderId !== 0 || state.gone) return;
  const self = state.config.replicaId;
  for (const to of members) {
    if (to === self) continue;
    send(state, {
      kind: 'requestVoteRequest',
      from: self,
      to,
      term: 0,
      preVote: true,
      lastLogIndex: 0,
      lastLogTerm: 0,
      leadershipTransfer: false,
    });
  }
}

export function setMayCampaign(state: RaftState, may: boolean): void {
  state.mayCampaign = may;
  if (!may && state.role === 'preCandidate') becomeFollower(state, state.currentTerm, 0);
}

/**
 * The leader is certainly gone (R7). The campaign comes within two heartbeats: not at once, since
 * every follower learns this at the same time, and not much later, since all wait for it.
 */
export function forgetLeader(state: RaftState, leaderId: ReplicaId): void {
  // It was to lead next: proposals need not wait for it.
  if (leaderId !== 0 && state.transferTarget === leaderId) clearTransfer(state);
  if (state.role !== 'follower' || leaderId === 0 || state.leaderId !== leaderId) return;
  state.leaderId = 0;
  campaignSoon(state);
}

/**
 * CheckQuorum (thesis section 6.2): no quorum answers the leader any more. It asks at once whether
 * it may lead again: cut off, it wins nothing; if the others were only late, they need not wait
 * until their patience with it ends (R7).
 */
export function giveUpLeadership(state: RaftState): void {
  becomeFollower(state, state.currentTerm, 0);
  campaignSoon(state);
}

function campaignSoon(state: RaftState): void {
  const spreadTicks = (hasRivals(state) ? 2 : 1) * state.config.heartbeatTicks;
  const soon = state.promisedTicks + state.random.between(1, spreadTicks);
  state.electionTimeout = Math.min(state.electionTimeout, state.electionElapsed + soon);
}

/** Whether two can win their pre-votes at once without the former leader, and split the vote. */
function hasRivals({ log }: RaftState): boolean {
  return log.configuration.voters.length > 3;
}

/** A member of the committed configuration says that this replica is none any more (R8). */
export function handleGone(state: RaftState): void {
  state.gone = true;
  if (state.role !== 'follower') becomeFollower(state, state.currentTerm, 0);
}

/** Thesis section 3.10: the leader asks for a campaign, so neither pre-vote nor timer is needed. */
export function handleTimeoutNow(state: RaftState): void {
  if (state.role === 'leader' || state.role === 'candidate') return;
  if (!canCampaign(state) || !couldServe(state)) return;
  campaign(state, true);
}

/**
 * True while a leader is, or was within the time of stickiness, in charge: then others' campaigns
 * are denied without adopting their term, so that a replica that is out of touch cannot disturb a
 * working group. A leader in contact with its quorum is its own witness.
 */
export function isSticky(state: RaftState, message: RequestVoteRequest): boolean {
  if (message.leadershipTransfer) return false;
  if (isPromised(state, message)) return true;
  const stickinessTicks = state.config.stickinessTicks + state.patience.ticks;
  if (state.role === 'leader') return quorumSilentTicks(state) < stickinessTicks;
  return state.leaderId !== 0 && state.leaderSilentTicks < stickinessTicks;
}

/** Ticks since a leader's last moment of contact with a quorum (CheckQuorum, R3). */
export function quorumSilentTicks({ config, log, progress }: RaftState): number {
  const reached = quorumReached(log.configuration, (id) =>
    id === config.replicaId ? 0 : -(progress.get(id)?.silentTicks ?? Number.MAX_SAFE_INTEGER),
  );
  return -reached;
}

/** Answers a pre-vote: neither term nor vote change, the own configuration is not asked (R8). */
export function handlePreVote(state: RaftState, message: RequestVoteRequest): void {
  checkVoteRequest(state, message);
  // A leader does not ask: it gave up or started anew, and nobody need be patient with it (R7).
  if (message.term > state.currentTerm) forgetLeader(state, message.from);
  const granted =
    (message.term > state.currentTerm || mayVoteInTerm(state, message)) &&
    !isSticky(state, message) &&
    state.log.isUpToDate(message.lastLogIndex, message.lastLogTerm) &&
    !lostEntries(state, message) &&
    !precedes(state, message);
  if (granted && state.role === 'follower' && !state.campaignDeferred) {
    state.campaignDeferred = true;
    const later = state.electionElapsed + state.config.heartbeatTicks;
    state.electionTimeout = Math.max(state.electionTimeout, later);
  }
  if (!granted) campaignInstead(state, message);
  answerVote(state, message, granted);
}

/**
 * Who asks lacks entries, as a spare follower does (R5). If nobody but this replica is left to win,
 * a campaign that is near comes at once.
 */
function campaignInstead(state: RaftState, message: RequestVoteRequest): void {
  const { config, electionElapsed, electionTimeout, log } = state;
  if (state.role !== 'follower' || state.leaderId !== 0 || hasRivals(state)) return;
  if (state.campaignDeferred || state.letOthersLead || message.term <= state.currentTerm) return;
  if (log.isUpToDate(message.lastLogIndex, message.lastLogTerm)) return;
  if (electionTimeout - electionElapsed > config.heartbeatTicks) return;
  state.electionTimeout = Math.min(electionTimeout, electionElapsed + 1);
}

/** Answers a RequestVote of currentTerm: one vote per term, first come, first served. */
export function handleRequestVote(state: RaftState, message: RequestVoteRequest): void {
  checkVoteRequest(state, message);
  const granted =
    message.term === state.currentTerm &&
    !lostEntries(state, message) &&
    mayVoteInTerm(state, message) &&
    !isPromised(state, message) &&
    state.log.isUpToDate(message.lastLogIndex, message.lastLogTerm);
  if (granted) {
    if (state.role !== 'follower') becomeFollower(state, state.currentTerm, 0);
    state.votedFor = message.from;
    resetElectionTimer(state);
  }
  answerVote(state, message, granted);
}

/** The candidate may know that this replica was rolled back, which ends its own campaign. */
function checkVoteRequest(state: RaftState, { heldIndex }: RequestVoteRequest): void {
  if (heldIndex === undefined || state.role === 'leader') return;
  checkHeldIndex(state, heldIndex);
  if (state.lostIndex > 0 && state.role !== 'follower') becomeFollower(state, state.currentTerm, 0);
}

/** Whether the candidate's log is shorter than this replica has known it to be. */
function lostEntries(state: RaftState, message: RequestVoteRequest): boolean {
  return message.lastLogIndex < heldIndexOf(state, message.from);
}

/** Says no; the answer carries currentTerm, which a sender at an older term must learn (B10). */
export function denyVote(state: RaftState, message: RequestVoteRequest): void {
  answerVote(state, message, false);
}

/** Counts an answer. `term` may be below ours: pre-votes come from voters at any term. */
export function handleVoteResponse(state: RaftState, message: RequestVoteResponse): void {
  const role = message.preVote ? 'preCandidate' : 'candidate';
  const requestTerm: Term = message.preVote ? state.currentTerm + 1 : state.currentTerm;
  if (state.role !== role || message.requestTerm !== requestTerm) return;
  // Who grants a real vote is in its term by then.
  if (!message.preVote && message.voteGranted && message.term !== requestTerm) return;
  if (message.grantedAfterRollback === true) {
    state.rolledBackVotes.add(message.from);
  } else if (message.voteGranted || !state.votes.has(message.from)) {
    state.votes.set(message.from, message.voteGranted);
  }
  decideElection(state);
}

/** Acts on the answers so far; called after each, and when the own vote became durable. */
export function decideElection(state: RaftState): void {
  if (state.role !== 'preCandidate' && state.role !== 'candidate') return;
  const { votes, rolledBackVotes } = state;
  const allAgree =
    rolledBackVotes.size > 0 &&
    isUnanimous(state, (id) => votes.get(id) === true || rolledBackVotes.has(id));
  const result = allAgree ? 'won' : quorumVote(state.log.configuration, votes);
  if (result === 'lost') {
    becomeFollower(state, state.currentTerm, 0);
  } else if (result === 'won') {
    if (state.role === 'preCandidate') campaign(state, false);
    else if (voteDurable(state)) lead(state);
  }
}

function lead(state: RaftState): void {
  becomeLeader(state);
  appendNoop(state);
}

function preCampaign(state: RaftState): void {
  becomePreCandidate(state);
  requestVotes(state, true, false);
  // The voters left the round before open: they may all be gone, and this replica with them.
  if (state.preVoteRound > 1) askWhetherGone(state, state.log.configuration.learners);
  decideElection(state);
}

function campaign(state: RaftState, leadershipTransfer: boolean): void {
  becomeCandidate(state);
  requestVotes(state, false, leadershipTransfer);
}

function requestVotes(state: RaftState, preVote: boolean, leadershipTransfer: boolean): void {
  const { log, config } = state;
  const { voters, votersOutgoing } = log.configuration;
  for (const id of new Set([...voters, ...votersOutgoing])) {
    if (id === config.replicaId) continue;
    send(state, {
      kind: 'requestVoteRequest',
      from: config.replicaId,
      to: id,
      term: preVote ? state.currentTerm + 1 : state.currentTerm,
      preVote,
      lastLogIndex: log.lastIndex,
      lastLogTerm: log.lastTerm,
      leadershipTransfer,
      heldIndex: heldIndexOf(state, id) || undefined,
    });
  }
}

function answerVote(state: RaftState, message: RequestVoteRequest, granted: boolean): void {
  const isRolledBack = state.lostIndex > 0;
  send(state, {
    kind: 'requestVoteResponse',
    from: state.config.replicaId,
    to: message.from,
    term: state.currentTerm,
    preVote: message.preVote,
    voteGranted: granted && !isRolledBack,
    grantedAfterRollback: granted && isRolledBack ? true : undefined,
    requestTerm: message.term,
    clusterTime: 0,
    clusterTimeTerm: 0,
  });
}

/** Section 5.2: the vote of this term is free or already the sender's; a known leader has it. */
function mayVoteInTerm(state: RaftState, message: RequestVoteRequest): boolean {
  if (message.term !== state.currentTerm) return false;
  if (state.votedFor === message.from) return true;
  return state.votedFor === 0 && state.leaderId === 0;
}

/** The first courtesy of the file header. */
function precedes(state: RaftState, message: RequestVoteRequest): boolean {
  const { log, config } = state;
  return (
    state.role === 'preCandidate' &&
    state.preVoteRound === 1 &&
    message.lastLogIndex === log.lastIndex &&
    message.lastLogTerm === log.lastTerm &&
    config.replicaId > message.from
  );
}

/**
 * A replica campaigns while it votes in the committed configuration or in any later one of its log
 * (thesis section 4.2.2): one that its latest configuration removes may be the only holder of that
 * entry, and then nobody else could be elected. Its own vote counts only if the latest one has it.
 */
function canCampaign(state: RaftState): boolean {
  if (state.lostIndex > 0 || state.conflictIndex > 0) return false;
  return state.mayCampaign && !state.gone && state.log.mayBeVoter(state.config.replicaId);
}

/** Nobody counts a vote before it is on its voter's disk, a candidate its own neither (R1). */
function voteDurable(state: RaftState): boolean {
  return state.durableTerm === state.currentTerm && state.durableVotedFor === state.votedFor;
}
