/**
 * The HTTP/2 stream and connection that a call of a grpc-js server came on, which grpc-js does not
 * offer. `call` is the call object that a handler was given; what is found there is checked.
 */
import { constants } from 'node:http2';
import { Duplex, type Writable } from 'node:stream';

/** One object for all calls of a connection; undefined when this grpc-js hides it. */
export function connectionOf(call: object): object | undefined {
  let inner = propertyOf(call, 'call');
  // Interceptors wrap what carries the stream.
  for (let depth = 0; depth < DEPTH_MAX && inner !== undefined; depth++) {
    const session = propertyOf(propertyOf(inner, 'stream'), 'session');
    if (typeof session === 'object' && session !== null) return session;
    inner = propertyOf(inner, 'nextCall');
  }
  return undefined;
}

const DEPTH_MAX = 8;

/** undefined once the connection is over. */
export function socketOf(session: object): object | undefined {
  const socket = propertyOf(session, 'socket');
  return typeof socket === 'object' && socket !== null ? socket : undefined;
}

/**
 * Ends the stream of a streaming call at once, dropping what was written to it and not yet taken:
 * the public ways to end it wait for that, which for a client that does not read is for ever. gRPC
 * clients see RESOURCE_EXHAUSTED (ENHANCE_YOUR_CALM). Returns false when this grpc-js hides the
 * stream elsewhere: then nothing happened.
 */
export function resetStream(call: object): boolean {
  const stream = propertyOf(propertyOf(call, 'call'), 'stream');
  if (!isHttp2Stream(stream)) return false;
  stream.close(constants.NGHTTP2_ENHANCE_YOUR_CALM);
  return true;
}

/**
 * As `call.write`, which hands a message on only when the one before has left: each would have a
 * packet and a pass of the event loop of its own. Here those of one turn leave together.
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
