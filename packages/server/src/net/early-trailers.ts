/**
 * Sends the status of a unary response in the same socket write as its headers and message.
 *
 * gRPC clients never retry a call whose response headers have arrived. Node.js sends trailers
 * several event loop passes after the data, so a node that dies in between fails calls that another
 * node could have served. No public API avoids that delay, so this uses the stream's native handle.
 */
import type { ServerHttp2Stream } from 'node:http2';
import { ThreadStream } from './grpc-threads/thread-stream.js';
import type { RpcStream } from './rpc-stream.js';

/** A native call with the wrong arguments aborts the process, so later versions must be checked. */
const NODE_MAJOR_MAX = 24;
const isKnownNode: boolean = Number.parseInt(process.versions.node, 10) <= NODE_MAJOR_MAX;
/** A larger response must keep its stream open, and so stay charged, until it has been written. */
const BYTES_MAX = 16 * 1024;
/** Node's packed header list: name and value, each ended by NUL, a flags byte, and the count. */
const OK_TRAILERS = ['grpc-status\x000\x00\x00', 1] as const;

interface NativeStream {
  trailers(list: typeof OK_TRAILERS): number;
}

/**
 * Ends the call with OK. Call it right after the stream's only write. Returns false, leaving the
 * stream untouched, if the caller has to send the trailers in the usual way.
 */
export function endWithEarlyTrailers(stream: RpcStream): boolean {
  const { writableLength, writableEnded, closed, destroyed } = stream;
  if (!isKnownNode || writableEnded || closed || destroyed) return false;
  if (writableLength === 0 || writableLength > BYTES_MAX) return false;
  if (stream instanceof ThreadStream) {
    stream.endWithEarlyTrailers();
    return true;
  }
  const handle = handleOf(stream);
  if (handle === undefined) return false;
  stream.once('wantTrailers', () => handle.trailers(OK_TRAILERS));
  stream.end();
  // `end` alone marks the end of the data only after the write has completed.
  (stream as ServerHttp2Stream)._final(() => undefined);
  return true;
}

function handleOf(stream: RpcStream): NativeStream | undefined {
  const key = Object.getOwnPropertySymbols(stream).find((one) => one.description === 'kHandle');
  const handle: NativeStream | undefined = key && Reflect.get(stream, key);
  return typeof handle?.trailers === 'function' ? handle : undefined;
}
