/**
 * Reaches into grpc-js internals for the HTTP/2 stream and session behind a server call. `call` is
 * the object passed to a handler. Every access is checked, since the internals may change.
 */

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

function propertyOf(value: unknown, name: string): unknown {
  if (typeof value !== 'object' || value === null) return undefined;
  return Reflect.get(value, name);
}
