import type { OpCall } from './op-call.js';

/** Calls that have or may have run. An earlier write to one of their keys must not run any more. */
export class Overtakers {
  /** The submission-order position of the newest call on each key, and on each slot. */
  readonly #byKey = new Map<string, number>();
  readonly #bySlot = new Map<number, number>();
  /** Like `#bySlot`, but only for calls that may use any key of the slot. */
  readonly #byWholeSlot = new Map<number, number>();

  add(call: OpCall): void {
    const { op, position, slots } = call;
    const isWhole = usesOtherKeys(call);
    if (!isWhole) raise(this.#byKey, op.key, position);
    for (const slot of slots) {
      raise(this.#bySlot, slot, position);
      if (isWhole) raise(this.#byWholeSlot, slot, position);
    }
  }

  haveOvertaken(call: OpCall): boolean {
    if (this.#bySlot.size === 0) return false;
    const { op, position, slots } = call;
    const newest = usesOtherKeys(call) ? this.#bySlot : this.#byWholeSlot;
    if (slots.some((slot) => (newest.get(slot) ?? 0) > position)) return true;
    return (this.#byKey.get(op.key) ?? 0) > position;
  }
}

/** The key of a transaction or a Redis command only routes it. */
function usesOtherKeys({ isEvaluated, op }: OpCall): boolean {
  return isEvaluated || op.kind === 'transaction';
}

function raise<Key>(positions: Map<Key, number>, key: Key, position: number): void {
  positions.set(key, Math.max(positions.get(key) ?? 0, position));
}
