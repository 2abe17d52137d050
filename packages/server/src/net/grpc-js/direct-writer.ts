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
  /**
   * The messages that wait for the peer's response to the hello. Only that shows that they cannot
   * overtake it, because grpc-js confirms messages that it still holds.
   */
  #held: Parameters<DirectWriter['write']>[] | undefined = [];

  /** Sends the call's first message. The call's channel must have retries disabled. */
  constructor(call: ClientDuplexStream<Buffer, Buffer>, hello: Uint8Array) {
    this.#call = call;
    call.write(Buffer.from(hello));
    call.once('data', () => {
      const held = this.#held!;
      this.#held = undefined;
      this.#stream = streamUnder(call);
      for (const [message, written] of held) this.write(message, written);
    });
  }

  /** A failure is reported only by the call's status. */
  write(message: Pieces, written?: () => void): void {
    const stream = this.#stream;
    if (this.#held !== undefined) this.#held.push([message, written]);
    else if (stream === undefined) this.#call.write(Buffer.concat(message), written);
    else if (stream.writable) writePieces(stream, framedPieces(message), written);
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
