import { unreachable } from './errors.js';
import type { RaftState } from './state.js';
import type { Message } from './types.js';

/**
 * Queues a message for the next Ready. This is the only place that decides whether a message may be
 * sent before that Ready's writes are durable.
 */
export function send(state: RaftState, message: Message): void {
  if (sendsBeforePersist(state, message)) state.outbox.messages.push(message);
  else state.outbox.messagesAfterPersist.push(message);
}

function sendsBeforePersist(state: RaftState, message: Message): boolean {
  switch (message.kind) {
    // Thesis section 10.2.1: a leader may write to its disk in parallel with replicating. Its term
    // is durable already, since it could not have become leader otherwise (election.ts).
    case 'appendEntriesRequest':
    case 'heartbeatRequest':
    case 'installSnapshotRequest':
    case 'timeoutNowRequest':
    case 'goneNotice':
      return true;
    // A vote request may be sent before the candidate's own vote is durable, because the candidate
    // cannot lead until it is (election.ts). After a crash it may campaign again in the same term
    // and receive a late grant for the first request, so the log position in the request must be
    // durable.
    case 'requestVoteRequest':
      return message.preVote || state.log.persistedIndex === message.lastLogIndex;
    case 'requestVoteResponse':
    case 'installSnapshotResponse':
      return false;
    // A successful append response can raise matchIndex, so it must wait for the entries to be
    // durable. Rejections and heartbeat responses need only a durable term.
    case 'appendEntriesResponse':
      return !message.success && state.durableTerm >= message.term;
    case 'heartbeatResponse':
      return state.durableTerm >= message.term;
    default:
      return unreachable(message);
  }
}
