/**
 * Leader transfer (thesis section 3.10), in two phases. First the target catches up to the log as
 * it was when the transfer began, while proposals continue. Only then are proposals blocked until
 * the new leader takes over.
 */
import { clearTransfer } from './roles.js';
import { send } from './send.js';
import { ablePeers, isReadyToLead, isResponsive, patienceTicksOf } from './serving.js';
import type { RaftState } from './state.js';
import type { ReplicaId, TransferResult } from './types.js';

/**
 * A slow target gets the time of this many acknowledgements in addition. It may have to finish one
 * sync and make another, and then TimeoutNow and its vote request make a round trip.
 */
const SLOW_ACKS = 3;

/** Starts transferring leadership to `to`, which must be a voter in the latest configuration. */
export function transferLeadership(state: RaftState, to: ReplicaId): TransferResult {
  if (state.role !== 'leader') return 'notLeader';
  if (to === state.config.replicaId) return 'self';
  if (state.transferTarget !== 0) return 'pending';
  if (!state.log.configuration.voters.includes(to)) return 'notVoter';
  const progress = state.progress.get(to);
  if (progress === undefined || !isResponsive(state, progress)) return 'silent';
  if (!isReadyToLead(state, progress)) return 'behind';
  state.transferTarget = to;
  state.transferElapsed = 0;
  state.transferIndex = state.log.lastIndex;
  state.timeoutNowSent = false;
  if (progress.hasHeldEntries) state.replicationDue = true;
  maybeSendTimeoutNow(state);
  return 'started';
}

/** Whether a transfer is in its second phase, in which proposals are blocked. */
export function transferBlocksProposals({ transferTarget, transferIndex }: RaftState): boolean {
  return transferTarget !== 0 && transferIndex === 0;
}

/** Sends TimeoutNow once the target has every entry. */
export function maybeSendTimeoutNow(state: RaftState): void {
  if (state.transferTarget === 0 || state.timeoutNowSent) return;
  const progress = state.progress.get(state.transferTarget);
  if (progress === undefined || progress.matchIndex < state.transferIndex) return;
  if (!transferBlocksProposals(state)) {
    state.transferIndex = 0;
    state.transferElapsed = 0;
  }
  if (progress.matchIndex !== state.log.lastIndex) return;
  state.timeoutNowSent = true;
  sendTimeoutNow(state, state.transferTarget);
}

/**
 * Aborts a transfer that stalls or has blocked proposals for an election timeout: the target may be
 * down.
 */
export function tickTransfer(state: RaftState): void {
  if (state.transferTarget === 0) return;
  state.transferElapsed += 1;
  const isOver = transferBlocksProposals(state) ? ticksLeft(state) <= 0 : !catchesUp(state);
  if (isOver) clearTransfer(state);
  // Resend on each heartbeat, because a target that was paused may drop the first TimeoutNow as
  // stale.
  else if (state.timeoutNowSent && state.transferElapsed % state.config.heartbeatTicks === 0) {
    sendTimeoutNow(state, state.transferTarget);
  }
}

function catchesUp(state: RaftState): boolean {
  const progress = state.progress.get(state.transferTarget);
  if (progress === undefined || !isResponsive(state, progress)) return false;
  return state.transferElapsed < state.config.electionTicksLimit + SLOW_ACKS * progress.ackTicks;
}

/** For how long a transfer to `to` may block proposals. A silent target gets no time to sync. */
export function transferTicksMax(state: RaftState, to: ReplicaId = state.transferTarget): number {
  const progress = state.progress.get(to);
  if (progress === undefined) return 0;
  const slowTicks = isResponsive(state, progress) ? SLOW_ACKS * progress.ackTicks : 0;
  return state.config.electionTicksMax + patienceTicksOf(state, progress) + slowTicks;
}

function ticksLeft(state: RaftState, to: ReplicaId = state.transferTarget): number {
  return transferTicksMax(state, to) - state.transferElapsed;
}

/**
 * A leader that leaves the group asks the best voter to campaign, so that the group need not wait
 * for an election timeout. A hint only: it may get lost or the vote may fail.
 */
export function nominateSuccessor(state: RaftState): void {
  const { voters } = state.log.configuration;
  const successor = ablePeers(state).find(({ replicaId }) => voters.includes(replicaId));
  if (successor !== undefined) sendTimeoutNow(state, successor.replicaId);
}

function sendTimeoutNow(state: RaftState, to: ReplicaId): void {
  // The target's campaign overrides lease grants, however late it starts, so stop using the lease.
  state.lease.isGivenUp = true;
  const { replicaId: from } = state.config;
  const term = state.currentTerm;
  // The message expires after half of the transfer's remaining time, which leaves the other half
  // for the target's campaign.
  const validTicks = Math.max(0, Math.floor(ticksLeft(state, to) / 2));
  send(state, { kind: 'timeoutNowRequest', from, to, term, validTicks, clusterTime: 0 });
}
