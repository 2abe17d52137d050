/**
 * What one SDK client is promised beyond linearizability (R13): a `get` sees the `set`s of its key
 * that the client called before it, also those that nobody has awaited yet.
 */
import type { CallRecord } from '../clients/call-record.js';
import type { Ledger } from '../reference/ledger.js';

export class OwnWrites {
  /** In the order of the calls. */
  readonly #sets: Map<string, CallRecord[]> = new Map();
  /** How many sets of its key were called before each open `get`. */
  readonly #before: Map<CallRecord, number> = new Map();
  /** Sets that had not taken effect when a later `get` was answered: they must never do. */
  readonly #passed: Set<CallRecord> = new Set();

  called(record: CallRecord): void {
    const { kind, key, isStale } = record;
    const sets = this.#sets.get(key) ?? [];
    if (kind === 'get' && !isStale) this.#before.set(record, sets.length);
    if (kind !== 'set') return;
    sets.push(record);
    this.#sets.set(key, sets);
  }

  /**
   * What is wrong with the answer; undefined: nothing. `isExact`: the ledger has all that ever
   * happened to the key.
   */
  settled(record: CallRecord, ledger: Ledger, isExact: boolean): string | undefined {
    const { kind, value, outcome } = record;
    if (kind === 'set') {
      const isLate = this.#passed.delete(record) && ledger.setOf(value) !== undefined;
      return isLate ? 'a get called after it was answered before it took effect' : undefined;
    }
    const count = this.#before.get(record) ?? 0;
    this.#before.delete(record);
    if (outcome !== 'committed' || !(record.found || isExact)) return undefined;
    return this.#missed(record, count, ledger);
  }

  #missed(read: CallRecord, count: number, ledger: Ledger): string | undefined {
    const sets = this.#sets.get(read.key) ?? [];
    for (let at = count - 1; at >= 0; at -= 1) {
      const set = sets[at];
      // What was settled before the call is the business of linearizability.
      if (set === undefined || set.settledMs < read.invokedMs) return undefined;
      const isOpen = set.settledMs === Number.POSITIVE_INFINITY;
      const executed = ledger.setOf(set.value);
      if (executed === undefined && isOpen) this.#passed.add(set);
      // Nobody waits for a set whose caller was told that its outcome is unknown.
      if (executed === undefined || (!isOpen && set.outcome !== 'committed')) continue;
      const { index, revision } = executed;
      const states = ledger.timeline.states(read.key, index, ledger.index);
      const isSeen = read.found ? read.revision >= revision : states.includes(undefined);
      return isSeen ? undefined : `it misses ${set.value}, which its client had set before`;
    }
    return undefined;
  }
}
