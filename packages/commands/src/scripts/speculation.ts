/**
 * The function calls of one evaluation, which may still be discarded. A library keeps its local
 * variables, so no other evaluation may see those before `keep`. Discarding needs no call.
 */
export class Speculation {
  /** The number of calls so far. */
  calls = 0;
  /** Rises whenever calls are rolled back. */
  version = 0;
  isKept = false;
  /** By library, what to do once the calls are kept. */
  readonly onKept: Map<string, () => void> = new Map();

  /** Called once the calls have committed, or if they have only read committed state. */
  keep(): void {
    this.isKept = true;
    for (const listener of this.onKept.values()) listener();
    this.onKept.clear();
  }
}
