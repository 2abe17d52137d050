/**
 * Estimates how late a leader's message is, by comparing its cluster time with that of recent
 * messages. It does not use the local cluster time estimate (cluster-clock.ts), which never goes
 * back. With a leader whose clock paused or runs slower, that estimate would make every message
 * look late for minutes, or forever.
 */
import type { Message } from '@cashe/raft';
import type { PeerMessage } from '../ports.js';

/**
 * Length of a time window. A message's delay is measured against the fastest message of the current
 * and the previous window.
 */
const SPAN_MS = 100;
const NEVER = Number.NEGATIVE_INFINITY;

export class MessageDelay {
  #term = 0;
  #sinceMs = 0;
  /**
   * The largest observed offset of the leader's time from the local clock, in this window and the
   * previous one.
   */
  #aheadMs = NEVER;
  #aheadBeforeMs = NEVER;

  /** Records the cluster time `timeMs` of a message from the leader of `term`. */
  observe(timeMs: number, term: number, nowMs: number): void {
    if (term < this.#term) return;
    if (term > this.#term) this.#aheadMs = NEVER;
    if (term > this.#term || nowMs - this.#sinceMs >= SPAN_MS) {
      this.#aheadBeforeMs = this.#aheadMs;
      this.#aheadMs = NEVER;
      this.#sinceMs = nowMs;
      this.#term = term;
    }
    this.#aheadMs = Math.max(this.#aheadMs, timeMs - nowMs);
  }

  /** The message's delay in ms. 0 for the first message of a term, or if it has no timestamp. */
  of(timeMs: number, term: number, nowMs: number): number {
    if (timeMs === 0 || term !== this.#term) return 0;
    return Math.max(this.#aheadMs, this.#aheadBeforeMs) + nowMs - timeMs;
  }
}

/**
 * Whether to pass the message to the Raft core. Drops a TimeoutNow that was delayed by a paused
 * process or a partition: the leader has abandoned that transfer, and a campaign would end its term
 * needlessly. A TimeoutNow without a timestamp (from a leader that has no cluster time yet) always
 * passes.
 */
export function isForCore(
  message: PeerMessage,
  messageDelay: MessageDelay,
  nowMs: number,
  tickMs: number,
): message is Message {
  if (message.kind === 'digestReport' || message.kind === 'digestVerdict') return false;
  if (message.kind === 'readIndexRequest' || message.kind === 'readIndexResponse') return false;
  if (message.kind !== 'timeoutNowRequest') return true;
  const { clusterTime, term, validTicks } = message;
  return messageDelay.of(clusterTime, term, nowMs) < validTicks * tickMs;
}
