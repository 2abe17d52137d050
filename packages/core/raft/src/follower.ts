/**
 * A follower's handling of AppendEntries, heartbeats and InstallSnapshot (Raft paper, sections 5.3
 * and 7).
 */
import { trimTail } from './append.js';
import { grantLease } from './lease.js';
import { becomeFollower, forgetFailedElections, resetElectionTimer } from './roles.js';
import { checkHeartbeat, checkRejectedAppend } from './rollback.js';
import { send } from './send.js';
import { servableIndex } from './serving.js';
import type { RaftState } from './state.js';
import type {
  AppendEntriesRequest,
  HeartbeatRequest,
  InstallSnapshotRequest,
  LogIndex,
  ReplicaId,
  SnapshotMeta,
  Term,
} from './types.js';

/**
 * A follower's in-memory log may exceed `tailBytesMax` by this factor, to hold unapplied entries.
 */
const FOLLOWER_TAIL_FACTOR = 2;

export function handleAppendEntries(state: RaftState, message: AppendEntriesRequest): void {
  if (!isWellFormed(message) || !acceptLeader(state, message.from)) return;
  const { log, config } = state;
  state.conflictIndex ||= committedConflict(state, message);
  if (state.conflictIndex !== 0) return;
  if (message.entries.length > 0) {
    trimTail(state, config.tailBytesMax);
    // Backpressure: drop the message. The leader retries once per heartbeat until memory is free.
    if (log.bytes >= config.tailBytesMax * FOLLOWER_TAIL_FACTOR && shrinksWithoutAppend(state))
      return;
  }
  // Committed entries match the leader's (Raft paper, section 5.4.3), even if no longer in memory.
  const matches =
    message.prevLogIndex <= log.commitIndex ||
    log.termAt(message.prevLogIndex) === message.prevLogTerm;
  if (!matches) {
    rejectAppend(state, message);
    return;
  }
  if (!appendNew(state, message)) return;
  const lastNewIndex = message.prevLogIndex + message.entries.length;
  state.verifiedIndex = Math.max(state.verifiedIndex, lastNewIndex);
  // Raft paper, section 5.3: commit only as far as this message proves that the logs match.
  log.commitTo(Math.min(message.leaderCommit, lastNewIndex));
  trimTail(state, config.tailBytesMax);
  send(state, {
    kind: 'appendEntriesResponse',
    from: config.replicaId,
    to: message.from,
    term: state.currentTerm,
    success: true,
    matchIndex: Math.max(lastNewIndex, log.commitIndex),
    prevLogIndex: message.prevLogIndex,
    hintIndex: 0,
    hintTerm: 0,
    appliedIndex: servableIndex(state),
    rolledBack: rolledBackFlag(state),
  });
}

export function handleHeartbeat(state: RaftState, message: HeartbeatRequest): void {
  if (!acceptLeader(state, message.from)) return;
  const { log } = state;
  // By log matching, a log that ends in the leader's term is a prefix of the leader's.
  const isPrefix = log.lastTerm === state.currentTerm;
  const verifiedIndex = isPrefix ? log.lastIndex : Math.max(state.verifiedIndex, log.commitIndex);
  checkHeartbeat(state, message, verifiedIndex);
  // Commit only entries known to match the leader's. `leaderCommit` never exceeds what this replica
  // acknowledged, but if its data directory was restored from an older copy, it may now have
  // different entries there.
  if (message.leaderCommit <= verifiedIndex) log.commitTo(message.leaderCommit);
  send(state, {
    kind: 'heartbeatResponse',
    from: state.config.replicaId,
    to: message.from,
    term: state.currentTerm,
    readRound: message.readRound,
    appliedIndex: servableIndex(state),
    promisedMs: grantLease(state, message.readRound),
    rolledBack: rolledBackFlag(state),
    stopping: state.isStopping || state.declinesLeadership || undefined,
  });
}

/**
 * Commits through an entry that is known to be committed, such as a read index. The index alone
 * would not do, because this log may hold an entry of a deposed leader there. With the same term,
 * the logs match up to that entry (Raft paper, section 5.3).
 */
export function commitEntry({ log, role }: RaftState, index: LogIndex, term: Term): boolean {
  if (role !== 'leader' && log.termAt(index) === term) log.commitTo(index);
  return index <= log.commitIndex;
}

function rolledBackFlag({ lostIndex }: RaftState): true | undefined {
  return lostIndex > 0 ? true : undefined;
}

/**
 * The first index at which the message contradicts a committed entry, or 0 if none. That can happen
 * only if the leader was elected after a replica lost stored entries unnoticed. Following it would
 * mix two histories.
 */
function committedConflict({ log }: RaftState, message: AppendEntriesRequest): LogIndex {
  const { prevLogIndex, prevLogTerm, entries } = message;
  if (prevLogIndex > log.commitIndex) return 0;
  if ((log.termAt(prevLogIndex) ?? prevLogTerm) !== prevLogTerm) return prevLogIndex;
  for (const { index, term } of entries) {
    if (index > log.commitIndex) break;
    if ((log.termAt(index) ?? term) !== term) return index;
  }
  return 0;
}

