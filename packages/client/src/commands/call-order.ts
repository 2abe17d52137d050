/**
 * Keeps one client's Redis commands in call order. Ops are sent in submission order, but a command
 * may need to submit another op later: the leader skipped the command and it must be resent, or it
 * spans shards. A write must not send that late op once a later call on one of its hash slots has
 * run or may still run.
 *
 * A leader that runs out of time skips all remaining commands of a batch. Those commands do not
 * block each other, and are resent in their original order.
 */
import { type Op, opRule, SLOT_COUNT, slotOfKey } from '@cashe/codec';
import type { OwnWrites } from '../recipes/own-writes.js';

export interface Ticket {
  readonly position: number;
  /** The hash slots that the call touches, or undefined if it touches all of them. */
  readonly slots: readonly number[] | undefined;
  readonly isWrite: boolean;
  opsInFlight: number;
}

export class CallOrder {
  readonly #ownWrites: OwnWrites;
  /** For each hash slot, the call-order position of the latest call that may have run on it. */
  readonly #ran = new Float64Array(SLOT_COUNT);
  readonly #open = new Set<Ticket>();
  #position = 0;
  #openWrites = 0;

  constructor(ownWrites: OwnWrites) {
    this.#ownWrites = ownWrites;
  }

  /** Registers a new command. Pass the returned ticket to `ended` when the command finishes. */
  started(slots: Ticket['slots'], isWrite: boolean): Ticket {
    // Track the ops of the key-value methods (`get`, `set`, ...) only while a write command is in
    // flight, so that they have no overhead otherwise.
    if (isWrite && this.#openWrites++ === 0) this.#ownWrites.onAnyOp = this.#onOp;
    const ticket = { position: ++this.#position, slots, isWrite, opsInFlight: 0 };
    this.#open.add(ticket);
    return ticket;
  }

  ended(ticket: Ticket): void {
    this.#open.delete(ticket);
    if (ticket.isWrite && --this.#openWrites === 0) this.#ownWrites.onAnyOp = undefined;
  }

  /**
   * Returns false if sending the ticket's next op could reorder a write after a later call. After
   * true, call `settled` when the op has a result.
   */
  maySend(ticket: Ticket): boolean {
    if (ticket.isWrite && ticket.position < this.#position && this.#isOvertaken(ticket))
      return false;
    ticket.opsInFlight += 1;
    return true;
  }

  settled(ticket: Ticket, mayHaveRun: boolean): void {
    ticket.opsInFlight -= 1;
    if (mayHaveRun) this.#record(ticket.slots, ticket.position);
  }

  #isOvertaken({ position, slots }: Ticket): boolean {
    if ((slots ?? allSlots).some((slot) => this.#ran[slot]! > position)) return true;
    const own = new Set(slots ?? allSlots);
    for (const other of this.#open) {
      if (other.position <= position || other.opsInFlight === 0) continue;
      if ((other.slots ?? allSlots).some((slot) => own.has(slot))) return true;
    }
    return false;
  }

  readonly #onOp = ({ kind, key }: Op): void => {
    const { isForAll, isRange } = opRule(kind);
    this.#record(isForAll || isRange ? undefined : [slotOfKey(key)], ++this.#position);
  };

  #record(slots: Ticket['slots'], position: number): void {
    for (const slot of slots ?? allSlots) this.#ran[slot] = Math.max(this.#ran[slot]!, position);
  }
}

export const allSlots: readonly number[] = Array.from({ length: SLOT_COUNT }, (_, slot) => slot);
