/**
 * Collects the changes of one revision and drops the writes that the same revision supersedes. A
 * Redis transaction or script may write a key several times, but no reader can see the earlier
 * values. A cache that orders a key's events by revision would keep the first of them forever.
 */
import { type Bytes, binaryOf, type Change } from '@cashe/codec';

export class NetChanges {
  /** A set keeps the changes in order, and lets a superseded one be removed. */
  readonly #changes: Set<Change> = new Set();
  /** The write of each key whose latest change is a write. */
  readonly #writes: Map<Bytes, Change> = new Map();

  add(change: Change): void {
    const key = binaryOf(change.key);
    const superseded = this.#writes.get(key);
    let net = change;
    if (superseded !== undefined) {
      this.#changes.delete(superseded);
      this.#writes.delete(key);
      const { previousRevision, previousValue } = superseded;
      if (change.kind !== 'set' && previousRevision === 0) return;
      net = { ...change, previousRevision, previousValue };
    }
    this.#changes.add(net);
    if (net.kind === 'set') this.#writes.set(key, net);
  }

  /** Passes the remaining changes to `report`, in order, and forgets them. */
  drain(report: (change: Change) => void): void {
    if (this.#changes.size === 0) return;
    for (const change of this.#changes) report(change);
    this.#changes.clear();
    this.#writes.clear();
  }
}
