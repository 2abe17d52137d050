/** Entry point for all messages. Checks addressing and terms, then dispatches by message kind. */
import { maybeCommit } from './commit.js';
import { isGone, isMember } from './configuration.js';
import {
  denyVote,
  handleGone,
  handleLateResponse,
  handlePreVote,
  handleRequestVote,
  handleTimeoutNow,
  handleVoteResponse,
  isSticky,
} from './election.js';
import { unreachable } from './errors.js';
import { handleAppendEntries, handleHeartbeat, handleInstallSnapshot } from './follower.js';
import { maybeChangeMembers } from './membership.js';
import { handleHeartbeatResponse } from './read-index.js';
import { handleAppendEntriesResponse, handleInstallSnapshotResponse } from './replication.js';
import { becomeFollower } from './roles.js';
import { trackRepair } from './rollback.js';
import { send } from './send.js';
import { servableIndex } from './serving.js';
import type { RaftState } from './state.js';
import type { GoneNotice, Message } from './types.js';
import { listensTo } from './unknown-peers.js';

export function step(state: RaftState, message: Message): void {
  const { replicaId } = state.config;
  if (message.from === replicaId || message.from <= 0) return;
  const isOurs = message.to === replicaId;
  if (message.kind === 'goneNotice') {
    if (isOurs) handleGone(state);
  } else if (senderIsGone(state, message)) {
    // Respond even if the message is for another replica id. A node that rejoined may be addressed
    // by its old id, by a removed replica that was offline and knows no other member.
    sendGone(state, message);
  } else if (isOurs && listensTo(state, message.from) && applyTermRules(state, message)) {
    dispatch(state, message);
  }
}

/**
 * Whether the committed configuration has removed the sender. This is safe even on a lagging node,
 * because ids only increase and a removed id is never readmitted. A joining replica whose addition
 * is not committed here is above replicaIdMax. A replica being removed is still in the latest or
 * the committed configuration.
 */
function senderIsGone(state: RaftState, message: Message): boolean {
  const { log } = state;
  return (
    isGone(log.configurationCommitted, message.from) && !isMember(log.configuration, message.from)
  );
}

/**
 * Applies the term rules (Raft paper, section 5.1): adopts a newer term, and rejects or ignores an
 * older one. Returns false if the message needs no further handling.
 */
function applyTermRules(state: RaftState, message: Exclude<Message, GoneNotice>): boolean {
  // A pre-vote's term is only prospective, so it is not adopted. Responses are matched by
  // requestTerm.
  if (message.kind === 'requestVoteRequest' && message.preVote) return true;
  if (message.term > state.currentTerm) {
    if (message.kind === 'requestVoteRequest' && isSticky(state, message)) {
      denyVote(state, message);
      return false;
    }
    // A leader sends TimeoutNow only to a follower that has responded in its term, so one with a
    // newer term than this replica's is invalid.
    if (message.kind === 'timeoutNowRequest') return false;
    becomeFollower(state, message.term, 0);
    return true;
  }
  if (message.term === state.currentTerm) return true;
  switch (message.kind) {
    case 'requestVoteResponse':
      return true;
    case 'requestVoteRequest':
      denyVote(state, message);
      return false;
    case 'appendEntriesRequest':
    case 'heartbeatRequest':
    case 'installSnapshotRequest':
      rejectStaleLeader(state, message);
      return false;
    default:
      return false;
  }
}

function dispatch(state: RaftState, message: Exclude<Message, GoneNotice>): void {
  switch (message.kind) {
    case 'requestVoteRequest':
      if (message.preVote) handlePreVote(state, message);
      else handleRequestVote(state, message);
      break;
    case 'requestVoteResponse':
      handleVoteResponse(state, message);
      break;
    case 'appendEntriesRequest':
      handleAppendEntries(state, message);
      break;
    case 'appendEntriesResponse':
      handleAppendEntriesResponse(state, message);
      break;
    case 'heartbeatRequest':
      handleHeartbeat(state, message);
      break;
    case 'heartbeatResponse':
      if (state.role !== 'leader') handleLateResponse(state);
      if (trackRepair(state, message)) maybeCommit(state);
      handleHeartbeatResponse(state, message);
      maybeChangeMembers(state);
      break;
    case 'installSnapshotRequest':
      handleInstallSnapshot(state, message);
      break;
    case 'installSnapshotResponse':
      handleInstallSnapshotResponse(state, message);
      break;
    case 'timeoutNowRequest':
      handleTimeoutNow(state);
      break;
    default:
      unreachable(message);
  }
}

/**
 * Sends our newer term to a stale leader. Otherwise a replica that alone reached a newer term could
 * never rejoin.
 */
function rejectStaleLeader(state: RaftState, message: Message): void {
  send(state, {
    kind: 'appendEntriesResponse',
    from: state.config.replicaId,
    to: message.from,
    term: state.currentTerm,
    success: false,
    matchIndex: 0,
    prevLogIndex: 0,
    hintIndex: 0,
    hintTerm: 0,
    appliedIndex: servableIndex(state),
  });
}

function sendGone(state: RaftState, message: Message): void {
  send(state, {
    kind: 'goneNotice',
    from: state.config.replicaId,
    to: message.from,
    term: state.currentTerm,
  });
}
