/**
 * Leader election (Raft paper, sections 5.2 and 5.4.1) with PreVote (thesis section 9.6) and leader
 * stickiness (thesis section 4.2.3). Two replicas whose election timeouts fire together would split
 * the vote and cost a second timeout. Two tie-breakers make that rare, and neither blocks a
 * candidate for long:
 *
 * - In its first pre-vote round, a replica denies the pre-vote of a replica with an equal log and a
 *   lower id. Later rounds grant it, in case that replica is the only one that can win. After a
 *   failed election, it denies for twice as long as its last pre-vote took, because on slow links
 *   a rival's request arrives many rounds later.
 * - A follower that grants a pre-vote postpones its own campaign by one heartbeat, once.
 */
import { appendNoop } from './append.js';
import { isLoneVoter, memberIds } from './configuration.js';
import { hasLeaseGrant } from './lease.js';
import { quorumReached, quorumVote, type VoteResult } from './quorum.js';
import { ResponseGap } from './response-gap.js';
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
import { couldServe, patienceTicksOf, postponesCampaign } from './serving.js';
import type { RaftState } from './state.js';
import type { Tally } from './tally.js';
import type { ReplicaId, RequestVoteRequest, RequestVoteResponse, Term } from './types.js';

/** Advances the election timer of a follower or candidate by one tick. */
export function tickElection(state: RaftState, mayHaveUnread: boolean): void {
  if (state.paused.has(state.leaderId)) return;
  state.leaderSilentTicks += 1;
  if (state.votes.isOpen) tickCampaign(state);
  // Pause the timer until the vote is durable. The vote does not count before then, and a new term
  // would only restart the wait for the disk.
  if (state.leaderId === 0 && !voteDurable(state)) return;
  state.electionElapsed += 1;
  const { config, log } = state;
  // The only voter need not wait for an election timeout.
  const alone = isLoneVoter(log.configuration, config.replicaId) && state.role === 'follower';
  if (!alone && state.electionElapsed < state.electionTimeout) return;
  if (mayHaveUnread) return;
  if (canCampaign(state)) {
    if (state.promisedTicks > 0 || postponesCampaign(state)) return;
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
 * Counts a follower's repeated stalls as its leader's silence. Any stall counts towards the time
 * of acknowledgements, or the peers' disks would seem faster than this node's.
 */
export function handleStall(state: RaftState, droppedTicks: number): void {
  if (state.votes.isOpen) state.campaignStallTicks += droppedTicks;
  for (const progress of state.progress.values()) progress.noteStall(droppedTicks);
  if (state.role !== 'follower' || state.leaderId === 0 || state.paused.has(state.leaderId)) return;
  // The leader may have been heard after this stall.
  if (state.leaderSilentTicks === 0) return;
  state.electionElapsed += state.adaptiveTimeout.recordStall(droppedTicks);
}

/**
 * Repeats the vote requests at every heartbeat. Each restarts the timer of a replica that has voted
 * for this one, which would otherwise begin the next term while slower votes are on their way.
 */
function tickCampaign(state: RaftState): void {
  state.campaignTicks += 1;
  if (state.role !== 'candidate' || !state.mayCampaign) return;
  if (state.campaignTicks % state.config.heartbeatTicks === 0) requestVotes(state, false);
}

/**
 * Asks `members` whether this replica was removed. A learner would otherwise never find out: it
 * does not campaign, and the leader stops contacting it once the removal is appended. The probe is
 * a pre-vote for term 0, which cannot win. A member that has committed the removal responds with a
 * GoneNotice. Learners are asked too, because all the voters this replica knew may have been
 * replaced by former learners.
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
 * Handles a leader that is certainly dead. Schedules a campaign at a random time within two
 * heartbeats: not immediately, because all followers find out at the same moment, and not much
 * later, because the group is unavailable.
 */
export function forgetLeader(state: RaftState, leaderId: ReplicaId): void {
  // The dead peer was the transfer target: abort the transfer so that proposals resume.
  if (leaderId !== 0 && state.transferTarget === leaderId) clearTransfer(state);
  if (state.role !== 'follower' || leaderId === 0 || state.leaderId !== leaderId) return;
  state.leaderId = 0;
  campaignSoon(state);
}

/**
 * CheckQuorum (thesis section 6.2): steps down because no quorum responds, then starts a pre-vote
 * soon. A partitioned replica cannot win it. If the followers were only slow, the group recovers
 * without waiting for their extended election timeouts.
 */
export function stepDownWithoutQuorum(state: RaftState): void {
  state.abandonedTicks = quorumSilentTicks(state);
  becomeFollower(state, state.currentTerm, 0);
  campaignSoon(state);
}

/** Whether a quorum has responded within the longest election timeout, or is known to be slow. */
export function hasQuorum(state: RaftState): boolean {
  const { config, log, progress } = state;
  const isPresent = (id: ReplicaId): boolean => {
    const peer = progress.get(id);
    if (peer === undefined) return id === config.replicaId;
    return peer.silentTicks < config.electionTicksMax + patienceTicksOf(state, peer);
  };
  return quorumReached(log.configuration, (id) => Number(isPresent(id))) === 1;
}

/**
 * Handles a response to a heartbeat that this replica sent before it stepped down. The quorum was
 * slow rather than gone, so in its next term this replica waits twice as long.
 */
export function handleLateResponse(state: RaftState): void {
  if (state.abandonedTicks === 0) return;
  state.responseGap = new ResponseGap(state.config.heartbeatTicks, state.abandonedTicks);
  state.abandonedTicks = 0;
}

function campaignSoon(state: RaftState): void {
  const spreadTicks = (hasRivals(state) ? 2 : 1) * state.config.heartbeatTicks;
  const soon = state.promisedTicks + state.random.between(1, spreadTicks);
  state.electionTimeout = Math.min(state.electionTimeout, state.electionElapsed + soon);
}

/**
 * Whether the group has enough voters that, without the former leader, two replicas could both win
 * a pre-vote and then split the vote.
 */
function hasRivals({ log }: RaftState): boolean {
  return log.configuration.voters.length > 3;
}

/** Handles a member's notice that the committed configuration has removed this replica. */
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
 * Leader stickiness: whether to deny a vote request without adopting its term, because a leader was
 * heard from recently. This stops a partitioned replica from disrupting a healthy group. A leader
 * applies the same rule to its last contact with a quorum.
 */
export function isSticky(state: RaftState, message: RequestVoteRequest): boolean {
  if (message.leadershipTransfer) return false;
  if (hasLeaseGrant(state, message)) return true;
  const stickinessTicks = state.config.stickinessTicks + state.adaptiveTimeout.ticks;
  if (state.role === 'leader') return quorumSilentTicks(state) < stickinessTicks;
  const silentTicks = state.leaderSilentTicks + state.adaptiveTimeout.spentTicks;
  return state.leaderId !== 0 && silentTicks < stickinessTicks;
}

/** Ticks since the leader last had contact with a quorum (for CheckQuorum). */
export function quorumSilentTicks({ config, log, progress }: RaftState): number {
  const reached = quorumReached(log.configuration, (id) =>
    id === config.replicaId ? 0 : -(progress.get(id)?.silentTicks ?? Number.MAX_SAFE_INTEGER),
  );
  return -reached;
}

/**
 * Responds to a pre-vote without changing term or vote. The local configuration is not consulted,
 * because it may be out of date.
 */
export function handlePreVote(state: RaftState, message: RequestVoteRequest): void {
  checkVoteRequest(state, message);
  // A leader never sends pre-votes. So if the sender is this replica's leader, it has stepped down
  // or restarted: forget it.
  if (message.term > state.currentTerm) forgetLeader(state, message.from);
  const granted =
    (message.term > state.currentTerm || mayVoteInTerm(state, message)) &&
    !isSticky(state, message) &&
    state.log.isUpToDate(message.lastLogIndex, message.lastLogTerm) &&
    !lostEntries(state, message) &&
    !winsTieBreak(state, message);
  if (granted && state.role === 'follower' && !state.campaignDeferred) {
    state.campaignDeferred = true;
    const later = state.electionElapsed + state.config.heartbeatTicks;
    state.electionTimeout = Math.max(state.electionTimeout, later);
  }
  if (!granted) campaignInstead(state, message);
  // The grant could overtake this replica's vote, and end the election that the vote would decide.
  // The sender repeats its request.
  if (granted && !voteDurable(state)) return;
  sendVoteResponse(state, message, granted);
}

/**
 * Called after denying a pre-vote. Campaigns on the next tick if the pre-candidate's log is behind,
 * no other replica can win, and this replica's election timeout is about to fire anyway.
 */
function campaignInstead(state: RaftState, message: RequestVoteRequest): void {
  const { config, electionElapsed, electionTimeout, log } = state;
  if (state.role !== 'follower' || state.leaderId !== 0 || hasRivals(state)) return;
  if (state.campaignDeferred || state.campaignPostponed || message.term <= state.currentTerm)
    return;
  if (log.isUpToDate(message.lastLogIndex, message.lastLogTerm)) return;
  if (electionTimeout - electionElapsed > config.heartbeatTicks) return;
  state.electionTimeout = Math.min(electionTimeout, electionElapsed + 1);
}

/** Responds to a RequestVote of currentTerm: one vote per term, first come, first served. */
export function handleRequestVote(state: RaftState, message: RequestVoteRequest): void {
  checkVoteRequest(state, message);
  const granted =
    message.term === state.currentTerm &&
    !lostEntries(state, message) &&
    mayVoteInTerm(state, message) &&
    !hasLeaseGrant(state, message) &&
    state.log.isUpToDate(message.lastLogIndex, message.lastLogTerm);
  if (granted) {
    if (state.role !== 'follower') becomeFollower(state, state.currentTerm, 0);
    state.votedFor = message.from;
    resetElectionTimer(state);
  }
  sendVoteResponse(state, message, granted);
}

/**
 * A vote request may show that this replica has lost entries it once stored. If so, it abandons its
 * own campaign.
 */
function checkVoteRequest(state: RaftState, { heldIndex }: RequestVoteRequest): void {
  if (heldIndex === undefined || state.role === 'leader') return;
  checkHeldIndex(state, heldIndex);
  if (state.lostIndex > 0 && state.role !== 'follower') becomeFollower(state, state.currentTerm, 0);
}

/**
 * Whether the candidate's log is shorter than it is known to have been, which proves that its
 * storage was rolled back.
 */
function lostEntries(state: RaftState, message: RequestVoteRequest): boolean {
  return message.lastLogIndex < heldIndexOf(state, message.from);
}

/** Denies the vote. The response carries currentTerm, so that a stale sender learns it. */
export function denyVote(state: RaftState, message: RequestVoteRequest): void {
  sendVoteResponse(state, message, false);
}

/**
 * Counts a vote response. Its `term` may be below ours, since a voter at any term can grant a
 * pre-vote.
 */
export function handleVoteResponse(state: RaftState, message: RequestVoteResponse): void {
  const { from, preVote, voteGranted } = message;
  const tally = preVote ? state.preVotes : state.votes;
  const requestTerm: Term = preVote ? state.currentTerm + 1 : state.currentTerm;
  if (!tally.isOpen || message.requestTerm !== requestTerm) return;
  // A voter that grants a real vote must already be in the election's term.
  if (!preVote && voteGranted && message.term !== requestTerm) return;
  if (message.grantedAfterRollback === true) {
    tally.rolledBack.add(from);
  } else if (voteGranted || preVote || !tally.votes.has(from)) {
    // A vote is final, but a voter withdraws its pre-vote when it hears from a leader again.
    tally.votes.set(from, voteGranted);
    if (preVote) tally.rolledBack.delete(from);
  }
  decideElection(state);
}

/**
 * Tallies the votes. Called after each response, and when this replica's own vote becomes durable.
 */
export function decideElection(state: RaftState): void {
  if (resultOf(state, state.votes) === 'won') {
    if (voteDurable(state)) lead(state);
    return;
  }
  const result = resultOf(state, state.role === 'preCandidate' ? state.preVotes : state.votes);
  if (result === 'lost') becomeFollower(state, state.currentTerm, 0);
  else if (result === 'won') campaign(state, false);
}

function resultOf(state: RaftState, { isOpen, rolledBack, votes }: Tally): VoteResult {
  if (!isOpen) return 'pending';
  const allAgree =
    rolledBack.size > 0 && isUnanimous(state, (id) => votes.get(id) === true || rolledBack.has(id));
  return allAgree ? 'won' : quorumVote(state.log.configuration, votes);
}

function lead(state: RaftState): void {
  becomeLeader(state);
  appendNoop(state);
}

function preCampaign(state: RaftState): void {
  becomePreCandidate(state);
  requestVotes(state, true);
  // The previous pre-vote was undecided, perhaps because this replica and the voters it knows have
  // all been removed. Ask the learners whether that is so: they may have been promoted since.
  if (state.preVoteRound > 1) askWhetherGone(state, state.log.configuration.learners);
  decideElection(state);
}

function campaign(state: RaftState, leadershipTransfer: boolean): void {
  becomeCandidate(state, leadershipTransfer);
  requestVotes(state, false);
}

function requestVotes(state: RaftState, preVote: boolean): void {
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
      leadershipTransfer: !preVote && state.isTransferCampaign,
      heldIndex: heldIndexOf(state, id) || undefined,
    });
  }
}

