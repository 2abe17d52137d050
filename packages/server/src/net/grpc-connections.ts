/**
 * Takes the connections of a gRPC port from the accepted socket to the grpc-js server: protocol
 * detection, TLS, certificate checks and lifetime limits. grpc-js's own TLS support cannot reload
 * certificates without disruption, explain a rejection to the client, or limit handshakes.
 */

import type { Socket } from 'node:net';
import { type ConnectionInjector, type Server, ServerCredentials, status } from '@grpc/grpc-js';
import { headerCounter } from '../node-internals/header-garbage.js';
import { keepStreamsYoung } from '../node-internals/young-map.js';
import { liftResetLimit } from './cancellations.js';
import { ConnectionGuard } from './connection-guard.js';
import { remoteOf } from './connection-origins.js';
import { detectProtocol, type Protocol } from './first-bytes.js';
import { addHttp2Options, http2ServersOf, raiseReceiveWindow } from './grpc-js/http2-servers.js';
import { endOutsideParser } from './http2-end.js';
import type { ConnectionLimits } from './limits.js';
import { RejectionServer, rejectInHttp1 } from './rejection-server.js';
import type { Rejection } from './rejections.js';
import type { RpcConnection } from './rpc-stream.js';
import type { KeepaliveTimes } from './server-keepalive.js';
import { type PortTls, TlsAcceptor } from './tls-acceptor.js';

export interface ConnectionOptions {
  readonly server: Server;
  /** undefined: the port is plaintext. */
  readonly tls: PortTls | undefined;
  readonly limits: ConnectionLimits;
  /** HTTP/2 receive window per stream. */
  readonly windowBytes: number;
  /** undefined: clients are not pinged. */
  readonly keepalive?: KeepaliveTimes | undefined;
  /** Called when a connection is rejected or closed. */
  readonly onRejected: (rejection: Rejection) => void;
  /** TLS only: called when a connection reaches its maximum age, to end its long-lived streams. */
  readonly onAged?: (session: RpcConnection, isRevoked: boolean) => void;
}

export class GrpcConnections {
  /** False if the receive window could not be raised with this version of grpc-js. */
  readonly hasLargeWindow: boolean;
  readonly #options: ConnectionOptions;
  readonly #injector: ConnectionInjector;
  readonly #acceptor: TlsAcceptor | undefined;
  readonly #rejections = new RejectionServer();
  readonly #guard: ConnectionGuard;
  /** The open sockets; at most connectionsMax per listen address. */
  readonly #sockets = new Set<Socket>();

  constructor(options: ConnectionOptions) {
    this.#options = options;
    const { server, tls, limits, windowBytes, onRejected, onAged } = options;
    liftResetLimit(server);
    // gRPC allows spaces around a metadata value. Node.js would drop the header without an error,
    // and a write would run without its idempotency key. Node.js 20 lacks this option.
    addHttp2Options(server, { strictFieldWhitespaceValidation: false });
    // Insecure credentials, because TLS is terminated before a connection is injected.
    this.#injector = server.createConnectionInjector(ServerCredentials.createInsecure());
    this.hasLargeWindow = raiseReceiveWindow(server, windowBytes) > 0;
    this.#guard = new ConnectionGuard({
      limits,
      hasAge: tls !== undefined,
      keepalive: options.keepalive,
      onClosing: onRejected,
      onAged: (session, isRevoked) => onAged?.(session, isRevoked),
    });
    const countHeaders = headerCounter();
    for (const http2Server of http2ServersOf(server)) {
      endOutsideParser(http2Server);
      http2Server.on('session', (session) => {
        keepStreamsYoung(session);
        session.on('stream', (_stream, _headers, _flags, namesAndValues: readonly string[] = []) =>
          countHeaders(namesAndValues.length / 2),
        );
      });
      this.#guard.watch(http2Server);
    }
    if (tls === undefined) return;
    this.#acceptor = new TlsAcceptor(tls, limits, {
      onSecure: (socket) => this.#injector.injectConnection(socket),
      onRefused: (socket, rejectionStatus) => this.#rejections.reject(socket, rejectionStatus),
      onRejected,
      onRevoked: (socket) => onAged !== undefined && this.#guard.endSoon(socket),
    });
  }

  get count(): number {
    return this.#sockets.size;
  }

  accept(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
    socket.on('error', () => undefined); // Ignored: 'close' follows and does the cleanup.
    const { limits, tls, onRejected } = this.#options;
    const { handshakeTimeoutMs, firstRequestTimeoutMs } = limits;
    const timeoutMs = tls === undefined ? firstRequestTimeoutMs : handshakeTimeoutMs;
    detectProtocol(socket, timeoutMs, (protocol) => {
      if (protocol !== undefined) {
        this.#route(socket, protocol);
        return;
      }
      if (socket.destroyed) return;
      const detail = `no data received within ${timeoutMs} ms`;
      onRejected({ reason: 'noRequest', remote: remoteOf(socket), detail });
      socket.destroy();
    });
  }

  /** Unsubscribes from certificate reloads. Call it when the port stops accepting connections. */
  close(): void {
    this.#acceptor?.stop();
  }

  /** Closes all connections immediately. */
  destroy(): void {
    this.#guard.close();
    this.#rejections.close();
    for (const socket of [...this.#sockets]) socket.destroy();
  }

  #route(socket: Socket, protocol: Protocol): void {
    const acceptor = this.#acceptor;
    if (acceptor === undefined) {
      // Pass on anything but TLS; the HTTP/2 server rejects what it cannot parse.
      if (protocol !== 'tls') this.#injector.injectConnection(socket);
      else this.#reject(socket, 'tlsOnPlain', protocol);
    } else if (protocol === 'tls') {
      acceptor.accept(socket);
    } else {
      this.#reject(socket, 'plainOnTls', protocol);
    }
  }

  #reject(socket: Socket, reason: 'tlsOnPlain' | 'plainOnTls', protocol: Protocol): void {
    const message = reason === 'plainOnTls' ? speaksTls : speaksPlainText;
    this.#options.onRejected({ reason, remote: remoteOf(socket), detail: message });
    if (protocol === 'http2') {
      this.#rejections.reject(socket, { code: status.FAILED_PRECONDITION, message });
    } else {
      rejectInHttp1(socket, message);
    }
  }
}

const speaksTls = 'this port speaks TLS: connect with TLS';
const speaksPlainText = 'this port does not speak TLS: connect without TLS';
