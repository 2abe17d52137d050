/**
 * Guards the order of one client's calls. The core keeps the order of ops, but a command can need a
 * second op: the leader left it undone, or it spans shards. A write must not send that op once a
 * later call on one of its slots has run or may still run.
 *
 * A leader that runs out of time leaves the whole rest of a batch undone. Those commands do not
 * block each other, and are sent again in their order.
 */
import { type Op, opRule, SLOT_COUNT, slotOfKey } from '@cashe/codec';
import type { OwnWrites } from '../recipes/own-writes.js';

export interface Ticket {
  readonly position: number;
  /** Undefined for all slots. */
  readonly slots: readonly number[] | undefined;
  readonly isWrite: boolean;
  opsInFlight: number;
}

export class CallOrder {
  readonly #ownWrites: OwnWrites;
  /** By slot, the position of the last call that may have run. */
  readonly #ran = new Float64Array(SLOT_COUNT);
  readonly #open = new Set<Ticket>();
  #position = 0;
  #openWrites = 0;

  constructor(ownWrites: OwnWrites) {
    this.#ownWrites = ownWrites;
  }

  /** Pair each call with `ended`. */
  started(slots: Ticket['slots'], isWrite: boolean): Ticket {
    // The other methods pay for this only while a command is in flight.
    if (isWrite && this.#openWrites++ === 0) this.#ownWrites.onAnyOp = this.#onOp;
    const ticket = { position: ++this.#position, slots, isWrite, opsInFlight: 0 };
    this.#open.add(ticket);
    return ticket;
  }

  ended(ticket: Ticket): void {
    this.#open.delete(ticket);
    if (ticket.isWrite && --this.#openWrites === 0) this.#ownWrites.onAnyOp = undefined;
  }

  /** Returns false if the op must not be sent. Otherwise call `settled` when it has a result. */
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

const allSlots: readonly number[] = Array.from({ length: SLOT_COUNT }, (_, slot) => slot);
