/**
 * The records that carry the gRPC port's streams between the threads. Headers travel as JSON, which
 * is faster than cloning them.
 */
import type { ServerOptions } from '@grpc/grpc-js';
import type { KeepaliveTimes } from '../server-keepalive.js';

export interface GrpcThreadOptions {
  /** The options that concern connections: idle time and concurrent streams. */
  readonly connectionOptions: Omit<ServerOptions, 'interceptors'>;
  readonly windowBytes: number;
  readonly keepalive?: KeepaliveTimes | undefined;
}

export const ToMain = {
  // With the id of a stream.
  /** The connection's id and the request headers. */
  OPENED: 1,
  DATA: 2,
  ENDED: 3,
  /** The bytes written since the last such record. */
  WRITTEN: 4,
  CLOSED: 5,
  // With the id of a connection.
  /** The client's origin. */
  CONNECTED: 6,
  AGED: 7,
  DISCONNECTED: 8,
  // Without an id.
  /** Has no effect, except that the thread blocks if the main thread does not take it. */
  PINGED: 9,
  DRAINED: 10,
} as const;

export const ToThread = {
  // With the id of a stream.
  /** The response headers and their options. */
  RESPOND: 1,
  WRITE: 2,
  /** A WRITE that nothing waits for, so that it can be reported later. */
  BUFFERED_WRITE: 3,
  TRAILERS: 4,
  EARLY_TRAILERS: 5,
  /** The HTTP/2 error code. */
  RESET: 6,
  PAUSE: 7,
  RESUME: 8,
  // With the id of a connection.
  DISCONNECT: 9,
  // Without an id.
  DRAIN: 10,
} as const;