export function needsSnapshot({ log }: RaftState, snapshot: SnapshotMeta): boolean {
  const { lastIncludedIndex, lastIncludedTerm } = snapshot;
  return lastIncludedIndex > log.commitIndex && log.termAt(lastIncludedIndex) !== lastIncludedTerm;
}

export function handleInstallSnapshot(state: RaftState, message: InstallSnapshotRequest): void {
  const { log, outbox } = state;
  const { snapshot } = message;
  if (snapshot.lastIncludedTerm > message.term || !acceptLeader(state, message.from)) return;
  if (snapshot.lastIncludedIndex > log.commitIndex) {
    if (log.termAt(snapshot.lastIncludedIndex) === snapshot.lastIncludedTerm) {
      // Raft paper, section 7: the log already has the snapshot's last entry, so keep the log.
      log.commitTo(snapshot.lastIncludedIndex);
    } else {
      for (const ready of state.outstanding) {
        ready.lastIndex = Math.min(ready.lastIndex, log.commitIndex);
      }
      log.restore(snapshot);
      outbox.snapshot = snapshot;
    }
  }
  send(state, {
    kind: 'installSnapshotResponse',
    from: state.config.replicaId,
    to: message.from,
    term: state.currentTerm,
    matchIndex: log.commitIndex,
  });
}

/**
 * Accepts the sender as the leader of currentTerm. A term has at most one leader (Raft paper,
 * section 5.2), so a second claimant is ignored.
 */
function acceptLeader(state: RaftState, from: ReplicaId): boolean {
  if (state.role === 'leader') return false;
  if (state.leaderId !== 0 && state.leaderId !== from) return false;
  if (state.role !== 'follower' || state.leaderId === 0) {
    becomeFollower(state, state.currentTerm, from);
  }
  state.adaptiveTimeout.recordLeaderContact(state.currentTerm, state.leaderSilentTicks);
  state.leaderSilentTicks = 0;
  forgetFailedElections(state);
  resetElectionTimer(state);
  return true;
}

/**
 * Keeps matching entries, truncates at the first conflict and appends the rest (Raft paper, section
 * 5.3). Returns false and changes nothing if the entries have an older term than the committed
 * entry before them, which no correct leader sends.
 */
function appendNew(state: RaftState, { entries }: AppendEntriesRequest): boolean {
  const { log } = state;
  // A delayed message with no new entries must not truncate entries that arrived after it.
  const position = entries.findIndex(({ index, term }) => {
    return index > log.lastIndex || (index > log.commitIndex && log.termAt(index) !== term);
  });
  const first = entries[position];
  if (first === undefined) return true;
  if (first.term < (log.termAt(first.index - 1) ?? 0)) return false;
  if (first.index <= log.lastIndex) truncate(state, first.index);
  log.append(position === 0 ? entries : entries.slice(position));
  return true;
}

/**
 * Truncates the log. Readys still being written must no longer mark the removed indexes durable.
 */
function truncate(state: RaftState, index: LogIndex): void {
  for (const ready of state.outstanding) ready.lastIndex = Math.min(ready.lastIndex, index - 1);
  state.log.truncateFrom(index);
}

function rejectAppend(state: RaftState, message: AppendEntriesRequest): void {
  const { log } = state;
  checkRejectedAppend(state, message.prevLogIndex);
  // Terms never decrease along a log, so nothing above this index can equal the leader's log.
  const guess = log.highestAtMost(message.prevLogIndex - 1, message.prevLogTerm);
  const hintIndex = Math.max(guess, log.commitIndex);
  send(state, {
    kind: 'appendEntriesResponse',
    from: state.config.replicaId,
    to: message.from,
    term: state.currentTerm,
    success: false,
    matchIndex: 0,
    prevLogIndex: message.prevLogIndex,
    hintIndex,
    hintTerm: log.termAt(hintIndex) ?? 0,
    appliedIndex: servableIndex(state),
    rolledBack: rolledBackFlag(state),
  });
}

/**
 * Whether the entries follow prevLogIndex without a gap, and no term is newer than the sender's.
 */
function isWellFormed(message: AppendEntriesRequest): boolean {
  let { prevLogIndex: index, prevLogTerm: term } = message;
  for (const entry of message.entries) {
    index += 1;
    if (entry.index !== index || entry.term < term) return false;
    term = entry.term;
  }
  return term <= message.term;
}

/**
 * Whether the in-memory log will shrink without a further append. Uncommitted entries may need
 * another append before they can commit, such as a new leader's no-op (Raft paper, section 5.4.2),
 * so dropping appends could deadlock. The leader limits how much can be uncommitted.
 */
function shrinksWithoutAppend({ log }: RaftState): boolean {
  return Math.min(log.appliedIndex, log.persistedIndex) < log.commitIndex;
}
