/** Opens a gRPC port on I/O threads. See docs/internals/runtime.md#io-threads. */
import { ServerCredentials } from '@grpc/grpc-js';
import { http2ServersOf } from '../grpc-js/http2-servers.js';
import { bindAll, type ListeningPort, type ListenOptions } from '../listener.js';
import type { IoPool } from '../threads/pool.js';
import { GrpcMainSide } from './main-side.js';
import type { GrpcThreadOptions } from './records.js';

/** It points into dist/ even when tests run the TypeScript sources. */
const threadModule = new URL('../../../dist/net/grpc-threads/thread-side.js', import.meta.url);

/** Like `listen`. The server gets its streams from the threads, and never sees a connection. */
export async function listenOnThreads(
  io: IoPool,
  options: ListenOptions & GrpcThreadOptions,
): Promise<ListeningPort> {
  const { server, limits, tls, connectionOptions, windowBytes, keepalive, onRejected } = options;
  server.createConnectionInjector(ServerCredentials.createInsecure());
  const [http2Server] = http2ServersOf(server);
  if (http2Server === undefined) {
    throw new Error('cannot start the I/O threads: unsupported grpc-js version');
  }
  const sides = new Set<GrpcMainSide>();
  const threaded = await io.open({
    module: threadModule,
    options: (): GrpcThreadOptions => ({ connectionOptions, windowBytes, keepalive }),
    limits,
    tls,
    onRejected,
    attach: (channel) => {
      const side: GrpcMainSide = new GrpcMainSide(channel, {
        onStream: (stream, headers) => http2Server.emit('stream', stream, headers),
        onAged: (connection, isRevoked) => options.onAged?.(connection, isRevoked),
        onExit: () => sides.delete(side),
      });
      sides.add(side);
      return side;
    },
  });
  const { connectionsMax } = limits;
  const bound = await bindAll({ ...options, connectionsMax }, threaded).catch((error: unknown) => {
    threaded.close();
    throw error;
  });
  return {
    port: bound.port,
    hasLargeWindow: true,
    get connectionCount() {
      return threaded.connectionCount;
    },
    close: () => {
      for (const socket of bound.sockets) socket.close();
    },
    drain: () => Promise.all([...sides].map((side) => side.drain())),
    destroy: () => threaded.close(),
  };
}