function sendVoteResponse(state: RaftState, message: RequestVoteRequest, granted: boolean): void {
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

/**
 * Whether the vote of this term is unused or already the sender's (Raft paper, section 5.2). If a
 * leader is known, the vote counts as used.
 */
function mayVoteInTerm(state: RaftState, message: RequestVoteRequest): boolean {
  if (message.term !== state.currentTerm) return false;
  if (state.votedFor === message.from) return true;
  return state.votedFor === 0 && state.leaderId === 0;
}

/**
 * Tie-breaker: in its first pre-vote rounds, the higher id wins between replicas with equal logs.
 */
function winsTieBreak(state: RaftState, message: RequestVoteRequest): boolean {
  const { log, config } = state;
  return (
    state.role === 'preCandidate' &&
    state.preVoteRound <= state.tieBreakRounds &&
    message.lastLogIndex === log.lastIndex &&
    message.lastLogTerm === log.lastTerm &&
    config.replicaId > message.from
  );
}

/**
 * A replica may campaign if it is a voter in the committed configuration or any later one in its
 * log (thesis section 4.2.2). A replica that is being removed may be the only holder of that
 * configuration entry, and then no other replica could be elected. Its own vote counts only if it
 * is in the latest configuration.
 */
function canCampaign(state: RaftState): boolean {
  if (state.lostIndex > 0 || state.conflictIndex > 0) return false;
  return state.mayCampaign && !state.gone && state.log.mayBeVoter(state.config.replicaId);
}

/**
 * Whether the current term and vote are on disk. No vote counts before that, not even a candidate's
 * own.
 */
function voteDurable(state: RaftState): boolean {
  return state.durableTerm === state.currentTerm && state.durableVotedFor === state.votedFor;
}
