/**
 * The server's side of a streaming call, directly on its HTTP/2 stream. For each message, grpc-js
 * would add two copies, several promises and two object streams.
 */
import { CompressedMessage, FrameReader, framed } from '@cashe/client/core';
import { type StatusObject, status } from '@grpc/grpc-js';
import { errorText } from '../system/errors.js';
import { falseCompressedFlag } from './grpc-js/compressed-flag.js';
import { beginResponse, endWithTrailers } from './grpc-response.js';
import type { RpcStream } from './rpc-stream.js';

export class DirectCall {
  readonly stream: RpcStream;
  onMessage: ((message: Uint8Array) => void) | undefined;
  /** Called once, whichever side ends the call. No message follows. */
  onEnded: (() => void) | undefined;
  #reader: FrameReader | undefined;

  constructor(stream: RpcStream, messageBytesMax: number) {
    this.stream = stream;
    this.#reader = new FrameReader(messageBytesMax);
    const end = (): void => this.end({ code: status.OK, details: 'OK' });
    stream.on('error', () => undefined); // 'close' follows.
    stream.on('data', (chunk: Buffer) => this.#receive(chunk));
    stream.on('end', end);
    stream.on('close', end);
  }

  /** Drops the message if the call has ended. */
  write(message: Uint8Array, written?: () => void): void {
    if (beginResponse(this.stream)) this.stream.write(framed(message), written);
  }

  /** Sends the status after the messages so far, and discards any further input. */
  end({ code, details }: Pick<StatusObject, 'code' | 'details'>): void {
    if (this.#reader === undefined) return;
    this.#reader = undefined;
    this.onEnded?.();
    // `encodeURI` throws on half a surrogate pair, which a truncated name may end with.
    const text = encodeURI(Buffer.from(details).toString());
    endWithTrailers(this.stream, { 'grpc-status': code, 'grpc-message': text });
  }

  #receive(chunk: Buffer): void {
    for (const message of this.#messagesOf(chunk)) {
      if (this.#reader !== undefined) this.onMessage?.(message);
    }
  }

  #messagesOf(chunk: Buffer): Uint8Array[] {
    try {
      return this.#reader?.read(chunk) ?? [];
    } catch (error) {
      if (error instanceof CompressedMessage) this.end(falseCompressedFlag());
      else this.end({ code: status.RESOURCE_EXHAUSTED, details: errorText(error) });
      return [];
    }
  }
}
