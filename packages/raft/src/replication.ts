/** The leader's side of log replication (section 5.3), pipelined under Progress (R5). */
import { sendAppendEntries, sendSnapshot } from './append-messages.js';
import { maybeCommit } from './commit.js';
import type { Progress } from './progress.js';
import { beginRepair } from './rollback.js';
import { isNearCommit } from './serving.js';
import { holdsEntries } from './spare-followers.js';
import type { RaftState } from './state.js';
import { fetchStored } from './stored-entries.js';
import { maybeSendTimeoutNow } from './transfer.js';
import type {
  AppendEntriesResponse,
  Entry,
  InstallSnapshotResponse,
  LogIndex,
  ReplicaId,
} from './types.js';

/** Slices already cut in this Ready: followers at the same position share one array. */
type SliceCache = Map<LogIndex, readonly Entry[]>;

/** Sends every follower what it may be sent now. Called once per Ready, so turns batch (R5). */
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

/** Once per tick: spare followers get what was held back. */
export function releaseHeldEntries(state: RaftState): void {
  for (const progress of state.progress.values()) {
    if (progress.hasHeldEntries) state.replicationDue = true;
    progress.hasHeldEntries = false;
  }
}

export function handleAppendEntriesResponse(
  state: RaftState,
  message: AppendEntriesResponse,
): void {
  const progress = state.progress.get(message.from);
  if (state.role !== 'leader' || progress === undefined) return;
  if (message.rolledBack === true && progress.repair === undefined) beginRepair(state, progress);
  progress.heard();
  progress.appliedIndex = message.appliedIndex;
  const { log } = state;
  if (!message.success) {
    // It rejects what it acknowledged during the repair: it may have been rolled back again.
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
  progress.heard();
  if (message.matchIndex > state.log.lastIndex) return;
  acknowledged(state, progress, message.matchIndex);
  // What follows it is no longer in memory: it comes from the log, or with another snapshot.
  if (progress.state === 'snapshot') progress.becomeProbe(progress.matchIndex + 1, false);
}

/** The host's transfer of a snapshot ended. */
export function reportSnapshot(state: RaftState, to: ReplicaId, succeeded: boolean): void {
  const progress = state.progress.get(to);
  if (state.role !== 'leader' || progress?.state !== 'snapshot') return;
  const next = succeeded ? progress.pendingSnapshotIndex + 1 : progress.matchIndex + 1;
  // Paused: the response is on its way, or the next attempt waits for a sign of life.
  progress.becomeProbe(next, true);
  progress.probeTicks = 0;
}

/** The host has none to send, and cannot take one. */
export function reportNoSnapshot(state: RaftState, to: ReplicaId): void {
  const progress = state.progress.get(to);
  if (progress !== undefined) progress.lacksSnapshot = true;
  reportSnapshot(state, to, false);
}

/** Messages to `to` may be lost: pipelining would only lose more. */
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
  progress.noteLag(log.lastIndex);
  if (progress.state === 'probe') progress.becomeReplicate();
  else if (progress.state === 'snapshot' && progress.matchIndex >= log.baseIndex) {
    progress.becomeReplicate();
  }
  if (progress.nextIndex <= log.lastIndex || wasFull) state.replicationDue = true;
  if (!advanced) return;
  maybeCommit(state);
  maybeSendTimeoutNow(state);
}

/** Also when nothing is missing: only an answer to an append makes the follower count again. */
function sendProbe(state: RaftState, progress: Progress, slices: SliceCache): void {
  if (progress.probePaused) return;
  if (beginsWithSnapshot(state, progress)) sendSnapshot(state, progress);
  else sendEntries(state, progress, slices);
}

/** A new learner is spared a long log (R27); that is what is left if no snapshot can be had. */
function beginsWithSnapshot(state: RaftState, progress: Progress): boolean {
  const isNew = progress.nextIndex === 1 && !progress.hasVote && !progress.lacksSnapshot;
  return isNew && !isNearCommit(state, 0);
}

function sendPipelined(state: RaftState, progress: Progress, slices: SliceCache): void {
  const { log } = state;
  progress.hasHeldEntries = progress.nextIndex <= log.lastIndex && holdsEntries(state, progress);
  if (progress.hasHeldEntries) return;
  while (progress.nextIndex <= log.lastIndex && !progress.inflights.full) {
    if (!sendEntries(state, progress, slices)) return;
  }
  if (!progress.verifyDue) return;
  progress.verifyDue = false;
  progress.probeTicks = 0;
  const prevLogTerm = log.termAt(progress.nextIndex - 1);
  if (prevLogTerm !== undefined) {
    sendAppendEntries(state, progress, prevLogTerm, []);
    return;
  }
  // What it missed, if anything, may have left the tail meanwhile: from what it surely has on.
  progress.becomeProbe(progress.matchIndex + 1, false);
  fetchStored(state, progress);
}

/** One AppendEntries from nextIndex on; false when its entries must be read from the log first. */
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
