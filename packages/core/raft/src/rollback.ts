/**
 * Detection and repair of a replica whose storage was rolled back, for example restored from an
 * older volume snapshot. Such a replica may have forgotten entries it acknowledged, votes it cast
 * and terms it entered, so the quorum intersection that Raft relies on no longer holds for it.
 *
 * A replica cannot tell from its own storage, so its peers tell it. Periodic heartbeats carry each
 * voter's "held index": the highest committed index that it has stored durably. A candidate repeats
 * that index in its vote requests. A correct replica never loses such an entry, in any term.
 *
 * A replica whose log is shorter than that flags its responses. It does not campaign, and its
 * votes, acknowledgements, read confirmations and lease grants are not counted until the leader
 *
 * 1. has been confirmed by a quorum without it, which rules out a newer term that it forgot, and
 * 2. has replicated its whole log to it, which includes every committed entry that it forgot.
 *
 * One exception keeps a group alive when too few intact voters exist to form a quorum: if every
 * voter agrees, no better log can turn up, so rolled-back voters count.
 *
 * Held indexes are kept only in memory, so a rollback goes unnoticed if no running peer has them.
 */
import { isVoter } from './configuration.js';
import type { Progress } from './progress.js';
import { quorumReached } from './quorum.js';
import type { RaftState } from './state.js';
import type {
  HeartbeatRequest,
  HeartbeatResponse,
  HeldIndex,
  LogIndex,
  ReplicaId,
} from './types.js';

/**
 * The highest committed index that `replicaId` is known to have stored durably, or 0 if unknown.
 */
export function heldIndexOf(state: RaftState, replicaId: ReplicaId): LogIndex {
  return state.heldIndexes.find((held) => held.replicaId === replicaId)?.index ?? 0;
}

/** Whether `agrees` holds for every voter, in both halves of a joint configuration. */
export function isUnanimous(state: RaftState, agrees: (id: ReplicaId) => boolean): boolean {
  const { voters, votersOutgoing } = state.log.configuration;
  return voters.every(agrees) && votersOutgoing.every(agrees);
}

// ---- the rolled-back replica ----

/**
 * Handles a peer's report that this replica once stored the log up to `index`. If its log is now
 * shorter, its storage was rolled back, for example restored from an older copy.
 */
export function checkHeldIndex(state: RaftState, index: LogIndex): void {
  state.ownHeldIndex = index;
  if (index > state.log.lastIndex) markRolledBack(state);
}

/**
 * Called when this replica rejects an append. Committed entries that it once stored match any
 * leader's, so a mismatch among them proves a rollback.
 */
export function checkRejectedAppend(state: RaftState, prevLogIndex: LogIndex): void {
  if (prevLogIndex <= state.ownHeldIndex) markRolledBack(state);
}

function markRolledBack(state: RaftState): void {
  state.lostIndex = Math.max(state.lostIndex, state.ownHeldIndex);
}

/**
 * Checks whether a heartbeat shows that this replica has lost entries that it acknowledged, or that
 * it has recovered them and may vote again.
 */
export function checkHeartbeat(
  state: RaftState,
  message: HeartbeatRequest,
  verifiedIndex: LogIndex,
): void {
  if (message.heldIndexes !== undefined) state.heldIndexes = message.heldIndexes;
  const heldIndex = heldIndexOf(state, state.config.replicaId);
  checkHeldIndex(state, Math.max(heldIndex, message.leaderCommit));
  state.checkedTerm = state.currentTerm;
  if (state.lostIndex === 0) return;
  const { caughtUpIndex = 0 } = message;
  const durableIndex = Math.min(verifiedIndex, state.log.persistedIndex);
  if (caughtUpIndex === 0 || durableIndex < Math.max(caughtUpIndex, state.ownHeldIndex)) return;
  state.lostIndex = 0;
  // This replica may have forgotten a vote in this term. Record one for the leader, so that it
  // cannot cast a second.
  if (state.votedFor === 0) state.votedFor = message.from;
}

// ---- the leader ----

/**
 * Updates the highest committed index that each voter has stored durably, for the next periodic
 * heartbeat.
 */
export function refreshHeldIndexes(state: RaftState): readonly HeldIndex[] {
  const { log, config, progress } = state;
  const held: HeldIndex[] = [];
  const add = (replicaId: ReplicaId, durableIndex: LogIndex): void => {
    const known = Math.min(heldIndexOf(state, replicaId), log.lastIndex);
    const index = Math.max(known, Math.min(durableIndex, log.commitIndex));
    if (index > 0 && isVoter(log.configuration, replicaId)) held.push({ replicaId, index });
  };
  add(config.replicaId, log.persistedIndex);
  for (const { replicaId, matchIndex } of progress.values()) add(replicaId, matchIndex);
  state.heldIndexes = held;
  return held;
}

/**
 * Starts repairing a follower that lost entries: discards everything it acknowledged, and probes
 * its log again.
 */
export function beginRepair(state: RaftState, progress: Progress): void {
  const { log, reads } = state;
  progress.repair = {
    targetIndex: log.lastIndex,
    round: reads.round + 1,
    hasResponded: false,
    isConfirmed: false,
  };
  progress.matchIndex = 0;
  progress.readRound = 0;
  progress.leaseExpiresMs = Number.NEGATIVE_INFINITY;
  if (progress.state !== 'snapshot') progress.becomeProbe(log.lastIndex + 1, false);
  state.replicationDue = true;
  // Send heartbeats on the next tick, to confirm that this replica is still the leader.
  state.heartbeatElapsed = state.config.heartbeatTicks;
}

/**
 * Begins, advances or ends the repair of a follower that lost entries. Returns true if the repair
 * has just ended, so that the follower counts towards quorums again.
 */
export function trackRepair(state: RaftState, message: HeartbeatResponse): boolean {
  const progress = state.progress.get(message.from);
  if (progress === undefined) return false;
  const { repair } = progress;
  if (repair === undefined) {
    if (message.rolledBack === true) beginRepair(state, progress);
    return false;
  }
  repair.hasResponded ||= message.readRound >= repair.round;
  if (message.rolledBack === true || caughtUpIndexOf(progress) === 0) return false;
  progress.repair = undefined;
  return true;
}

/**
 * For each follower that is recovering lost entries, checks whether responses to a heartbeat sent
 * since the recovery began show that this replica still leads. Returns whether any follower is
 * recovering.
 */
export function confirmRepairs(state: RaftState): boolean {
  const { log, config, progress, reads } = state;
  const roundOf = (id: ReplicaId): number =>
    id === config.replicaId ? reads.round : (progress.get(id)?.readRound ?? 0);
  let isRepairing = false;
  for (const { repair } of progress.values()) {
    if (repair === undefined) continue;
    isRepairing = true;
    repair.isConfirmed ||=
      quorumReached(log.configuration, roundOf) >= repair.round ||
      isUnanimous(
        state,
        (id) => roundOf(id) >= repair.round || progress.get(id)?.repair?.hasResponded === true,
      );
  }
  return isRepairing;
}

/**
 * The index that a rolled-back follower must store before it may vote again. 0 while its repair is
 * incomplete, and undefined if it is not being repaired.
 */
export function caughtUpIndexOf({ repair, matchIndex }: Progress): LogIndex | undefined {
  if (repair === undefined) return undefined;
  return repair.isConfirmed && matchIndex >= repair.targetIndex ? repair.targetIndex : 0;
}
