/**
 * Fast path that serves single-key unary calls directly on their HTTP/2 streams. The objects,
 * listeners and ticks that grpc-js allocates per call cost more than a small op itself. Handlers,
 * decoders and errors are the same on both paths, and unusual requests still go to grpc-js.
 */
import type { IncomingHttpHeaders } from 'node:http2';
import { framed } from '@cashe/client/core';
import type { Logger } from '@cashe/host';
import { Metadata, type Server, type StatusObject, status } from '@grpc/grpc-js';
import type { OriginOfConnection } from '../../net/connection-origins.js';
import { endWithEarlyTrailers } from '../../net/early-trailers.js';
import { falseCompressedFlag } from '../../net/grpc-js/compressed-flag.js';
import { countStream } from '../../net/grpc-js/http2-servers.js';
import { timeoutOf } from '../../net/grpc-timeout.js';
import type { RpcStream } from '../../net/rpc-stream.js';
import type { Authenticator } from '../shared/authenticate.js';
import { rejectedCall } from '../shared/failure.js';
import { beginResponse, fail, responseStreamOf, succeed } from './grpc-stream.js';
import { toStatus } from './status.js';
import type { CallHead, ServeBytes } from './unary-methods.js';

interface UnaryStreamsOptions {
  readonly server: Server;
  /** Keyed by gRPC path. */
  readonly methods: ReadonlyMap<string, ServeBytes>;
  readonly authenticator: Authenticator;
  readonly originOf: OriginOfConnection;
  /** Called for each request, because the limit follows the cluster's settings. */
  readonly messageBytesMax: () => number;
  /** Says in an error where that limit comes from. */
  readonly limitSource: () => string;
  readonly log: Logger;
}

/** The longest delay that a timer takes. */
const TIMER_MS_MAX = 2 ** 31 - 1;

export class UnaryStreams {
  readonly #options: UnaryStreamsOptions;

  constructor(options: UnaryStreamsOptions) {
    this.#options = options;
  }

  /** Returns false, leaving the stream untouched, if grpc-js should serve it. */
  serve(stream: RpcStream, headers: IncomingHttpHeaders): boolean {
    const { server, methods, log } = this.#options;
    const method = methods.get(String(headers[':path']));
    const timeoutMs = timeoutOf(headers);
    if (method === undefined || timeoutMs === undefined) return false;
    if (!countStream(server, stream)) return false;
    const deadlineMs = performance.now() + timeoutMs;
    const messageBytesMax = this.#options.messageBytesMax();
    const request = new RequestBytes(messageBytesMax);
    let timer: NodeJS.Timeout | undefined;
    // From the end of the request on, the handler enforces the deadline.
    if (timeoutMs <= TIMER_MS_MAX) {
      timer = setTimeout(() => {
        request.reject();
        fail(stream, notReceivedInTime);
      }, timeoutMs);
      stream.once('close', () => clearTimeout(timer));
    }
    stream.on('data', (chunk: Buffer) => {
      if (!request.take(chunk))
        fail(stream, tooLarge(messageBytesMax, this.#options.limitSource()));
    });
    stream.once('end', () => {
      clearTimeout(timer);
      const { isCompressed } = request;
      const message = request.message();
      if (message === undefined) {
        fail(stream, isCompressed ? falseCompressedFlag() : notOneMessage);
        return;
      }
      this.#respond(stream, headers, deadlineMs, (head) => method(message, head)).catch(
        (error: unknown) => log.error('an answer could not be sent', { error }),
      );
    });
    return true;
  }

  async #respond(
    stream: RpcStream,
    { authorization, traceparent, 'idempotency-key': idempotencyKey }: IncomingHttpHeaders,
    deadlineMs: number,
    serve: (head: CallHead) => ReturnType<ServeBytes>,
  ): Promise<void> {
    const { session } = stream;
    if (session === undefined) return;
    const { authenticator, originOf } = this.#options;
    let hasResponded = false;
    const call = {
      caller: authenticator.authenticate(originOf(session), authorization),
      leftMs: deadlineMs === Number.POSITIVE_INFINITY ? undefined : deadlineMs - performance.now(),
      traceparent,
      idempotencyKey,
      responseStream: () => responseStreamOf(stream),
      onCancelled: (listener: () => void): void => {
        if (stream.destroyed) listener();
        else stream.once('close', () => (hasResponded ? undefined : listener()));
      },
    };
    const response = await serve(call);
    hasResponded = true;
    if (response instanceof Uint8Array) send(stream, response);
    else fail(stream, response);
  }
}

