/** Listens for a frontend that parses its own protocol, on the main thread or on I/O threads. */
import type { Server, Socket } from 'node:net';
import type { SocketPort, SocketProtocol } from '@cashe/frontend';
import type { HostPort } from '@cashe/frontend/address';
import type { Logger } from '@cashe/host';
import { shareInputBuffer } from '../../node-internals/shared-input.js';
import type { FileShare } from '../file-share.js';
import type { ConnectionLimits } from '../limits.js';
import { bindAll } from '../listener.js';
import { type Rejection, RejectionLog, type RejectionReporter } from '../rejections.js';
import type { IoPool } from '../threads/pool.js';
import type { ThreadedPort } from '../threads/threaded-port.js';
import type { PortTls } from '../tls-acceptor.js';
import { SocketAcceptor } from './acceptor.js';
import { RemoteSockets, threadSideUrl } from './main-side.js';

interface StreamPortOptions {
  /** The port's name in the log. */
  readonly name: string;
  readonly log: Logger;
  readonly reporter: RejectionReporter | undefined;
  readonly limits: ConnectionLimits;
  readonly files?: FileShare | undefined;
  readonly tls: PortTls | undefined;
  readonly io: IoPool | undefined;
}

export class StreamPort implements SocketPort {
  readonly isTls: boolean;
  readonly #options: StreamPortOptions;
  readonly #protocol: SocketProtocol;
  readonly #rejections: RejectionLog;
  /** The owner of the sockets, from the first `bind` on. */
  #sockets: SocketAcceptor | ThreadedPort | undefined;
  #listeners: readonly Server[] = [];

  constructor(options: StreamPortOptions, protocol: SocketProtocol) {
    this.isTls = options.tls !== undefined;
    this.#options = options;
    this.#protocol = protocol;
    this.#rejections = new RejectionLog(options.log, options.name, options.reporter);
  }

  get connectionCount(): number {
    return this.#sockets?.connectionCount ?? 0;
  }

  /** Rejects with AddressInUseError or BindError. */
  async bind(addresses: readonly HostPort[]): Promise<number> {
    const { files, limits, log, reporter } = this.#options;
    const onRefused = (address: string, connectionsMax: number): void => {
      reporter?.rejected('connections');
      log.warn('a connection was refused', { address, connectionsMax });
    };
    const reject = (socket: Socket | undefined): void => {
      this.#protocol.onOverLimit();
      socket?.write(this.isTls ? '' : this.#protocol.refusals.overLimit);
    };
    this.#sockets ??= await this.#openSockets();
    const accept = this.#sockets instanceof SocketAcceptor ? this.#sockets.accept : this.#sockets;
    const { connectionsMax } = limits;
    const bound = await bindAll({ addresses, connectionsMax, files, onRefused, reject }, accept);
    this.#listeners = [...this.#listeners, ...bound.sockets];
    return bound.port;
  }

  reportTimeout(remote: string, detail: string): void {
    this.#rejections.note({ reason: 'noRequest', remote, detail });
  }

  stopAccepting(): void {
    for (const listener of this.#listeners) listener.close();
    this.#listeners = [];
  }

  close(): void {
    this.stopAccepting();
    this.#sockets?.close();
  }

  #openSockets(): SocketAcceptor | Promise<ThreadedPort> {
    const { io, limits, tls } = this.#options;
    const { lingerMs, refusals } = this.#protocol;
    const onOpened: SocketProtocol['onOpened'] = (socket, identity) => {
      shareInputBuffer(socket);
      this.#protocol.onOpened(socket, identity);
    };
    const onRejected = (rejection: Rejection): void => this.#rejections.note(rejection);
    const common = { tls, limits, onRejected };
    if (io === undefined) return new SocketAcceptor({ ...common, lingerMs, refusals, onOpened });
    return io.open({
      ...common,
      module: threadSideUrl,
      options: () => ({ lingerMs, refusals }),
      attach: (channel) => new RemoteSockets(channel, onOpened),
    });
  }
}
