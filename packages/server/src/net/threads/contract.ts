/** What a protocol provides to have its connections served by I/O threads. */
import type { Socket } from 'node:net';
import type { ConnectionLimits } from '../limits.js';
import type { Rejection } from '../rejections.js';
import type { PortTls } from '../tls-acceptor.js';
import type { Channel, RecordReceiver } from './channel.js';

export interface PortSpec {
  /** A built module that exports `serve(context: ThreadContext): ThreadSide`. */
  readonly module: URL;
  /** Called for each thread, which gets a clone of the result. */
  readonly options: () => unknown;
  readonly limits: ConnectionLimits;
  readonly tls: Pick<PortTls, 'material' | 'clientAuth'> | undefined;
  readonly onRejected: (rejection: Rejection) => void;
  /** Called for each thread, including replacements. */
  readonly attach: (channel: Channel) => MainSide;
}

/** The main thread's end of one port on one thread. Its methods must not throw. */
export interface MainSide extends RecordReceiver {
  /** The thread has died or the port has closed. Its connections are gone; no record follows. */
  onExit(): void;
}

export interface ThreadContext<Options = unknown> {
  readonly channel: Channel;
  readonly options: Options;
  readonly limits: ConnectionLimits;
  /** Follows the main thread's certificate, revocation lists and handshake quotas. */
  readonly tls: PortTls | undefined;
  readonly onRejected: (rejection: Rejection) => void;
}

/** An I/O thread's end of one port. An exception ends the thread. */
export interface ThreadSide extends RecordReceiver {
  /** `id` is unique within the port. Nothing has been read from the socket. */
  accept(socket: Socket, id: number): void;
  /** Called before the port's sockets are destroyed. */
  close?(): void;
}
