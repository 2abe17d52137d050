/** One gRPC call on a stream of an HTTP/2 connection. */

import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  constants,
  type IncomingHttpHeaders,
} from 'node:http2';
import { MESSAGE_BYTES_LIMIT, type Pieces } from '@cashe/codec';
import { FrameReader, framedPieces, resetStream, writePieces } from '@cashe/engine';
import { realTimers } from '@cashe/engine/api';
import { HttpError } from './http-error.js';

/** How a call ended: with a gRPC status, or with a transport error. */
export type CallEnd =
  | { readonly status: number; readonly message: string }
  | { readonly error: unknown };

interface CallHandler<T> {
  /** Throws for a malformed message. `message` is a view of the receive buffer. */
  decode(message: Uint8Array): T;
  onMessage(message: T): void;
  onDrain(): void;
  /** Called for a chunk that completes no message. */
  onReceiving?(): void;
  onResponse?(headers: IncomingHttpHeaders): void;
  /** The last callback of a call. It is not called after `cancel`. */
  onEnded(end: CallEnd): void;
}

export interface CallTarget {
  readonly path: string;
  /** The node's address, as host:port. */
  readonly authority: string;
  /** The value of the `authorization` header. */
  readonly authorization: string | undefined;
  /** Sent as the gRPC deadline. */
  readonly timeoutMs?: number | undefined;
  /** Further headers. An `authorization` header here overrides the property above. */
  readonly metadata?: Readonly<Record<string, string>> | undefined;
}

export class GrpcCall<T> {
  /** Undefined if the HTTP/2 stream could not be opened. */
  readonly #stream: ClientHttp2Stream | undefined;
  readonly #handler: CallHandler<T>;
  readonly #reader = new FrameReader(MESSAGE_BYTES_LIMIT);
  #headers: IncomingHttpHeaders = {};
  #isEnded = false;
  #hasReadAll = false;

  /** Never throws: a call that cannot start reports that through `onEnded`, asynchronously. */
  constructor(session: ClientHttp2Session, target: CallTarget, handler: CallHandler<T>) {
    this.#handler = handler;
    try {
      this.#stream = this.#open(session, target);
    } catch (error) {
      // Node.js 20 and 22 throw if the session has received GOAWAY or is destroyed.
      realTimers.defer(() => this.#end({ error }));
    }
  }

  #open(
    session: ClientHttp2Session,
    { path, authority, authorization, timeoutMs, metadata }: CallTarget,
  ): ClientHttp2Stream {
    const stream = session.request({
      ':method': 'POST',
      ':path': path,
      ':authority': authority,
      te: 'trailers',
      'content-type': 'application/grpc',
      'user-agent': 'cashe-client',
      ...(authorization !== undefined && { authorization }),
      ...(timeoutMs !== undefined && { 'grpc-timeout': grpcTimeout(timeoutMs) }),
      ...metadata,
    });
    stream.on('response', (headers) => this.#onResponse(headers));
    stream.on('trailers', (headers) => this.#onHeaders(headers));
    stream.on('data', (chunk: Buffer) => this.#receive(chunk));
    stream.on('drain', () => {
      if (!this.#isEnded) this.#handler.onDrain();
    });
    stream.on('end', () => {
      this.#hasReadAll = true;
      this.#end(this.#outcome());
    });
    stream.on('error', (error) => this.#end({ error }));
    stream.on('close', () => this.#end(this.#outcome()));
    return stream;
  }

  /** Returns false if the send buffer is full; the caller should then wait for onDrain. */
  send(...message: Pieces): boolean {
    const stream = this.#stream;
    if (stream === undefined || this.#isEnded) return false;
    // Cork until the next tick. Otherwise a second message would wait for the first to be flushed,
    // and go out in its own packet.
    if (stream.writableCorked === 0) {
      stream.cork();
      realTimers.nextTick(() => stream.uncork());
    }
    return writePieces(stream, framedPieces(message));
  }

  /** Stops receiving until `resume`. Messages that were already read may still be delivered. */
  pause(): void {
    this.#stream?.pause();
  }

  resume(): void {
    this.#stream?.resume();
  }

  /** Half-closes the stream: no more messages will be sent. */
  finish(): void {
    this.#stream?.end();
  }

  /** Whether all responses were delivered, and the node reported that no other request has run. */
  get endedCleanly(): boolean {
    return this.#hasReadAll && this.#headers['cashe-outcome'] === 'not_committed';
  }

  /** Whether HTTP/2 guarantees that the peer has not processed the call. */
  get wasRefused(): boolean {
    return this.#stream === undefined || this.#stream.rstCode === constants.NGHTTP2_REFUSED_STREAM;
  }

  /** The response's headers and trailers. */
  get headers(): IncomingHttpHeaders {
    return this.#headers;
  }

  cancel(): void {
    this.#isEnded = true;
    this.#reset();
  }

  /**
   * Resets the stream after Node's HTTP/2 parser has returned. A reset can flush an earlier reset,
   * which frees that stream while the parser still uses it. Node defers resets by itself only if it
   * has no write scheduled.
   */
  #reset(): void {
    const stream = this.#stream;
    if (stream !== undefined) realTimers.defer(() => resetStream(stream, constants.NGHTTP2_CANCEL));
  }

  #onResponse(headers: IncomingHttpHeaders): void {
    this.#onHeaders(headers);
    // The body of an error page holds no gRPC messages, and need not ever end.
    if (this.#isPlainHttp) this.#abort(this.#outcome());
    else if (!this.#isEnded) this.#handler.onResponse?.(headers);
  }

  get #isPlainHttp(): boolean {
    const { ':status': status = 200, 'content-type': type = '' } = this.#headers;
    return Number(status) !== 200 || /^(text\/|application\/json)/i.test(type);
  }

  #abort(end: CallEnd): void {
    this.#reset();
    this.#end(end);
  }

  #onHeaders(headers: IncomingHttpHeaders): void {
    this.#headers = { ...this.#headers, ...headers };
  }

  #receive(chunk: Buffer): void {
    if (this.#isEnded) return;
    const messages = this.#decode(chunk);
    if (messages.length === 0 && !this.#isEnded) this.#handler.onReceiving?.();
    for (const message of messages) {
      // The handler may have cancelled the call.
      if (!this.#isEnded) this.#handler.onMessage(message);
    }
  }

  #decode(chunk: Buffer): T[] {
    try {
      return this.#reader.read(chunk).map((message) => this.#handler.decode(message));
    } catch (error) {
      this.#abort({ error });
      return [];
    }
  }

  #outcome(): CallEnd {
    const { 'grpc-status': status, 'grpc-message': message, ':status': httpStatus } = this.#headers;
    if (typeof status === 'string') {
      return { status: Number(status), message: decoded(String(message ?? '')) };
    }
    if (this.#isPlainHttp) return { error: new HttpError(Number(httpStatus)) };
    return { error: new Error('the connection ended') };
  }

  #end(end: CallEnd): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#handler.onEnded(end);
  }
}

/** Decodes grpc-message, which is percent-encoded UTF-8. Invalid input is returned unchanged. */
function decoded(message: string): string {
  try {
    return decodeURIComponent(message);
  } catch {
    return message;
  }
}

/** The grpc-timeout header allows at most eight digits. */
function grpcTimeout(timeoutMs: number): string {
  const ms = Math.max(1, Math.ceil(timeoutMs));
  return ms < 1e8 ? `${ms}m` : `${Math.min(1e8 - 1, Math.ceil(ms / 1_000))}S`;
}
