/**
 * Reaches into grpc-js internals for the HTTP/2 stream and session behind a server call. `call` is
 * the object passed to a handler. Every access is checked, since the internals may change.
 */
import { constants } from 'node:http2';
import { Duplex, type Writable } from 'node:stream';

/**
 * Returns the call's HTTP/2 session, or undefined if this version of grpc-js stores it elsewhere.
 */
export function connectionOf(call: object): object | undefined {
  let inner = propertyOf(call, 'call');
  // Interceptors wrap the call object that holds the stream.
  for (let depth = 0; depth < DEPTH_MAX && inner !== undefined; depth++) {
    const session = propertyOf(propertyOf(inner, 'stream'), 'session');
    if (typeof session === 'object' && session !== null) return session;
    inner = propertyOf(inner, 'nextCall');
  }
  return undefined;
}

const DEPTH_MAX = 8;

/** Returns the socket of an HTTP/2 session, or undefined once the connection is closed. */
export function socketOf(session: object): object | undefined {
  const socket = propertyOf(session, 'socket');
  return typeof socket === 'object' && socket !== null ? socket : undefined;
}

/**
 * Resets a streaming call immediately and drops its unsent output. The public ways to end a call
 * flush the output first, which never completes if the client is not reading. gRPC clients see
 * RESOURCE_EXHAUSTED (ENHANCE_YOUR_CALM). Returns false, doing nothing, if this version of grpc-js
 * stores the stream elsewhere.
 */
export function resetStream(call: object): boolean {
  const stream = propertyOf(propertyOf(call, 'call'), 'stream');
  if (!isHttp2Stream(stream)) return false;
  stream.close(constants.NGHTTP2_ENHANCE_YOUR_CALM);
  return true;
}

/**
 * Like `call.write`, but coalesces the messages written in one tick. `call.write` waits for each
 * message to flush, so each would take its own packet and event-loop iteration.
 */
export function writeTogether(call: Writable, message: Buffer, written: () => void): void {
  const stream = propertyOf(propertyOf(call, 'call'), 'stream');
  if (!(stream instanceof Duplex) || call.writableLength > 0) {
    call.write(message, written);
    return;
  }
  if (stream.writableCorked === 0) {
    stream.cork();
    process.nextTick(() => stream.uncork());
  }
  call._write(message, 'binary', written);
}

interface Http2StreamPart {
  close(code: number): void;
}

function isHttp2Stream(value: unknown): value is Http2StreamPart {
  return typeof propertyOf(value, 'close') === 'function' && propertyOf(value, 'rstCode') === 0;
}

function propertyOf(value: unknown, name: string): unknown {
  if (typeof value !== 'object' || value === null) return undefined;
  return Reflect.get(value, name);
}
