/**
 * A connection's unsent replies: one socket write per batch, within the output limits.
 *
 * Only this file releases the buffer of a large reply for reuse, once the kernel, TLS or an I/O
 * thread has copied its bytes. A reply must be a view of exactly its own bytes, because the rest of
 * the buffer may hold another client's reply.
 */

import { Socket } from 'node:net';
import type { Bytes, EncodedReply } from '@cashe/codec';
import type { ClientSocket, WriteDone } from '@cashe/frontend';
import { FREE_BYTES, type OutputOwner, type OutputQuota, type TrafficMeter } from '@cashe/frontend';
import type { PortState } from './port-state.js';
import type { SharedBulk } from './shared-bulk.js';

export class SocketOutput {
  /** The client must read before the connection produces more replies. */
  isFull = false;
  readonly #socket: ClientSocket;
  readonly #port: PortState;
  readonly #account: OutputQuota;
  readonly #meter: TrafficMeter;
  readonly #owner: OutputOwner;
  /** The unflushed output is these pieces, which end with a large reply, and then the text. */
  readonly #pieces: EncodedReply[] = [];
  #text: Bytes = '';
  #unflushedBytes = 0;
  /** The socket's unsent shared buffers that count against other connections. */
  #exemptBytes = 0;

  constructor(socket: ClientSocket, port: PortState, meter: TrafficMeter, owner: OutputOwner) {
    this.#socket = socket;
    this.#port = port;
    this.#owner = owner;
    this.#meter = meter;
    // The account keeps the client's identity from before any AUTH.
    this.#account = port.dispatcher.output.open(meter.client.caller.origin, owner);
  }

  get bytes(): number {
    return this.#unflushedBytes + this.#socket.writableLength;
  }

  get room(): number {
    return Math.max(0, this.#account.room - this.#unflushedBytes);
  }

  /** A dropped reply waits for memory, so repeating its read would not help yet. */
  get isWaiting(): boolean {
    return this.#account.isWaiting;
  }

  /** There are new replies, but too few to count against the limits, so `flush` may come later. */
  get isDeferrable(): boolean {
    return this.#unflushedBytes > 0 && this.bytes <= FREE_BYTES;
  }

  admit(bytes: number): boolean {
    if (this.bytes + bytes <= FREE_BYTES) return true;
    if (bytes <= this.room) return true;
    this.flush();
    if (this.#account.admit(bytes)) return true;
    if (this.#account.unsentBytes > FREE_BYTES) this.#pause();
    return false;
  }

  /** Bytes must come from the port's `replyBuffers`, to which they return once they are sent. */
  add(reply: EncodedReply): void {
    this.#unflushedBytes += reply.length;
    if (typeof reply === 'string') {
      this.#text += reply;
      return;
    }
    if (this.#text !== '') this.#pieces.push(this.#text);
    this.#pieces.push(reply);
    this.#text = '';
  }

  addShared(bulk: SharedBulk): void {
    this.flush();
    if (!this.#socket.writable) return;
    let exemptBytes = bulk.bytes.length;
    this.#exemptBytes += exemptBytes;
    this.#port.statistics.outputBytes += exemptBytes;
    this.#meter.sentBytes += exemptBytes;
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
    const bytes = this.#unflushedBytes;
    if (bytes === 0) return;
    const pieces = this.#pieces.length === 0 ? undefined : this.#pieces.splice(0);
    this.#unflushedBytes = 0;
    this.#text = '';
    if (!socket.writable) return;
    this.#port.statistics.outputBytes += bytes;
    this.#meter.sentBytes += bytes;
    this.#port.statistics.writes += 1;
    const account = this.#account;
    // Small writes finish unobserved, so the account may be out of date.
    account.update(this.#chargedBytes);
    account.update(this.#chargedBytes + bytes);
    if (pieces !== undefined) this.#writePieces(text === '' ? pieces : [...pieces, text]);
    else this.#writeText(text, account.unsentBytes > FREE_BYTES ? this.#onWritten : undefined);
    if (socket.writableLength === 0) account.update(0);
    if (account.unsentBytes <= FREE_BYTES) return;
    if (account.room === 0 || account.unsentBytes > this.#port.limits.outputPauseBytes)
      this.#pause();
  }

  #writeText(text: Bytes, done: WriteDone | undefined): void {
    const socket = this.#socket;
    // A queued string would keep the larger one that it was sliced from in memory. An I/O
    // thread gets a copy anyway.
    const isQueued = socket.writableLength > 0 && socket instanceof Socket;
    socket.write(isQueued ? Buffer.from(text, 'latin1') : text, 'latin1', done);
  }

  #writePieces(pieces: EncodedReply[]): void {
    const socket = this.#socket;
    const last = pieces.length - 1;
    const onSent: WriteDone = (error) => {
      // After a failure, an earlier piece may still be in the hands of the system.
      if (!error && socket.writable) this.#release(pieces);
      this.#onWritten();
    };
    if (last > 0) socket.cork?.();
    for (let at = 0; at <= last; at++) {
      const piece = pieces[at]!;
      const done = at === last ? onSent : undefined;
      if (typeof piece === 'string') this.#writeText(piece, done);
      else if (socket.writeCopy) socket.writeCopy(piece, done);
      else socket.write(piece, 'latin1', done);
    }
    if (last > 0) socket.uncork?.();
    // The next reply can then reuse memory that is still in the CPU's cache.
    if (socket.writeCopy || socket.writableLength === 0) this.#release(pieces);
  }

  /** Empties the list, so that no buffer is released twice. */
  #release(pieces: EncodedReply[]): void {
    for (let piece = pieces.pop(); piece !== undefined; piece = pieces.pop()) {
      if (typeof piece !== 'string') this.#port.replyBuffers.release(piece);
    }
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
