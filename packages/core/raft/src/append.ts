import { syncProgress } from './roles.js';
import type { RaftState } from './state.js';
import type { Configuration, EntryKind } from './types.js';

const NO_DATA = new Uint8Array(0);

/**
 * Applied entries that no follower is known to need are kept in memory up to this size. They spare
 * a new leader from reading its WAL for a follower that is slightly behind.
 */
const REPLICATED_BYTES_MAX: number = 8 * 1024 * 1024;

/** Appends one entry to the leader's log. The next Ready replicates it. */
export function appendAtLeader(state: RaftState, kind: EntryKind, data: Uint8Array): void {
  const { log } = state;
  log.append([{ term: state.currentTerm, index: log.lastIndex + 1, kind, data }]);
  state.replicationDue = true;
}

/**
 * Appends the no-op that starts a leader's term, so that entries of earlier terms can commit (Raft
 * paper, section 8).
 */
export function appendNoop(state: RaftState): void {
  appendAtLeader(state, 'noop', NO_DATA);
  state.termStartIndex = state.log.lastIndex;
}

/** A configuration takes effect as soon as it is appended (Raft paper, section 6). */
export function appendConfiguration(state: RaftState, configuration: Configuration): void {
  const data = state.config.configurationCodec.encode(configuration);
  appendAtLeader(state, 'configuration', data);
  syncProgress(state);
}

/** Drops applied, durable entries from memory until at most `keepBytes` remain, if possible. */
export function trimTail(state: RaftState, keepBytes: number): void {
  state.log.trim(keepBytes, Number.MAX_SAFE_INTEGER);
}

/** Drops applied entries early, except those that a leader still has to send to a follower. */
export function trimReplicated({ log, progress }: RaftState): void {
  if (log.bytes <= REPLICATED_BYTES_MAX) return;
  let replicatedIndex = log.appliedIndex;
  for (const { matchIndex } of progress.values()) {
    replicatedIndex = Math.min(replicatedIndex, matchIndex);
  }
  log.trim(REPLICATED_BYTES_MAX, replicatedIndex);
}
