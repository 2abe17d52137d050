/**
 * Forwards one direction of a TCP connection, blocking or delaying it as its `Wire` dictates. Bytes
 * wait in a bounded queue, with backpressure on the source once it is full. A close is queued like
 * data, so the receiver does not see it while the direction is blocked.
 */
import type { Socket } from 'node:net';
import type { Wire } from './wire.js';

export const pipeBytesMax: number = 1024 * 1024;

type Parcel = { readonly dueMs: number } & (
  | { readonly kind: 'bytes'; readonly bytes: Buffer }
  | { readonly kind: 'end' | 'break' }
);

export class Pipe {
  readonly #source: Socket;
  readonly #sink: Socket;
  readonly #wire: Wire;
  readonly #parcels: Parcel[] = [];
  #bytes = 0;
  #timer: NodeJS.Timeout | undefined;
  #isSinkFull = false;
  #isOver = false;

  /** The pipe lasts until it has delivered the end of the connection or `close` is called. */
  constructor(source: Socket, sink: Socket, wire: Wire) {
    this.#source = source;
    this.#sink = sink;
    this.#wire = wire;
    wire.add(this);
    source.on('data', (bytes: Buffer) => this.#take({ kind: 'bytes', bytes, dueMs: this.#due() }));
    source.once('end', () => this.#take({ kind: 'end', dueMs: this.#due() }));
    source.once('error', () => this.#take({ kind: 'break', dueMs: this.#due() }));
    source.once('close', () => this.#take({ kind: 'end', dueMs: this.#due() }));
    sink.on('drain', () => {
      this.#isSinkFull = false;
      this.#move();
    });
    this.#move();
  }

  onWireChange(): void {
    this.#move();
  }

  close(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    clearTimeout(this.#timer);
    this.#wire.remove(this);
    this.#parcels.length = 0;
  }

  #due(): number {
    return performance.now() + this.#wire.delayMs;
  }

  #take(parcel: Parcel): void {
    if (this.#isOver) return;
    this.#parcels.push(parcel);
    if (parcel.kind === 'bytes') this.#bytes += parcel.bytes.length;
    this.#move();
  }

  #move(): void {
    clearTimeout(this.#timer);
    while (!this.#isOver && !this.#wire.isHeld && !this.#isSinkFull) {
      const parcel = this.#parcels[0];
      if (parcel === undefined) break;
      // Once the delay is removed, data that is still queued is delivered immediately.
      const waitMs = this.#wire.delayMs === 0 ? 0 : parcel.dueMs - performance.now();
      if (waitMs > 0) {
        this.#timer = setTimeout(() => this.#move(), Math.ceil(waitMs));
        break;
      }
      this.#parcels.shift();
      this.#deliver(parcel);
    }
    this.#readOrWait();
  }

  #deliver(parcel: Parcel): void {
    switch (parcel.kind) {
      case 'bytes':
        this.#bytes -= parcel.bytes.length;
        if (!this.#sink.destroyed) this.#isSinkFull = !this.#sink.write(parcel.bytes);
        return;
      case 'end':
        this.close();
        this.#sink.end();
        return;
      case 'break':
        this.close();
        // Not resetAndDestroy, which first waits for all written data to be flushed.
        this.#sink.destroy();
    }
  }

  #readOrWait(): void {
    const mayRead = !this.#wire.isHeld && this.#bytes < pipeBytesMax;
    if (mayRead) this.#source.resume();
    else this.#source.pause();
  }
}
