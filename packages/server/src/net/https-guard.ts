/**
 * Adds two things that Node's HTTPS server lacks: handshake limits, and a readable error for
 * clients that send plaintext.
 */
import type { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { remoteOf } from './connection-origins.js';
import { detectProtocol } from './first-bytes.js';
import { Handshakes } from './handshakes.js';
import { type ConnectionLimits, defaultConnectionLimits } from './limits.js';
import { rejectInHttp1 } from './rejection-server.js';
import type { Rejection } from './rejections.js';
import { saveSentCertificates } from './sent-certificates.js';
import { failureText, unverifiedText } from './tls-acceptor.js';

interface HttpsGuardOptions {
  /** An `https.Server`. */
  readonly server: EventEmitter;
  readonly limits?: ConnectionLimits;
  readonly onRejected: (rejection: Rejection) => void;
}

export class HttpsGuard {
  readonly #options: HttpsGuardOptions;
  readonly #limits: ConnectionLimits;
  readonly #handshakes: Handshakes;
  /** Connections that have sent nothing yet; bounded by the port's connectionsMax. */
  readonly #silent = new Set<Socket>();

  constructor(options: HttpsGuardOptions) {
    this.#options = options;
    this.#limits = options.limits ?? defaultConnectionLimits;
    this.#handshakes = new Handshakes(this.#limits);
    const { server, onRejected } = options;
    saveSentCertificates(server);
    server.on('secureConnection', (socket: TLSSocket) => this.#handshakes.end(socket));
    server.on('tlsClientError', (error: Error, socket: TLSSocket) => {
      const remote = remoteOf(socket);
      // Node reports a certificate that it has rejected only as "socket hang up".
      if (socket.authorizationError) {
        onRejected({ reason: 'certificate', remote, detail: unverifiedText(socket) });
      } else {
        onRejected({ reason: 'handshakeFailed', remote, detail: failureText(error) });
      }
    });
  }

  /** Passes an accepted connection to the server if it starts TLS within the handshake limits. */
  accept(socket: Socket): void {
    socket.on('error', () => undefined); // Ignored: 'close' follows and does the cleanup.
    const { server, onRejected } = this.#options;
    const { handshakeTimeoutMs } = this.#limits;
    this.#silent.add(socket);
    detectProtocol(socket, handshakeTimeoutMs, (protocol) => {
      this.#silent.delete(socket);
      const remote = remoteOf(socket);
      if (protocol === undefined) {
        if (socket.destroyed) return;
        const detail = `no data received within ${handshakeTimeoutMs} ms`;
        onRejected({ reason: 'noRequest', remote, detail });
        socket.destroy();
      } else if (protocol !== 'tls') {
        onRejected({ reason: 'plainOnTls', remote, detail: speaksTls });
        rejectInHttp1(socket, speaksTls);
      } else if (this.#handshakes.begin(socket)) {
        server.emit('connection', socket);
      } else {
        const detail = `${this.#handshakes.count} handshakes are in progress`;
        onRejected({ reason: 'handshakeLimit', remote, detail });
        socket.destroy();
      }
    });
  }

  /** Closes the connections that have not been passed to the server yet. */
  close(): void {
    for (const socket of [...this.#silent]) socket.destroy();
  }
}

const speaksTls = 'this port speaks TLS: use https';
