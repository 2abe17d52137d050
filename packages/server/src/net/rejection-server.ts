/**
 * Explains to a rejected client why it is not served. Its connection goes to a minimal HTTP/2
 * server that responds to every request with a gRPC error status, which any gRPC client can show.
 */
import { createServer, type Http2Server, type ServerHttp2Session } from 'node:http2';
import type { Duplex } from 'node:stream';
import type { status } from '@grpc/grpc-js';
import { errorTrailers, rejection } from './error-info.js';
import { endOutsideParser } from './http2-end.js';

export interface RejectionStatus {
  readonly code: status.UNAUTHENTICATED | status.PERMISSION_DENIED | status.FAILED_PRECONDITION;
  readonly message: string;
}

/** How long a rejected connection stays open to send a request and read the error. */
const LINGER_MS = 2_000;
const STREAMS_MAX = 8;
const HEADER_BYTES_MAX = 16 * 1024;

export class RejectionServer {
  readonly #server: Http2Server;
  readonly #timers = new Map<Duplex, NodeJS.Timeout>();

  constructor() {
    this.#server = createServer({
      // A zero window prevents clients from sending request bodies.
      settings: { maxConcurrentStreams: STREAMS_MAX, initialWindowSize: 0 },
      maxSessionMemory: 1,
      maxSendHeaderBlockLength: HEADER_BYTES_MAX,
    });
    this.#server.setTimeout(0);
    endOutsideParser(this.#server);
  }

  /** Takes over the connection, responds to its requests with `rejectionStatus`, and closes it. */
  reject(socket: Duplex, rejectionStatus: RejectionStatus): void {
    socket.on('error', () => undefined); // The connection is ending anyway.
    socket.once('close', () => {
      clearTimeout(this.#timers.get(socket));
      this.#timers.delete(socket);
    });
    this.#timers.set(
      socket,
      setTimeout(() => socket.destroy(), LINGER_MS),
    );
    const onSession = (session: ServerHttp2Session): void =>
      rejectAllRequests(session, rejectionStatus);
    this.#server.once('session', onSession);
    // This emits 'session' synchronously, unless the client negotiated a protocol other than
    // HTTP/2.
    this.#server.emit('connection', socket);
    this.#server.off('session', onSession);
  }

  close(): void {
    for (const socket of [...this.#timers.keys()]) socket.destroy();
  }
}

function rejectAllRequests(session: ServerHttp2Session, { code, message }: RejectionStatus): void {
  session.on('error', () => undefined); // Client-caused; the connection is ending anyway.
  session.on('stream', (stream) => {
    stream.on('error', () => undefined);
    // The stream was opened and reset in one packet, so responding would throw.
    if (stream.destroyed || stream.closed) return;
    const head = { ':status': 200, 'content-type': 'application/grpc' };
    stream.respond({ ...head, ...errorTrailers(rejection(code, message)) }, { endStream: true });
    session.close();
  });
}

/**
 * Rejects in plain HTTP/1.1, for HTTP/1 clients and for TLS clients on a plaintext port. Every TLS
 * library recognizes such a reply as a protocol mismatch.
 */
export function rejectInHttp1(socket: Duplex, message: string): void {
  socket.on('error', () => undefined);
  const body = `${message}\n`;
  const head = [
    'HTTP/1.1 400 Bad Request',
    'content-type: text/plain; charset=utf-8',
    `content-length: ${Buffer.byteLength(body)}`,
    'connection: close',
  ];
  socket.end(`${head.join('\r\n')}\r\n\r\n${body}`);
  // Discard further input; unread data would keep the connection open.
  socket.resume();
  const timer = setTimeout(() => socket.destroy(), LINGER_MS);
  socket.once('close', () => clearTimeout(timer));
}
