/**
 * Guards the order of one client's calls. The core keeps the order of ops, but a command can need a
 * second op: the leader left it undone, or it spans shards. If it writes, and the client has used
 * one of its slots since, that op would overtake a later call, so the command fails instead.
 */
import { type Op, opRule, SLOT_COUNT, slotOfKey } from '@cashe/codec';
import type { OwnWrites } from '../recipes/own-writes.js';

export class CallOrder {
  readonly #ownWrites: OwnWrites;
  /** By slot, the position of the last call that used it. */
  readonly #used = new Float64Array(SLOT_COUNT);
  #position = 0;
  #openWrites = 0;

  constructor(ownWrites: OwnWrites) {
    this.#ownWrites = ownWrites;
  }

  /** Returns the call's position. Undefined `slots` stand for all. Pair each call with `ended`. */
  started(slots: readonly number[] | undefined, isWrite: boolean): number {
    // The other methods pay for this only while a command is in flight.
    if (isWrite && this.#openWrites++ === 0) this.#ownWrites.onAnyOp = this.#onOp;
    return this.#use(slots);
  }

  ended(isWrite: boolean): void {
    if (isWrite && --this.#openWrites === 0) this.#ownWrites.onAnyOp = undefined;
  }

  isOvertaken(position: number, slots: readonly number[] | undefined): boolean {
    return slots?.some((slot) => this.#used[slot]! > position) ?? this.#position > position;
  }

  readonly #onOp = ({ kind, key }: Op): void => {
    const { isForAll, isRange } = opRule(kind);
    this.#use(isForAll || isRange ? undefined : [slotOfKey(key)]);
  };

  #use(slots: readonly number[] | undefined): number {
    this.#position += 1;
    if (slots === undefined) this.#used.fill(this.#position);
    else for (const slot of slots) this.#used[slot] = this.#position;
    return this.#position;
  }
}
