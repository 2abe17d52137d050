/**
 * When the next caller in a queue gives up: looking for those who did is needed only then, so a
 * queue of thousands costs a comparison per tick.
 */
export class Deadlines {
  /** No caller noted has an earlier one. */
  #earliestMs = Infinity;

  note(deadlineMs: number): void {
    if (deadlineMs < this.#earliestMs) this.#earliestMs = deadlineMs;
  }

  /** True when somebody may have given up: then every caller must be asked for by `awaits`. */
  areDue(nowMs: number): boolean {
    if (nowMs < this.#earliestMs) return false;
    this.#earliestMs = Infinity;
    return true;
  }

  /** Whether the caller still waits; notes it again if so. */
  awaits({ deadlineMs }: { readonly deadlineMs: number }, nowMs: number): boolean {
    if (deadlineMs <= nowMs) return false;
    this.note(deadlineMs);
    return true;
  }
}
