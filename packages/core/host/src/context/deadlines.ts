/**
 * Tracks the earliest deadline in a queue. The queue is scanned for expired requests only after
 * that time, so a queue of thousands costs one comparison per tick.
 */
export class Deadlines {
  /** A lower bound of all recorded deadlines. */
  #earliestMs = Infinity;

  note(deadlineMs: number): void {
    if (deadlineMs < this.#earliestMs) this.#earliestMs = deadlineMs;
  }

  /**
   * Whether a deadline may have passed. If so, the caller must call `awaits` on every queued
   * request.
   */
  areDue(nowMs: number): boolean {
    if (nowMs < this.#earliestMs) return false;
    this.#earliestMs = Infinity;
    return true;
  }

  /** Whether the request's deadline is still ahead. If so, records it again. */
  awaits({ deadlineMs }: { readonly deadlineMs: number }, nowMs: number): boolean {
    if (deadlineMs <= nowMs) return false;
    this.note(deadlineMs);
    return true;
  }
}
