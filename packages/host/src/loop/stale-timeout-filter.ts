import type { Message } from '@cashe/raft';
import type { PeerMessage } from '../ports.js';
import type { MessageDelay } from './message-delay.js';

/**
 * Whether the consensus core gets the message. A call to take over the lead that waited in a
 * process that stood still, or in a network that was cut, is not for it: the leader has given that
 * attempt up, and a campaign now would end its term for nothing. A leader of an older release, or
 * one that tells nobody its time yet, does not say when it sent the call.
 */
export function isForCore(
  message: PeerMessage,
  messageDelay: MessageDelay,
  nowMs: number,
  tickMs: number,
): message is Message {
  if (message.kind === 'digestReport' || message.kind === 'digestVerdict') return false;
  if (message.kind !== 'timeoutNowRequest') return true;
  const { clusterTime, term, validTicks } = message;
  return messageDelay.of(clusterTime, term, nowMs) < validTicks * tickMs;
}
