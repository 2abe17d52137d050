/**
 * Listens on TCP addresses and injects the accepted sockets into a grpc-js server. `bindAsync` is
 * not used: it hides why a bind failed, prints to the console and has no connection limit.
 */
import { createServer, type Server as NetServer, type Socket } from 'node:net';
import type { Origin } from '@cashe/codec';
import { formatAddress, type HostPort } from '@cashe/frontend/address';
import { AddressInUseError, BindError, errorCode } from '../system/errors.js';
import { originOfSocket } from './connection-origins.js';
import { type FileShare, fileShare } from './file-share.js';
import { type ConnectionOptions, GrpcConnections } from './grpc-connections.js';
import { hasOverlappingListener } from './port-probe.js';
import { quietly } from './quietly.js';
import type { SilentConnections } from './silent-connections.js';
import type { ThreadedPort } from './threads/threaded-port.js';

interface BindOptions {
  /** Called for each connection over the limit, with its socket if that can still be written to. */
  readonly reject?: (socket: Socket | undefined) => void;
  /** With port 0, every address uses the port that the system picked for the first one. */
  readonly addresses: readonly HostPort[];
  /** Maximum connections per listen address. Each client address also has a fair-share quota. */
  readonly connectionsMax: number;
  /** Each connection also takes a file from this share, which other ports may use too. */
  readonly files?: FileShare | undefined;
  /** If set, a connection over a limit displaces one of these. Not for a port on I/O threads. */
  readonly silent?: SilentConnections | undefined;
  /**
   * Called with the lower of the two limits when connections are rejected, at most once every 10 s
   * per listen address.
   */
  readonly onRefused: (address: string, connectionsMax: number) => void;
}

export interface ListenOptions extends ConnectionOptions, Omit<BindOptions, 'connectionsMax'> {}

export interface ListeningPort {
  /** The port number, which is the same on all addresses. */
  readonly port: number;
  /** False if the receive window could not be raised with this version of grpc-js. */
  readonly hasLargeWindow: boolean;
  readonly connectionCount: number;
  /** Stops accepting connections; existing ones stay open. */
  close(): void;
  /** Sends GOAWAY so that clients reconnect elsewhere; resolves when their open calls end. */
  drain(): Promise<unknown>;
  /**
   * Closes all connections immediately. grpc-js's forceShutdown misses them when channelz is
   * disabled.
   */
  destroy(): void;
}

const freePortAttemptsMax = 8;

/**
 * Starts listening on every address. Rejects with AddressInUseError or BindError, in which case no
 * address stays bound.
 */
export async function listen(options: ListenOptions): Promise<ListeningPort> {
  const connections = new GrpcConnections(options);
  const { addresses, files, limits, onRefused, silent } = options;
  const { connectionsMax } = limits;
  const bound = await bindAll({ addresses, connectionsMax, files, onRefused, silent }, (socket) =>
    connections.accept(socket),
  );
  return {
    port: bound.port,
    hasLargeWindow: connections.hasLargeWindow,
    get connectionCount() {
      return connections.count;
    },
    close: () => {
      closeAll(bound.sockets);
      connections.close();
    },
    drain: () => new Promise((resolve) => options.server.tryShutdown(resolve)),
    destroy: () => connections.destroy(),
  };
}

/** Serves a connection on this thread, or moves it to an I/O thread. */
type Acceptor = ((socket: Socket) => void) | ThreadedPort;

interface Bound {
  readonly port: number;
  readonly sockets: readonly NetServer[];
}

/** Binds every address and passes each connection to `accept`. Rejects like `listen`. */
export async function bindAll(options: BindOptions, accept: Acceptor): Promise<Bound> {
  for (const address of options.addresses) {
    if (await hasOverlappingListener(address)) {
      throw new AddressInUseError(formatAddress(address.host, address.port), undefined);
    }
  }
  for (let attempt = 1; ; attempt++) {
    const sockets: NetServer[] = [];
    let port = options.addresses[0]?.port ?? 0;
    const isChosen = port === 0;
    try {
      for (const address of options.addresses) {
        const socket = await bindOne(options, { host: address.host, port }, accept);
        sockets.push(socket);
        port = portOf(socket);
      }
      return { port, sockets };
    } catch (error) {
      closeAll(sockets);
      // The port the system chose for the first address may be taken on the next one.
      const mayRetry = isChosen && sockets.length > 0 && attempt < freePortAttemptsMax;
      if (!(mayRetry && error instanceof AddressInUseError)) throw error;
    }
  }
}

function bindOne(
  options: BindOptions,
  { host, port }: HostPort,
  accept: Acceptor,
): Promise<NetServer> {
  const address = formatAddress(host, port);
  return new Promise((resolve, reject) => {
    const { connectionsMax, files, silent } = options;
    const lowerMax = Math.min(connectionsMax, files?.connectionsMax ?? connectionsMax);
    const onRefused = quietly(() => options.onRefused(address, lowerMax));
    const places = fileShare(connectionsMax);
    const isThreaded = typeof accept !== 'function';
    const socket = createServer({ noDelay: true, pauseOnConnect: isThreaded }, (connection) => {
      // The client is not authenticated yet, so the quota is per remote address.
      const origin = originOfSocket(connection);
      const close = (): void => void (isThreaded ? accept.drop(origin) : connection.destroy());
      let release = takeBoth(places, files, origin, close);
      if (release === undefined && silent?.closeOldest()) {
        onRefused();
        release = takeBoth(places, files, origin, close);
      }
      if (release !== undefined) {
        if (isThreaded) accept.adopt(connection, release);
        else accept(connection.once('close', silent?.add(connection, release) ?? release));
      } else {
        connection.on('error', () => undefined); // The connection is being dropped anyway.
        options.reject?.(connection);
        connection.destroy();
        onRefused();
      }
    });
    socket.maxConnections = connectionsMax + (silent ? 1 : 0);
    socket.on('drop', () => {
      options.reject?.(undefined);
      onRefused();
    });
    const onError = (error: Error): void => {
      const inUse = errorCode(error) === 'EADDRINUSE';
      reject(inUse ? new AddressInUseError(address, error) : new BindError(address, error));
    };
    socket.once('error', onError);
    socket.listen({ host, port, exclusive: true }, () => {
      socket.off('error', onError);
      // An accept error, such as running out of file descriptors, must not crash the process.
      socket.on('error', onRefused);
      resolve(socket);
    });
  });
}

function takeBoth(
  places: FileShare,
  files: FileShare | undefined,
  origin: Origin,
  close: () => void,
): (() => void) | undefined {
  const givePlace = places.take(origin, close);
  if (givePlace === undefined || files === undefined) return givePlace;
  const giveFile = files.take(origin, close);
  if (giveFile === undefined) return void givePlace();
  return () => {
    givePlace();
    giveFile();
  };
}

function portOf(socket: NetServer): number {
  const address = socket.address();
  return typeof address === 'object' && address !== null ? address.port : 0;
}

function closeAll(sockets: readonly NetServer[]): void {
  for (const socket of sockets) socket.close();
}