const prefixBytes = 5;
/** A larger response is written after its prefix, because a framed copy would double its memory. */
const COPIED_BYTES_MAX = 16 * 1024;

function send(stream: RpcStream, message: Uint8Array): void {
  if (!beginResponse(stream)) return;
  if (message.length <= COPIED_BYTES_MAX) {
    stream.write(framed(message));
    if (!endWithEarlyTrailers(stream)) succeed(stream);
  } else {
    const prefix = Buffer.alloc(prefixBytes);
    prefix.writeUInt32BE(message.length, 1);
    // Ending the stream uncorks it, so that both parts leave together.
    stream.cork?.();
    stream.write(prefix);
    succeed(stream, message);
  }
}

/** Accumulates a gRPC request: a 1-byte compression flag, a 4-byte length, then the message. */
class RequestBytes {
  readonly #messageBytesMax: number;
  readonly #chunks: Buffer[] = [];
  #bytes = 0;
  #isRejected = false;

  constructor(messageBytesMax: number) {
    this.#messageBytesMax = messageBytesMax;
  }

  /**
   * Buffers a chunk. Returns false for the first chunk at which the received or declared size
   * exceeds the limit. Later chunks are dropped and return true, so the caller fails only once.
   */
  take(chunk: Buffer): boolean {
    if (this.#isRejected) return true;
    const hadPrefix = this.#bytes >= prefixBytes;
    this.#bytes += chunk.length;
    this.#chunks.push(chunk);
    const isTooLong =
      !hadPrefix && this.#bytes >= prefixBytes && this.#announced() > this.#bytesMax;
    if (!isTooLong && this.#bytes <= this.#bytesMax) return true;
    this.reject();
    return false;
  }

  reject(): void {
    this.#isRejected = true;
    this.#chunks.length = 0;
  }

  get isCompressed(): boolean {
    return (this.#chunks.find(({ length }) => length > 0)?.[0] ?? 0) !== 0;
  }

  /** Returns undefined unless the request is exactly one uncompressed message. */
  message(): Buffer | undefined {
    if (this.#isRejected || this.#bytes < prefixBytes) return undefined;
    if (this.#announced() !== this.#bytes) return undefined;
    // Copy, because a view would keep the whole network packet alive.
    const bytes = Buffer.concat(this.#chunks, this.#bytes);
    this.#chunks.length = 0;
    return bytes.readUInt8(0) === 0 ? bytes.subarray(prefixBytes) : undefined;
  }

  get #bytesMax(): number {
    return prefixBytes + this.#messageBytesMax;
  }

  /** The request's total length according to its length prefix, including the prefix itself. */
  #announced(): number {
    const [first] = this.#chunks;
    const isInFirst = first !== undefined && first.length >= prefixBytes;
    const start = isInFirst ? first : Buffer.concat(this.#chunks, prefixBytes);
    return prefixBytes + start.readUInt32BE(1);
  }
}

const tooLarge = (bytesMax: number, source: string): StatusObject =>
  toStatus(
    rejectedCall('RESOURCE_EXHAUSTED', `the message exceeds ${bytesMax} bytes (${source})`).failure,
  );

const notReceivedInTime: StatusObject = toStatus({
  code: 'DEADLINE_EXCEEDED',
  outcome: 'notCommitted',
  message: 'the deadline passed before the whole request had arrived',
});

const notOneMessage: StatusObject = {
  code: status.UNIMPLEMENTED,
  details: 'a unary call takes one message',
  metadata: new Metadata(),
};
