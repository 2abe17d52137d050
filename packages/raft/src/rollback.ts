/**
 * Detection and repair of a replica whose storage was rolled back, for example restored from an
 * older volume snapshot. Such a replica may have forgotten entries it acknowledged, votes it cast
 * and terms it entered, so the quorum intersection that Raft relies on no longer holds for it.
 *
 * A replica cannot tell from its own storage. Its peers are the witnesses: periodic heartbeats
 * carry the highest committed index that each voter has held durably, and a candidate repeats that
 * index in its vote requests. A correct replica never loses such an entry, in any term.
 *
 * A replica that finds its log shorter marks its responses. It does not campaign, and its votes,
 * acknowledgements, read confirmations and lease grants count for nothing until the leader
 *
 * 1. has been confirmed by a quorum without it, which rules out a newer term that it forgot, and
 * 2. has replicated its whole log to it, which includes every committed entry that it forgot.
 *
 * One exception keeps a group alive when too few intact voters exist to form a quorum: if every
 * voter agrees, no better log can turn up, so rolled-back voters count.
 *
 * The evidence is kept in memory. A rollback goes unnoticed if no witness is running.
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

/** The highest committed index that `replicaId` is known to have held durably; 0 if unknown. */
export function heldIndexOf(state: RaftState, replicaId: ReplicaId): LogIndex {
  return state.heldIndexes.find((held) => held.replicaId === replicaId)?.index ?? 0;
}

/** Whether `agrees` holds for every voter, in both halves of a joint configuration. */
export function isUnanimous(state: RaftState, agrees: (id: ReplicaId) => boolean): boolean {
  const { voters, votersOutgoing } = state.log.configuration;
  return voters.every(agrees) && votersOutgoing.every(agrees);
}

// ---- the rolled-back replica ----

/** A peer reports that this replica once held the log up to `index`. */
export function checkHeldIndex(state: RaftState, index: LogIndex): void {
  state.ownHeldIndex = index;
  if (index > state.log.lastIndex) markRolledBack(state);
}

/** This replica rejects an append. Entries up to its held index should match any leader's. */
export function checkRejectedAppend(state: RaftState, prevLogIndex: LogIndex): void {
  if (prevLogIndex <= state.ownHeldIndex) markRolledBack(state);
}

function markRolledBack(state: RaftState): void {
  state.lostIndex = Math.max(state.lostIndex, state.ownHeldIndex);
}

/** Looks for evidence of a rollback in a heartbeat, and for the end of its repair. */
export function checkHeartbeat(
  state: RaftState,
  message: HeartbeatRequest,
  verifiedIndex: LogIndex,
): void {
  if (message.heldIndexes !== undefined) state.heldIndexes = message.heldIndexes;
  const heldIndex = heldIndexOf(state, state.config.replicaId);
  checkHeldIndex(state, Math.max(heldIndex, message.leaderCommit));
  if (state.lostIndex === 0) return;
  // A leader of an older release sends no caughtUpIndex: accept a commit beyond what was lost.
  const fallback = message.leaderCommit > state.lostIndex ? message.leaderCommit : 0;
  const caughtUpIndex = message.caughtUpIndex ?? fallback;
  const durableIndex = Math.min(verifiedIndex, state.log.persistedIndex);
  if (caughtUpIndex === 0 || durableIndex < Math.max(caughtUpIndex, state.ownHeldIndex)) return;
  state.lostIndex = 0;
  // It may have forgotten a vote in this term, and must not cast a second one.
  if (state.votedFor === 0) state.votedFor = message.from;
}

// ---- the leader ----

/** Updates the held indexes of all voters, for the next periodic heartbeat. */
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

/** Discards everything that the follower acknowledged, and probes its log again. */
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
  // The confirming round leaves with the next tick.
  state.heartbeatElapsed = state.config.heartbeatTicks;
}

/** Begins, advances or ends the sender's repair. Returns true if the sender counts again now. */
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

/** Marks the repairs whose round has confirmed this leader. Returns whether any is in progress. */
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

/** The heartbeat's `caughtUpIndex` for this follower. */
export function caughtUpIndexOf({ repair, matchIndex }: Progress): LogIndex | undefined {
  if (repair === undefined) return undefined;
  return repair.isConfirmed && matchIndex >= repair.targetIndex ? repair.targetIndex : 0;
}
