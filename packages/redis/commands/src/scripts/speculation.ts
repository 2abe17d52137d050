/**
 * The function calls of one evaluation, which may still be discarded. A library keeps its local
 * variables, which pass to other evaluations only once these calls are logged or kept.
 *
 * After a rollback, a pass of a span or a lost round, the next call runs the library's compiled
 * code again, which resets the variables. They pass on from a read that is final and from a round
 * that is in the log, so that concurrent calls share them. Until a round is known to be lost, reads
 * and the node's other shards can thus see what it has left there.
 */
export class Speculation {
  /** The number of calls so far. */
  calls = 0;
  /** Rises whenever calls are rolled back. */
  version = 0;
  isShared = false;
  /** By library, what to do once the outcome is known. */
  readonly onSettled: Map<string, (isKept: boolean) => void> = new Map();

  /** Called when the calls are in the log. `settle` must follow. */
  share(): void {
    this.isShared = true;
  }

  /** Calls are kept if they have committed, or have only read committed state. */
  settle(isKept: boolean): void {
    this.isShared = isKept;
    for (const listener of this.onSettled.values()) listener(isKept);
    this.onSettled.clear();
  }
}
