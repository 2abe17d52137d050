/**
 * Checks the order of one SDK client's calls, which is stronger than linearizability. Its sets of a
 * key take effect in call order, and a `get` sees every earlier one, even if they were not awaited.
 */
import type { CallRecord } from '../clients/call-record.js';
import type { Ledger } from '../reference/ledger.js';

export class OwnWrites {
  /** Each key's sets, in call order. */
  readonly #sets: Map<string, CallRecord[]> = new Map();
  /** For each pending `get`, the number of earlier sets of its key. */
  readonly #before: Map<CallRecord, number> = new Map();
  /**
   * Pending sets that had not taken effect when a later `get` returned. They must never take
   * effect.
   */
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
   * Called when a call completes. Describes a violation, or returns undefined. `isExact` is true if
   * `ledger` has the key's complete history, which is not the case after a shard split.
   */
  settled(record: CallRecord, ledger: Ledger, isExact: boolean): string | undefined {
    const { kind, value, outcome } = record;
    if (kind === 'set') {
      const isLate = this.#passed.delete(record) && ledger.setOf(value) !== undefined;
      if (isLate) return 'a later get returned before this set took effect';
      return outcome === 'committed' ? this.#overtaken(record, ledger) : undefined;
    }
    const count = this.#before.get(record) ?? 0;
    this.#before.delete(record);
    if (outcome !== 'committed' || !(record.found || isExact)) return undefined;
    return this.#missed(record, count, ledger);
  }

  #overtaken(record: CallRecord, ledger: Ledger): string | undefined {
    const sets = this.#sets.get(record.key) ?? [];
    const order = ledger.setOf(record.value)?.order ?? 0;
    const later = sets.slice(sets.lastIndexOf(record) + 1).find(({ value }) => {
      return (ledger.setOf(value)?.order ?? order) < order;
    });
    return later && `took effect after the client's later set of ${later.value}`;
  }

  #missed(read: CallRecord, count: number, ledger: Ledger): string | undefined {
    const sets = this.#sets.get(read.key) ?? [];
    for (let at = count - 1; at >= 0; at -= 1) {
      const set = sets[at];
      // Sets that completed before the get started are covered by the linearizability check.
      if (set === undefined || set.settledMs < read.invokedMs) return undefined;
      const isOpen = set.settledMs === Number.POSITIVE_INFINITY;
      const executed = ledger.setOf(set.value);
      if (executed === undefined && isOpen) this.#passed.add(set);
      // Reads do not wait for a set that already failed with an unknown outcome.
      if (executed === undefined || (!isOpen && set.outcome !== 'committed')) continue;
      const { index, revision } = executed;
      const states = ledger.timeline.states(read.key, index, ledger.index);
      const isSeen = read.found ? read.revision >= revision : states.includes(undefined);
      return isSeen ? undefined : `missed the client's earlier set of ${set.value}`;
    }
    return undefined;
  }
}
