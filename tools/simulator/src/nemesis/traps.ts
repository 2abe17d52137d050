/**
 * Traps trigger a fault on a specific protocol message, such as a granted vote, an acknowledgement
 * or a snapshot chunk.
 */
import type { PeerMessage } from '@cashe/host';
import type { SimulatedNode } from '../node/simulated-node.js';

/**
 * Limit on the traps (faults that wait for a specific message) that are set at once. Traps whose
 * message never occurs pile up, so the oldest is dropped at the limit.
 */
const TRAPS_MAX = 16;

export interface TrapEvent {
  /** `sent`: the message is about to leave `from`. `delivered`: it is in the inbox of `to`. */
  readonly kind: 'sent' | 'delivered';
  readonly group: number;
  readonly from: SimulatedNode;
  readonly to: SimulatedNode;
  readonly message: PeerMessage;
}

/** The coordinator's fetch is about to leave, or the frozen shard's response to it. */
export interface FetchEvent {
  readonly step: 'freeze' | 'fetch';
  readonly coordinator: SimulatedNode;
  readonly shardLeader: SimulatedNode;
}

interface Trap<Event> {
  matches(event: Event): boolean;
  /**
   * Injects the fault. It is called from within the node's own code, so it must not crash that node
   * synchronously.
   */
  spring(event: Event): void;
}

export class Traps<Event = TrapEvent> {
  #armed: Trap<Event>[] = [];

  arm(trap: Trap<Event>): void {
    this.#armed.push(trap);
    if (this.#armed.length > TRAPS_MAX) this.#armed.shift();
  }

  disarmAll(): void {
    this.#armed = [];
  }

  notice(event: Event): void {
    if (this.#armed.length === 0) return;
    const sprung = this.#armed.find((trap) => trap.matches(event));
    if (sprung === undefined) return;
    this.#armed = this.#armed.filter((trap) => trap !== sprung);
    sprung.spring(event);
  }
}
