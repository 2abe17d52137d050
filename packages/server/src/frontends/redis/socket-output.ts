/** A connection's unsent replies: one socket write per batch, within the output limits. */
import type { Socket } from 'node:net';
import type { Bytes, Origin } from '@cashe/codec';
import type { PortState } from './port-state.js';

export class SocketOutput {
  /** The client must read before the connection produces more replies. */
  isFull = false;
  readonly #socket: Socket;
  readonly #port: PortState;
  /**
   * The client's identity before any AUTH. It never changes, so output quota is always returned to
   * the client that it was taken from.
   */
  readonly #origin: Origin;
  #text: Bytes = '';
  #chargedBytes = 0;

  constructor(socket: Socket, port: PortState, origin: Origin) {
    this.#socket = socket;
    this.#port = port;
    this.#origin = origin;
  }

  get bytes(): number {
    return this.#text.length + this.#socket.writableLength;
  }

  add(text: Bytes): void {
    this.#text += text;
  }

  flush(): void {
    const socket = this.#socket;
    if (this.#text === '') return;
    if (socket.writable) socket.write(this.#text, 'latin1');
    this.#text = '';
    const { limits, portLimits, dispatcher } = this.#port;
    const unsent = socket.writableLength;
    // Count output against the quota only if the socket will emit 'drain', which releases it.
    if (unsent <= limits.freeBytes || !socket.writableNeedDrain || socket.destroyed) return;
    const growth = unsent - this.#chargedBytes;
    if (growth <= 0) return;
    this.#chargedBytes = unsent;
    const isWithinQuota = dispatcher.untaken.take(this.#origin, growth);
    if (!isWithinQuota) dispatcher.untaken.add(this.#origin, growth);
    if (this.isFull || (isWithinQuota && unsent <= limits.outputPauseBytes)) return;
    this.isFull = true;
    socket.setTimeout(portLimits.outputStallMs);
  }

  /** Call this when the socket has drained or closed. */
  release(): void {
    if (this.#chargedBytes > 0)
      this.#port.dispatcher.untaken.give(this.#origin, this.#chargedBytes);
    if (this.isFull) this.#socket.setTimeout(0);
    this.#chargedBytes = 0;
    this.isFull = false;
  }
}
