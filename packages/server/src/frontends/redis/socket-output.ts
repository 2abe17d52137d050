/** A connection's unsent replies: one socket write per batch, within the output limits. */
import { Socket } from 'node:net';
import type { Bytes, Origin } from '@cashe/codec';
import { FREE_BYTES, type OutputAccount, type OutputOwner } from '../shared/output-budget.js';
import type { PortState } from './port-state.js';
import type { SharedBulk } from './shared-bulk.js';
import type { ClientSocket } from './sockets/client-socket.js';

export class SocketOutput {
  /** The client must read before the connection produces more replies. */
  isFull = false;
  readonly #socket: ClientSocket;
  readonly #port: PortState;
  readonly #account: OutputAccount;
  readonly #owner: OutputOwner;
  #text: Bytes = '';
  /** The socket's unsent shared buffers that count against other connections. */
  #exemptBytes = 0;

  /** `origin` is the client's identity before any AUTH, which never changes. */
  constructor(socket: ClientSocket, port: PortState, origin: Origin, owner: OutputOwner) {
    this.#socket = socket;
    this.#port = port;
    this.#owner = owner;
    this.#account = port.dispatcher.output.open(origin, owner);
  }

  get bytes(): number {
    return this.#text.length + this.#socket.writableLength;
  }

  get room(): number {
    return Math.max(0, this.#account.room - this.#text.length);
  }

  /** A dropped reply waits for memory, so repeating its read would not help yet. */
  get isWaiting(): boolean {
    return this.#account.isWaiting;
  }

  /** There are new replies, but too few to count against the limits, so `flush` may come later. */
  get isDeferrable(): boolean {
    return this.#text !== '' && this.bytes <= FREE_BYTES;
  }

  admit(bytes: number): boolean {
    if (this.bytes + bytes <= FREE_BYTES) return true;
    if (bytes <= this.room) return true;
    this.flush();
    if (this.#account.admit(bytes)) return true;
    if (this.#account.unsentBytes > FREE_BYTES) this.#pause();
    return false;
  }

  add(text: Bytes): void {
    this.#text += text;
  }

  addShared(bulk: SharedBulk): void {
    this.flush();
    if (!this.#socket.writable) return;
    let exemptBytes = bulk.bytes.length;
    this.#exemptBytes += exemptBytes;
    this.#port.statistics.outputBytes += exemptBytes;
    const endExemption = (): void => {
      this.#exemptBytes -= exemptBytes;
      exemptBytes = 0;
      this.#account.update(this.#chargedBytes);
    };
    // The callback also runs if the socket is destroyed.
    this.#socket.write(bulk.bytes, 'latin1', () => {
      endExemption();
      bulk.release(endExemption);
      this.#onWritten();
    });
    bulk.hold(endExemption);
  }

  get #chargedBytes(): number {
    return Math.max(0, this.#socket.writableLength - this.#exemptBytes);
  }

  flush(): void {
    const socket = this.#socket;
    const text = this.#text;
    if (text === '') return;
    this.#text = '';
    if (!socket.writable) return;
    this.#port.statistics.outputBytes += text.length;
    this.#port.statistics.writes += 1;
    const account = this.#account;
    // Small writes finish unobserved, so the account may be out of date.
    account.update(this.#chargedBytes);
    account.update(this.#chargedBytes + text.length);
    // A queued string would keep the larger one that it was sliced from in memory. An I/O
    // thread gets a copy anyway.
    const isQueued = socket.writableLength > 0 && socket instanceof Socket;
    const isLarge = account.unsentBytes > FREE_BYTES;
    socket.write(
      isQueued ? Buffer.from(text, 'latin1') : text,
      'latin1',
      isLarge ? this.#onWritten : undefined,
    );
    if (socket.writableLength === 0) account.update(0);
    if (account.unsentBytes <= FREE_BYTES) return;
    if (account.room === 0 || account.unsentBytes > this.#port.limits.outputPauseBytes)
      this.#pause();
  }

  close(): void {
    this.#account.close();
  }

  #pause(): void {
    if (!this.isFull) this.#socket.setTimeout(this.#port.portLimits.outputStallMs);
    this.isFull = true;
  }

  readonly #onWritten = (): void => {
    const socket = this.#socket;
    this.#account.update(this.#chargedBytes);
    if (!this.isFull || this.#chargedBytes > FREE_BYTES) return;
    this.isFull = false;
    socket.setTimeout(0);
    this.#owner.onRoom();
  };
}
