/**
 * Terminates TLS for a port, using the current certificate, and checks client certificates.
 * The check runs after the handshake instead of failing it, so that a rejected client can be sent
 * the reason.
 */
import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import { status } from '@grpc/grpc-js';
import { errorText } from '../system/errors.js';
import { CertificateGuard, type PortMaterial, revokedText } from './certificate-guard.js';
import { remoteOf } from './connection-origins.js';
import { type HandshakeGate, Handshakes } from './handshakes.js';
import type { ConnectionLimits } from './limits.js';
import { principalOfSocket } from './peer-identity.js';
import type { RejectionStatus } from './rejection-server.js';
import type { Rejection } from './rejections.js';
import { watchForReset } from './reset-watch.js';
import { saveSentCertificates } from './sent-certificates.js';

/**
 * Client certificate policy of a port: `none` does not ask for one, `request` verifies one if it is
 * sent, and `require` rejects connections without one.
 */
export type ClientAuth = 'none' | 'request' | 'require';

export interface PortTls {
  readonly material: PortMaterial;
  readonly clientAuth: ClientAuth;
  /** Set if several acceptors share the port's handshake limits. */
  readonly handshakes?: HandshakeGate;
  /** The port does not speak HTTP/2, so it negotiates no application protocol. */
  readonly isRaw?: true;
  /** The port accepts only the certificates of nodes. */
  readonly isForNodes?: true;
}

export const raftPortText: string =
  "this is a node's Raft port (--raftaddr), which serves only other nodes: " +
  'use its client port (--listenaddr, by default 3000)';

interface TlsEvents {
  onSecure(socket: TLSSocket): void;
  /** The handshake succeeded but the client is rejected; send it the reason. */
  onRefused(socket: TLSSocket, rejectionStatus: RejectionStatus): void;
  onRejected(rejection: Rejection): void;
  /** Returns true if the port closes the connection itself. Otherwise it is destroyed at once. */
  onRevoked?(socket: Socket): boolean;
}

export class TlsAcceptor {
  readonly #tls: PortTls;
  readonly #events: TlsEvents;
  readonly #server: Server;
  readonly #handshakes: HandshakeGate;
  readonly #certificates: CertificateGuard;
  readonly #unsubscribe: () => void;

  constructor(tls: PortTls, limits: ConnectionLimits, events: TlsEvents) {
    this.#tls = tls;
    this.#events = events;
    this.#handshakes = tls.handshakes ?? new Handshakes(limits);
    this.#certificates = new CertificateGuard(tls.material, (socket) => {
      const remote = remoteOf(socket);
      events.onRejected({ reason: 'certificate', remote, detail: revokedText });
      if (events.onRevoked?.(socket) !== true) socket.destroy();
    });
    this.#server = createServer({
      ...tls.material.current.options,
      ...(!tls.isRaw && { ALPNProtocols: ['h2'] }),
      requestCert: tls.clientAuth !== 'none',
      rejectUnauthorized: false,
      handshakeTimeout: limits.handshakeTimeoutMs,
    });
    saveSentCertificates(this.#server);
    this.#unsubscribe = tls.material.onChange(({ options }) => {
      this.#server.setSecureContext(options);
    });
    this.#server.on('secureConnection', (socket: TLSSocket) => this.#onSecure(socket));
    this.#server.on('tlsClientError', (error: Error, socket: TLSSocket) => {
      const detail = failureText(error);
      events.onRejected({ reason: 'handshakeFailed', remote: remoteOf(socket), detail });
      // Node does not close the socket after a handshake timeout.
      socket.destroy();
    });
  }

  /** Starts the handshake on a connection whose first bytes look like TLS. */
  accept(socket: Socket): void {
    this.#handshakes.admit(socket, (detail) => {
      if (detail === undefined) {
        this.#server.emit('connection', socket);
        return;
      }
      this.#events.onRejected({ reason: 'handshakeLimit', remote: remoteOf(socket), detail });
      socket.destroy();
    });
  }

  /** Stops following certificate and revocation list reloads. */
  stop(): void {
    this.#unsubscribe();
    this.#certificates.close();
  }

  #onSecure(socket: TLSSocket): void {
    this.#handshakes.end(socket);
    // Prevents an unhandled 'error' event; the HTTP/2 session notices the close by itself.
    socket.on('error', () => undefined);
    watchForReset(socket);
    const rejectionStatus = this.#rejectionOf(socket);
    if (rejectionStatus === undefined) {
      this.#events.onSecure(socket);
      return;
    }
    const { message } = rejectionStatus;
    this.#events.onRejected({ reason: 'certificate', remote: remoteOf(socket), detail: message });
    this.#events.onRefused(socket, rejectionStatus);
  }

  #rejectionOf(socket: TLSSocket): RejectionStatus | undefined {
    const { clientAuth, isForNodes } = this.#tls;
    if (clientAuth === 'none') return undefined;
    if (!socket.authorized) {
      // getPeerCertificate returns an empty object if there is no certificate.
      const hasCertificate = socket.getPeerCertificate()?.raw !== undefined;
      if (!hasCertificate && clientAuth === 'request') return undefined;
      const missing = isForNodes
        ? `this port requires a node certificate, and none was sent; ${raftPortText}`
        : 'this port requires a client certificate, and none was sent';
      const message = hasCertificate ? unverifiedText(socket) : missing;
      return { code: status.UNAUTHENTICATED, message };
    }
    const error = this.#certificates.admit(socket, isForNodes && 'node/ID');
    if (error !== undefined) return { code: status.UNAUTHENTICATED, message: error };
    const principal = principalOfSocket(socket) ?? 'nobody';
    if (!isForNodes || principal.startsWith('node/')) return undefined;
    const found = `the certificate identifies ${principal}`;
    const message = `this port requires a node certificate, but ${found}; ${raftPortText}`;
    return { code: status.PERMISSION_DENIED, message };
  }
}

export function unverifiedText(socket: TLSSocket): string {
  return `the certificate of the client does not verify: ${socket.authorizationError}`;
}

/** Extracts the reason from OpenSSL's `thread:error:code:library:function:reason:file:line:`. */
export function failureText(error: Error): string {
  const parts = errorText(error).trim().split(':');
  return parts[1] === 'error' ? (parts[5] ?? errorText(error)) : errorText(error);
}
