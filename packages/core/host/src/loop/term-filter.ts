/**
 * Drops messages with an absurdly high term. A replica adopts and persists any higher term it sees
 * (Raft paper, section 5.1), and after the largest representable term no election could follow.
 * Terms grow by one per election, so no correct peer is that far ahead.
 */
import type { Term } from '@cashe/raft';
import type { Clock, Logger, PeerMessage } from '../ports.js';

/**
 * With an election every 200 ms, a group would need 27 years to get this far ahead of a replica.
 */
export const TERM_AHEAD_MAX: Term = 2 ** 32;

/**
 * Minimum interval between warnings. Each warning counts the messages dropped since the previous
 * one.
 */
const WARNING_MS = 60_000;

export class TermFilter {
  readonly #clock: Clock;
  readonly #log: Logger;
  #warnedAtMs = Number.NEGATIVE_INFINITY;
  #rejectedCount = 0;

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock;
    this.#log = log;
  }

  /** Whether a replica in `currentTerm` may process the message. If not, it is dropped. */
  admits(message: PeerMessage, group: number, currentTerm: Term): boolean {
    const { kind, from, term } = message;
    if (term <= currentTerm + TERM_AHEAD_MAX) return true;
    this.#rejectedCount += 1;
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.#warnedAtMs >= WARNING_MS) {
      const messages = this.#rejectedCount;
      this.#log.warn('ignored a message with an implausibly high term', {
        group,
        kind,
        from,
        term,
        currentTerm,
        messages,
      });
      this.#warnedAtMs = nowMs;
      this.#rejectedCount = 0;
    }
    return false;
  }
}
