/**
 * Sends the status of a unary response in the same socket write as its headers and message.
 *
 * gRPC clients never retry a call whose response headers have arrived. Node.js sends trailers
 * several event loop passes after the data, so a node that dies in between fails calls that another
 * node could have served. No public API avoids that delay, so this uses the stream's native handle.
 */
import type { ServerHttp2Stream } from 'node:http2';
import { endWithNativeTrailers, hasNativeTrailers } from '../node-internals/native-trailers.js';
import { ThreadStream } from './grpc-threads/thread-stream.js';
import type { RpcStream } from './rpc-stream.js';

/** A larger response must keep its stream open, and so stay charged, until it has been written. */
const BYTES_MAX = 16 * 1024;

/**
 * Ends the call with OK. Call it right after the stream's only write. Returns false, leaving the
 * stream untouched, if the caller has to send the trailers in the usual way.
 */
export function endWithEarlyTrailers(stream: RpcStream): boolean {
  const { writableLength, writableEnded, closed, destroyed } = stream;
  if (!hasNativeTrailers || writableEnded || closed || destroyed) return false;
  if (writableLength === 0 || writableLength > BYTES_MAX) return false;
  if (stream instanceof ThreadStream) {
    stream.endWithEarlyTrailers();
    return true;
  }
  return endWithNativeTrailers(stream as ServerHttp2Stream);
}
