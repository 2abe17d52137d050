import type { Message } from '@cashe/raft';
import type { PeerMessage } from '../ports.js';
import type { MessageDelay } from './message-delay.js';

/**
 * Whether to pass the message to the Raft core. Drops a TimeoutNow that was delayed by a paused
 * process or a partition: the leader has abandoned that transfer, and a campaign would end its term
 * needlessly. A TimeoutNow without a timestamp (from an older release, or a leader that has no
 * cluster time yet) always passes.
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
