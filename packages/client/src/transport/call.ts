/** One gRPC call on a stream of an HTTP/2 connection. */
import type { ClientHttp2Session, ClientHttp2Stream, IncomingHttpHeaders } from 'node:http2';
import { constants } from 'node:http2';
import { deriveLimits, VALUE_BYTES_MAX_LIMIT } from '@cashe/codec';
import { realTimers } from '../core/real-timers.js';
import { FrameReader, framed } from './framing.js';

const { messageBytesMax } = deriveLimits(VALUE_BYTES_MAX_LIMIT);

/** How a call ended: by a gRPC status, or by the connection. */
export type CallEnd =
  | { readonly status: number; readonly message: string }
  | { readonly error: unknown };

interface CallHandler<T> {
  /** Throws for what no node sends; `message` is a view of what was received. */
  decode(message: Uint8Array): T;
  onMessage(message: T): void;
  onDrain(): void;
  /** The last it hears; not called after `cancel`. */
  onEnded(end: CallEnd): void;
}

/** What is asked for, of whom, by whom. */
export interface CallTarget {
  readonly path: string;
  /** host:port, as the node is known. */
  readonly authority: string;
  /** The header that says who asks. */
  readonly authorization: string | undefined;
  /** Sent as the gRPC deadline. */
  readonly timeoutMs?: number;
}

export class GrpcCall<T> {
  /** undefined if the connection rejected the call. */
  readonly #stream: ClientHttp2Stream | undefined;
  readonly #handler: CallHandler<T>;
  readonly #reader = new FrameReader(messageBytesMax);
  #headers: IncomingHttpHeaders = {};
  #isEnded = false;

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
    { path, authority, authorization, timeoutMs }: CallTarget,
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
    });
    stream.on('response', (headers) => this.#onHeaders(headers));
    stream.on('trailers', (headers) => this.#onHeaders(headers));
    stream.on('data', (chunk: Buffer) => this.#receive(chunk));
    stream.on('drain', () => this.#handler.onDrain());
    stream.on('end', () => this.#end(this.#outcome()));
    stream.on('error', (error) => this.#end({ error }));
    stream.on('close', () => this.#end(this.#outcome()));
    return stream;
  }

  /** False when more should wait for onDrain. */
  send(message: Uint8Array): boolean {
    const stream = this.#stream;
    if (stream === undefined) return false;
    // Else the second message of a turn waits until the first has left, in a packet of its own.
    if (stream.writableCorked === 0) {
      stream.cork();
      realTimers.nextTick(() => stream.uncork());
    }
    return stream.write(framed(message));
  }

  /** Nothing more is received until `resume`, but for what is on its way. */
  pause(): void {
    this.#stream?.pause();
  }

  resume(): void {
    this.#stream?.resume();
  }

  /** Nothing more will be sent. */
  finish(): void {
    this.#stream?.end();
  }

  /** Returns a response header or trailer. */
  header(name: string): unknown {
    return this.#headers[name];
  }

  cancel(): void {
    this.#isEnded = true;
    this.#stream?.close(constants.NGHTTP2_CANCEL);
  }

  #onHeaders(headers: IncomingHttpHeaders): void {
    this.#headers = { ...this.#headers, ...headers };
  }

  #receive(chunk: Buffer): void {
    if (this.#isEnded) return;
    for (const message of this.#decode(chunk)) {
      // The handler may have cancelled the call.
      if (!this.#isEnded) this.#handler.onMessage(message);
    }
  }

  #decode(chunk: Buffer): T[] {
    try {
      return this.#reader.read(chunk).map((message) => this.#handler.decode(message));
    } catch (error) {
      this.#stream?.close(constants.NGHTTP2_CANCEL);
      this.#end({ error });
      return [];
    }
  }

  #outcome(): CallEnd {
    const { 'grpc-status': status, 'grpc-message': message, ':status': httpStatus } = this.#headers;
    if (typeof status === 'string') {
      return { status: Number(status), message: decoded(String(message ?? '')) };
    }
    if (httpStatus === undefined || Number(httpStatus) === 200) {
      return { error: new Error('the connection ended') };
    }
    return { error: new Error(`it answers with HTTP status ${httpStatus}: no Cashe node`) };
  }

  #end(end: CallEnd): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#handler.onEnded(end);
  }
}

/** grpc-message is percent-encoded UTF-8; what is not is taken as it is. */
function decoded(message: string): string {
  try {
    return decodeURIComponent(message);
  } catch {
    return message;
  }
}

/** The header allows at most eight digits. */
function grpcTimeout(timeoutMs: number): string {
  const ms = Math.max(1, Math.ceil(timeoutMs));
  return ms < 1e8 ? `${ms}m` : `${Math.min(1e8 - 1, Math.ceil(ms / 1_000))}S`;
}
