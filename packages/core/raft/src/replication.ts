/** The leader's side of pipelined log replication (Raft paper, section 5.3). */
import { sendAppendEntries, sendSnapshot } from './append-messages.js';
import { maybeCommit } from './commit.js';
import type { Progress } from './progress.js';
import { beginRepair } from './rollback.js';
import { isNearCommit } from './serving.js';
import { holdsEntries } from './spare-followers.js';
import type { RaftState } from './state.js';
import { awaitsRoomToFetch, fetchStored, storedTermBefore } from './stored-entries.js';
import { maybeSendTimeoutNow } from './transfer.js';
import type {
  AppendEntriesResponse,
  Entry,
  InstallSnapshotResponse,
  LogIndex,
  ReplicaId,
} from './types.js';

/** Log slices built for this Ready. Followers at the same position share one array. */
type SliceCache = Map<LogIndex, readonly Entry[]>;

/**
 * Sends each follower as much as flow control allows. Called once per Ready, so proposals batch.
 */
export function replicate(state: RaftState): void {
  state.replicationDue = false;
  const slices: SliceCache = new Map();
  for (const progress of state.progress.values()) {
    switch (progress.state) {
      case 'probe':
        sendProbe(state, progress, slices);
        break;
      case 'replicate':
        sendPipelined(state, progress, slices);
        break;
      case 'snapshot':
        break;
    }
  }
}

/**
 * Called once per tick. Schedules sending the entries that were delayed for followers the quorum
 * does not need.
 */
export function releaseHeldEntries(state: RaftState): void {
  for (const progress of state.progress.values()) {
    if (progress.hasHeldEntries) state.replicationDue = true;
    progress.hasHeldEntries = false;
  }
}

/** Makes the next Ready tell the followers what is committed, without waiting for a heartbeat. */
export function announceCommit(state: RaftState): void {
  if (state.role !== 'leader') return;
  state.announcedIndex = state.log.commitIndex;
  state.replicationDue = true;
}

export function handleAppendEntriesResponse(
  state: RaftState,
  message: AppendEntriesResponse,
): void {
  const progress = state.progress.get(message.from);
  if (state.role !== 'leader' || progress === undefined) return;
  if (message.rolledBack === true && progress.repair === undefined) beginRepair(state, progress);
  progress.recordResponse();
  progress.appliedIndex = message.appliedIndex;
  const { log } = state;
  if (!message.success) {
    // The follower rejected entries that it acknowledged during its repair, so it may have lost
    // data again. Start over.
    if (progress.repair !== undefined && message.prevLogIndex <= progress.matchIndex) {
      beginRepair(state, progress);
      return;
    }
    const hintIndex = log.highestAtMost(message.hintIndex, message.hintTerm);
    if (progress.maybeReject(message.prevLogIndex, hintIndex)) state.replicationDue = true;
    return;
  }
  progress.isAhead ||= message.matchIndex > log.lastIndex;
  if (message.matchIndex > log.lastIndex) return;
  acknowledged(state, progress, message.matchIndex);
}

export function handleInstallSnapshotResponse(
  state: RaftState,
  message: InstallSnapshotResponse,
): void {
  const progress = state.progress.get(message.from);
  if (state.role !== 'leader' || progress === undefined) return;
  progress.recordResponse();
  if (message.matchIndex > state.log.lastIndex) return;
  acknowledged(state, progress, message.matchIndex);
  // The entries after the snapshot are no longer in memory. Probe, then read them from disk or send
  // another snapshot.
  if (progress.state === 'snapshot') progress.becomeProbe(progress.matchIndex + 1, false);
}

/** Handles the end of a snapshot transfer. */
export function reportSnapshot(state: RaftState, to: ReplicaId, succeeded: boolean): void {
  const progress = state.progress.get(to);
  if (state.role !== 'leader' || progress?.state !== 'snapshot') return;
  const next = succeeded ? progress.pendingSnapshotIndex + 1 : progress.matchIndex + 1;
  // Pause until the snapshot response arrives or, after a failure, until the next heartbeat
  // response.
  progress.becomeProbe(next, true);
  progress.probeTicks = 0;
}

/** Handles the host's report that it has no snapshot to send and cannot take one. */
export function reportNoSnapshot(state: RaftState, to: ReplicaId): void {
  const progress = state.progress.get(to);
  if (progress !== undefined) progress.lacksSnapshot = true;
  reportSnapshot(state, to, false);
}

