/** Limits the entries or messages that carry only recency hints which are not due. */
import { RECENCY_HINTS_MAX } from '@cashe/codec';
import type { RecencyHints } from '@cashe/store';

/** The room for hints in such an entry or message. The longest key fits. */
export const HINT_BYTES_MAX: number = 64 * 1024;
/** After this long without a read, a long queue of hints is passed on at every tick. */
const IDLE_MS = 200;

export class HintPace {
  #takenMs = 0;
  #readMs = 0;
  #reads = 0;

  /** Called at every tick. Returns whether to pass hints on: after `intervalMs`, or if idle. */
  tick({ mayEvictSoon, reads, size }: RecencyHints, nowMs: number, intervalMs: number): boolean {
    if (reads !== this.#reads) this.#readMs = nowMs;
    this.#reads = reads;
    if (size === 0) this.taken(nowMs);
    const isIdle = nowMs - this.#readMs >= IDLE_MS;
    const hasBacklog = size >= RECENCY_HINTS_MAX || this.#takenMs - this.#readMs >= IDLE_MS;
    return (
      nowMs - this.#takenMs >= intervalMs || (size > 0 && isIdle && hasBacklog && mayEvictSoon)
    );
  }

  taken(nowMs: number): void {
    this.#takenMs = nowMs;
  }
}
