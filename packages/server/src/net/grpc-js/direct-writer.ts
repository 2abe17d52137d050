/**
 * Writes the messages of a grpc-js client call directly to its HTTP/2 stream, because grpc-js takes
 * a message only in one buffer, and then copies it. If grpc-js stores the stream elsewhere, the
 * messages keep going through it.
 */
import { Duplex } from 'node:stream';
import { framedPieces, writePieces } from '@cashe/client/core';
import type { Pieces } from '@cashe/codec';
import type { ClientDuplexStream } from '@grpc/grpc-js';
import { propertyOf } from './call-stream.js';

/** The properties by which each layer of a call holds the next. */
const LINKS = ['http2Stream', 'call', 'nextCall', 'child', 'underlyingCalls', '0'];
const DEPTH_MAX = 16;

export class DirectWriter {
  readonly #call: ClientDuplexStream<Buffer, Buffer>;
  #stream: Duplex | undefined;
  /** Until the peer responds, grpc-js may confirm a message that it has only kept for a retry. */
  #hasResponse = false;
  #unconfirmed = 0;

  /** All of the call's messages must be written here. Its channel must have retries disabled. */
  constructor(call: ClientDuplexStream<Buffer, Buffer>) {
    this.#call = call;
    call.once('metadata', () => {
      this.#hasResponse = true;
    });
  }

  /** A failure is reported only by the call's status. */
  write(message: Pieces, written?: () => void): void {
    const stream = this.#stream;
    if (stream !== undefined) {
      if (stream.writable) writePieces(stream, framedPieces(message), written);
      return;
    }
    const isSentWhenConfirmed = this.#hasResponse;
    this.#unconfirmed++;
    this.#call.write(Buffer.concat(message), () => {
      // A direct write must not overtake a message that grpc-js still holds.
      if (--this.#unconfirmed === 0 && isSentWhenConfirmed) this.#stream = streamUnder(this.#call);
      written?.();
    });
  }
}

function streamUnder(call: object): Duplex | undefined {
  let layer: unknown = call;
  for (let depth = 0; depth < DEPTH_MAX; depth++) {
    const link = LINKS.find((name) => propertyOf(layer, name));
    if (link === undefined) return undefined;
    layer = propertyOf(layer, link);
    if (link === 'http2Stream') return layer instanceof Duplex ? layer : undefined;
  }
  return undefined;
}
