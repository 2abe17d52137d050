/** Filters new HTTP/2 streams before grpc-js sees them. */
import {
  constants,
  type Http2Server,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
} from 'node:http2';
import { status } from '@grpc/grpc-js';
import { chunkReplacer } from '../../node-internals/stream-buffers.js';
import { respondEarly } from '../early-response.js';
import { rejectionTrailers } from '../error-info.js';
import { capTimeout, deferTimeout } from '../grpc-timeout.js';
import { separateRepeatedKeys } from '../repeated-keys.js';
import type { RpcStream } from '../rpc-stream.js';
import { copiedIfSmall } from '../small-chunks.js';

/** Serves a stream directly and returns true, or returns false to leave it to grpc-js. */
export type ServeStream = (stream: RpcStream, headers: IncomingHttpHeaders) => boolean;

/** Grace period in which a stream that emitted an error may still flush its status and end. */
const brokenMsMax = 1_000;

/**
 * Wraps the server's existing 'stream' listeners so that they see only live streams. Node emits
 * 'stream' slightly late, so a stream that a client opens and resets in one packet is already
 * closed by then. grpc-js would respond anyway, and Node would throw an uncaught exception.
 *
 * Calls to `untimedPaths` (streaming responses) have their deadline left to their handler or
 * their client. If grpc-js ended such a call in mid-response, the next write would break the
 * stream and the client would never be notified. The same happens when grpc-js rejects a request
 * message in mid-response, so a broken stream is reset here; clients see RESOURCE_EXHAUSTED.
 *
 * The listeners are skipped if `take` returns false (it has rejected the stream) or `serve` returns
 * true (it responds itself).
 */
export function serveLiveStreams(
  server: Http2Server,
  untimedPaths: ReadonlySet<string>,
  take: (stream: RpcStream, path: string | undefined) => boolean,
  serve: ServeStream = () => false,
): void {
  const listeners = server.listeners('stream');
  server.removeAllListeners('stream');
  server.on('stream', (stream: RpcStream, headers: IncomingHttpHeaders, ...rest: unknown[]) => {
    if (stream.destroyed || stream.closed) {
      stream.on('error', () => undefined); // Ignore the 'error' that follows the reset.
      return;
    }
    if (!take(stream, headers[':path'])) return;
    if (headers[':method'] !== 'POST') {
      reject(stream, { ':status': 405, allow: 'POST' });
      return;
    }
    const contentType = headers['content-type'] ?? '';
    if (contentType !== 'application/grpc' && !protobufType.test(contentType)) {
      reject(stream, { ':status': 415, accept: 'application/grpc+proto' });
      return;
    }
    const encoding = headers['grpc-encoding'];
    if (encoding !== undefined && encoding !== IDENTITY) {
      rejectEncoding(stream, String(encoding));
      return;
    }
    if (untimedPaths.has(headers[':path'] ?? '')) deferTimeout(headers);
    separateRepeatedKeys(headers, rest[1]);
    copySmallChunks(stream);
    if (!serve(stream, headers)) {
      advertiseEncodings(stream);
      capTimeout(headers);
      for (const listener of listeners) Reflect.apply(listener, server, [stream, headers, ...rest]);
    }
    stream.on('error', () => endBroken(stream));
  });
}

/** Some protobuf libraries name themselves in the subtype, as in `application/grpc+vtproto`. */
const protobufType = /^application\/grpc(\+\w*proto(buf)?\d?)?\s*(;|$)/;
const IDENTITY = 'identity';
const SHOWN_MAX = 32;

/** Tells clients that compression is not accepted. By default grpc-js advertises gzip. */
function advertiseEncodings(stream: RpcStream): void {
  const { respond } = stream;
  stream.respond = (head, options) =>
    respond.call(stream, { ...head, 'grpc-accept-encoding': IDENTITY }, options);
}

/**
 * Rejects a compressed request as the gRPC compression spec prescribes, listing the accepted
 * encodings. A compressed message would count against the client's memory quota at its small size
 * and then expand in memory, before the client is authenticated.
 */
function rejectEncoding(stream: RpcStream, encoding: string): void {
  const message = `compressed messages are not supported (got ${encoding.slice(0, SHOWN_MAX)})`;
  rejectCall(stream, status.UNIMPLEMENTED, message);
}

/** Ends a call that no handler has seen. */
export function rejectCall(stream: RpcStream, code: status, message: string): void {
  const head = { ':status': 200, 'content-type': 'application/grpc' };
  const trailers = rejectionTrailers(code, message);
  reject(stream, { ...head, ...trailers, 'grpc-accept-encoding': IDENTITY });
}

function reject(stream: RpcStream, response: OutgoingHttpHeaders): void {
  stream.on('error', () => undefined); // Client-caused; the stream is ending anyway.
  respondEarly(stream, response);
}

/**
 * Resets a stream that emitted an error, unless it closes by itself in time. Node leaves a stream
 * half-open forever if it is written to after it has ended.
 */
function endBroken(stream: RpcStream): void {
  if (stream.destroyed || stream.closed) return;
  const end = (): void => stream.close(constants.NGHTTP2_ENHANCE_YOUR_CALM);
  const timer = setTimeout(end, brokenMsMax);
  stream.once('close', () => clearTimeout(timer));
}

/** A stream on an I/O thread does this by itself. */
const copySmallChunks = chunkReplacer(copiedIfSmall);
