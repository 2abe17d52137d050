/** The pool's own messages between the main thread and an I/O thread. */
import type { Socket } from 'node:net';
import type { PortCredentials } from '../certificate-guard.js';
import type { ConnectionLimits } from '../limits.js';
import type { ClientAuth } from '../tls-acceptor.js';
import type { ChannelEnd } from './channel.js';

/** The records that the pool adds to a protocol's channel. */
export const PoolRecord = {
  // To the main thread.
  READY: 100,
  SOCKET_CLOSED: 101,
  REJECTED: 102,
  HANDSHAKE_WANTED: 103,
  HANDSHAKE_ENDED: 104,
  // To the I/O thread.
  HANDSHAKE_DECIDED: 105,
  CREDENTIALS: 106,
  CLOSE: 107,
  DROP: 108,
} as const;

export interface Credentials extends PortCredentials {
  readonly revocations: ReadonlySet<string> | undefined;
}

export interface OpenMessage {
  readonly kind: 'open';
  readonly portId: number;
  readonly end: ChannelEnd;
  readonly module: string;
  readonly options: unknown;
  readonly limits: ConnectionLimits;
  readonly tls: { readonly clientAuth: ClientAuth; readonly credentials: Credentials } | undefined;
}

interface SocketMessage {
  readonly kind: 'socket';
  readonly portId: number;
  readonly id: number;
  /** Undefined if the process had no file descriptor left for it. */
  readonly socket: Socket | undefined;
}

export type ThreadMessage =
  | OpenMessage
  | SocketMessage
  | { readonly kind: 'collect' | 'poll' | 'stop' };