/** Messages to `to` may have been lost, so stop pipelining and probe. */
export function reportUnreachable(state: RaftState, to: ReplicaId): void {
  const progress = state.progress.get(to);
  if (state.role !== 'leader' || progress?.state !== 'replicate') return;
  progress.becomeProbe(progress.matchIndex + 1, false);
  state.replicationDue = true;
}

function acknowledged(state: RaftState, progress: Progress, matchIndex: LogIndex): void {
  const wasFull = progress.inflights.full;
  const advanced = progress.maybeMatch(matchIndex);
  const { log } = state;
  if (advanced) progress.noteLag(log.lastIndex);
  if (progress.state === 'probe') progress.becomeReplicate();
  else if (progress.state === 'snapshot' && progress.matchIndex >= log.baseIndex) {
    progress.becomeReplicate();
  }
  if (progress.nextIndex <= log.lastIndex || wasFull) state.replicationDue = true;
  if (!advanced) return;
  maybeCommit(state);
  maybeSendTimeoutNow(state);
}

/** Probes even if no entries are missing, because only an append response ends the probe state. */
function sendProbe(state: RaftState, progress: Progress, slices: SliceCache): void {
  if (progress.probePaused) return;
  if (beginsWithSnapshot(state, progress)) sendSnapshot(state, progress);
  else sendEntries(state, progress, slices);
}

/** A new learner gets a snapshot instead of a long log, unless the host cannot provide one. */
function beginsWithSnapshot(state: RaftState, progress: Progress): boolean {
  const isNew = progress.nextIndex === 1 && !progress.hasVote && !progress.lacksSnapshot;
  return isNew && !isNearCommit(state, 0);
}

function sendPipelined(state: RaftState, progress: Progress, slices: SliceCache): void {
  const { log } = state;
  progress.hasHeldEntries = progress.nextIndex <= log.lastIndex && holdsEntries(state, progress);
  if (progress.hasHeldEntries) return;
  while (progress.nextIndex <= log.lastIndex && !progress.inflights.full) {
    if (awaitsRoomToFetch(state, progress)) break;
    if (!sendEntries(state, progress, slices)) return;
  }
  if (progress.verifyDue) verifyPipeline(state, progress);
  else sendCommitIndex(state, progress);
}

/**
 * Sends the announced commit index, unless entries have carried it. A heartbeat would not do: it
 * commits only what the follower has acknowledged, and the slower followers have not done so yet.
 */
function sendCommitIndex(state: RaftState, progress: Progress): void {
  const sentIndex = progress.nextIndex - 1;
  if (progress.sentCommitIndex >= Math.min(state.announcedIndex, sentIndex)) return;
  const prevLogTerm = state.log.termAt(sentIndex);
  if (prevLogTerm !== undefined) sendAppendEntries(state, progress, prevLogTerm, []);
}

/** Sends an empty append, which the follower rejects if earlier ones were lost. */
function verifyPipeline(state: RaftState, progress: Progress): void {
  const { log } = state;
  progress.verifyDue = false;
  progress.probeTicks = 0;
  const prevLogTerm = log.termAt(progress.nextIndex - 1) ?? storedTermBefore(progress);
  if (prevLogTerm !== undefined) {
    sendAppendEntries(state, progress, prevLogTerm, []);
    return;
  }
  // The entries that the follower may have missed are no longer in memory. Restart from matchIndex,
  // reading from disk.
  progress.becomeProbe(progress.matchIndex + 1, false);
  fetchStored(state, progress);
}

/**
 * Sends one AppendEntries from nextIndex. Returns false if the entries must be read from disk
 * first.
 */
function sendEntries(state: RaftState, progress: Progress, slices: SliceCache): boolean {
  const { log, config } = state;
  const prevLogTerm = log.termAt(progress.nextIndex - 1);
  if (prevLogTerm === undefined) {
    fetchStored(state, progress);
    return false;
  }
  let entries = slices.get(progress.nextIndex);
  if (entries === undefined) {
    entries = log.slice(progress.nextIndex, log.lastIndex, progress.appendBytesMax(config));
    slices.set(progress.nextIndex, entries);
  }
  sendAppendEntries(state, progress, prevLogTerm, entries);
  progress.sent(entries);
  return true;
}
