/** The state of every key at every log index of the run. */
import type { Effect, ReferenceRecord } from './reference-cache.js';

interface Change {
  /** Log index of the entry that made the change. */
  readonly index: number;
  readonly effect: Effect;
}

export class Timeline {
  readonly #changes: Map<string, Change[]> = new Map();

  add(index: number, effect: Effect): void {
    const change = { index, effect };
    const changes = this.#changes.get(effect.key);
    if (changes === undefined) this.#changes.set(effect.key, [change]);
    else changes.push(change);
  }

  /** The key's record after the entry at `index`, or undefined if the key did not exist. */
  at(key: string, index: number): ReferenceRecord | undefined {
    const changes = this.#changes.get(key) ?? [];
    return changes[countUpTo(changes, index) - 1]?.effect.record;
  }

  /** The changes made by entries in (from, to]. */
  between(key: string, from: number, to: number): readonly Change[] {
    const changes = this.#changes.get(key) ?? [];
    return changes.slice(countUpTo(changes, from), countUpTo(changes, to));
  }

  /** All states that the key had from index `from` through index `to`. */
  states(key: string, from: number, to: number): readonly (ReferenceRecord | undefined)[] {
    const later = this.between(key, from, to).map(({ effect }) => effect.record);
    return [this.at(key, from), ...later];
  }
}

/** Number of changes made by entries up to and including `index`. */
function countUpTo(changes: readonly Change[], index: number): number {
  let low = 0;
  let high = changes.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    const change = changes[middle];
    if (change !== undefined && change.index <= index) low = middle + 1;
    else high = middle;
  }
  return low;
}
