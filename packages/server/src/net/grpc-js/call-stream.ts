/**
 * Reaches into grpc-js internals for the HTTP/2 stream and session behind a server call. `call` is
 * the object passed to a handler. Every access is checked, since the internals may change.
 */

import { EventEmitter } from 'node:events';
import type { RpcStream } from '../rpc-stream.js';

/** Returns the call's HTTP/2 stream, or undefined if grpc-js now stores it elsewhere. */
export function streamOf(call: object): RpcStream | undefined {
  let inner = propertyOf(call, 'call');
  // Interceptors wrap the call object that holds the stream.
  for (let depth = 0; depth < DEPTH_MAX && inner !== undefined; depth++) {
    const stream = propertyOf(inner, 'stream');
    if (isServerStream(stream)) return stream;
    inner = propertyOf(inner, 'nextCall');
  }
  return undefined;
}

/** Returns the call's HTTP/2 session, or undefined if it is closed or cannot be found. */
export function connectionOf(call: object): object | undefined {
  return streamOf(call)?.session;
}

function isServerStream(value: unknown): value is RpcStream {
  return value instanceof EventEmitter && 'respond' in value;
}

const DEPTH_MAX = 8;

/** Returns the socket of an HTTP/2 session, or undefined once the connection is closed. */
export function socketOf(session: object): object | undefined {
  const socket = propertyOf(session, 'socket');
  return typeof socket === 'object' && socket !== null ? socket : undefined;
}

export function propertyOf(value: unknown, name: string): unknown {
  if (typeof value !== 'object' || value === null) return undefined;
  return Reflect.get(value, name);
}
