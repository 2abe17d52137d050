/**
 * The response side of a gRPC call that is served directly on its HTTP/2 stream, without grpc-js.
 *
 * gRPC does not retry a call whose response has begun. On Node.js 20 to 26, a response of up to 16
 * KiB therefore leaves in one write, together with its trailers.
 */
import { constants, type OutgoingHttpHeaders } from 'node:http2';
import { joinPieces, type Pieces, piecesBytes } from '@cashe/codec';
import { framed, framedPieces } from '@cashe/engine';
import { type StatusObject, status } from '@grpc/grpc-js';
import { skipClosedError } from '../node-internals/native-trailers.js';
import { respondEarly } from './early-response.js';
import { endWithEarlyTrailers } from './early-trailers.js';
import { errorTrailers } from './error-info.js';
import type { RpcStream } from './rpc-stream.js';

/** Only the headers that gRPC requires: each extra one costs CPU time on both ends. */
const head = {
  [constants.HTTP2_HEADER_STATUS]: 200,
  [constants.HTTP2_HEADER_CONTENT_TYPE]: 'application/grpc+proto',
};
/** Node.js copies these options and sets `endStream`, which is slow if they lack it. */
const headOptions = { endStream: false, waitForTrailers: true, sendDate: false };
const okTrailers = { 'grpc-status': status.OK };

/** Sends the response headers, unless they are sent. Returns false if the stream has ended. */
export function beginResponse(stream: RpcStream): boolean {
  if (stream.destroyed || stream.closed || stream.writableEnded) return false;
  if (!stream.headersSent) stream.respond(head, headOptions);
  return true;
}

/** Reports in the headers that the call has committed, while its response waits for leases. */
export function reportCommit(stream: RpcStream): void {
  if (stream.destroyed || stream.closed || stream.headersSent) return;
  stream.respond({ ...head, 'cashe-committed': 'true' }, headOptions);
}

/** Ends the call successfully, after a last framed message if there is one. */
export function succeed(stream: RpcStream, frame?: Uint8Array): void {
  endWithTrailers(stream, okTrailers, frame);
}

export function endWithTrailers(
  stream: RpcStream,
  trailers: OutgoingHttpHeaders,
  frame?: Uint8Array,
): void {
  if (!beginResponse(stream)) return;
  stream.once('wantTrailers', () => stream.sendTrailers(trailers));
  stream.end(frame);
}

/** A larger response may not leave in one write, so its trailers wait for it. */
const EARLY_TRAILERS_BYTES_MAX = 16 * 1024;

/** Ends a unary call with its response. */
export function sendResponse(stream: RpcStream, message: Uint8Array | Pieces): void {
  if (!beginResponse(stream)) return;
  const pieces = ArrayBuffer.isView(message) ? [message] : message;
  if (piecesBytes(pieces) <= EARLY_TRAILERS_BYTES_MAX) {
    stream.write(framed(joinPieces(pieces)), () => skipClosedError(stream));
    if (!endWithEarlyTrailers(stream)) succeed(stream);
  } else {
    // Ending the stream uncorks it, so that all pieces leave together.
    stream.cork?.();
    for (const piece of framedPieces(pieces)) stream.write(piece);
    succeed(stream);
  }
}

/** Ends the call with an error, after the messages that were already written. */
export function fail(stream: RpcStream, error: StatusObject): void {
  if (stream.destroyed || stream.closed || stream.writableEnded) return;
  const trailers = errorTrailers(error);
  if (stream.headersSent) endWithTrailers(stream, trailers);
  else respondEarly(stream, { ...head, ...trailers });
}
