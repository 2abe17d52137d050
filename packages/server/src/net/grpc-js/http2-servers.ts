/**
 * Reaches into grpc-js internals for its HTTP/2 servers, mainly to raise their receive window.
 * grpc-js has no server option for the window and keeps Node's default, which caps a connection at
 * 64 KiB per round trip. Every access is checked, since the internals may change.
 */
import type { Http2Server, Http2Session } from 'node:http2';
import type { Server } from '@grpc/grpc-js';
import type { RpcStream } from '../rpc-stream.js';

/**
 * Sets the stream window to `windowBytes` and the connection window to twice that, for new
 * connections. Call it once, after the server is bound or has a connection injector. Returns the
 * number of HTTP/2 servers changed; 0 means that none was found and the windows stay small.
 */
export function raiseReceiveWindow(server: Server, windowBytes: number): number {
  const servers = http2ServersOf(server);
  for (const http2Server of servers) {
    http2Server.updateSettings({ initialWindowSize: windowBytes });
    http2Server.on('session', (session: Http2Session) => {
      // Streams share the connection window. Make it twice the stream window, so that one stalled
      // stream cannot block the others.
      if (!session.destroyed) session.setLocalWindowSize(windowBytes * 2);
    });
  }
  return servers.length;
}

/** Adds options for the HTTP/2 servers that grpc-js creates from now on. */
export function addHttp2Options(server: Server, options: object): void {
  Object.assign(server['commonServerOptions'] ?? {}, options);
}

/** Returns an empty list if this version of grpc-js stores its HTTP/2 servers elsewhere. */
export function http2ServersOf(server: Server): readonly Http2Server[] {
  const servers: unknown = server['http2Servers'];
  return servers instanceof Map ? [...servers.keys()].filter(isHttp2Server) : [];
}

/**
 * Registers a stream that bypasses grpc-js, so that grpc-js does not close its connection as idle.
 * Returns false if this version of grpc-js tracks streams differently.
 */
export function countStream(server: Server, stream: RpcStream): boolean {
  const count: unknown = Reflect.get(server, 'onStreamOpened');
  if (typeof count !== 'function') return false;
  Reflect.apply(count, server, [stream]);
  return true;
}

function isHttp2Server(value: unknown): value is Http2Server {
  return (
    typeof value === 'object' &&
    value !== null &&
    'updateSettings' in value &&
    typeof value.updateSettings === 'function' &&
    'on' in value &&
    typeof value.on === 'function'
  );
}
