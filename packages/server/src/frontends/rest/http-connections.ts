/**
 * Connection handling for an HTTP port: lifetime, pipelining limit, stalls and malformed requests.
 */
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { errorCode } from '../../system/errors.js';
import { errorBody } from './error-replies.js';
import type { HttpLimits } from './limits.js';
import { type HttpFailure, publicFailure } from './status.js';

const TIMEOUT_CODE = 'ERR_HTTP_REQUEST_TIMEOUT';

interface Connection {
  readonly openedMs: number;
  requestCount: number;
  /** Set after a parse error. The connection closes once the pending responses are sent. */
  isEnding: boolean;
  /** Whether the node has stopped reading the request since its timeout last started. */
  wasPaused: boolean;
  /** Responses not yet fully sent, in request order. With pipelining there can be several. */
  readonly pending: ServerResponse[];
}

export class HttpConnections {
  readonly #limits: HttpLimits;
  /** Keyed by the socket that carries requests: with TLS, the TLS socket and not the raw one. */
  readonly #connections = new WeakMap<object, Connection>();
  readonly #accepted = new Set<Socket>();
  #onEnded: (() => void) | undefined;
  #isStopping = false;

  constructor(limits: HttpLimits) {
    this.#limits = limits;
  }

  get isStopping(): boolean {
    return this.#isStopping;
  }

  attach(server: Server): void {
    server.on('connection', (socket: Socket) => {
      this.#accepted.add(socket);
      socket.once('close', () => {
        this.#accepted.delete(socket);
        if (this.#accepted.size === 0) this.#onEnded?.();
      });
    });
    server.on('timeout', (socket: Socket) => this.#onStall(socket));
    server.on('connect', (_request: IncomingMessage, socket: Socket) => {
      const message = 'CONNECT is not supported';
      // Node passes the socket without an error listener, and the client may already be gone.
      socket.on('error', () => undefined);
      socket.end(rawResponse({ code: 'UNIMPLEMENTED', outcome: 'notCommitted', message }));
    });
  }

  /** Records a request. Returns false if the connection has too many pipelined requests. */
  onRequest(request: IncomingMessage, response: ServerResponse): boolean {
    const connection = this.#of(request.socket);
    connection.requestCount += 1;
    connection.wasPaused = false;
    request.on('pause', () => {
      connection.wasPaused = true;
    });
    const { pending } = connection;
    pending.push(response);
    response.on('close', () => {
      const at = pending.indexOf(response);
      if (at >= 0) pending.splice(at, 1);
    });
    return pending.length <= this.#limits.pipelinedMax;
  }

  /**
   * Whether this response should carry `Connection: close`. Always false while a later pipelined
   * request awaits its response.
   */
  isLastResponse(request: IncomingMessage): boolean {
    const { requestCount, openedMs, isEnding, pending } = this.#of(request.socket);
    if (pending.at(-1)?.req !== request) return false;
    const { requestsPerConnectionMax, connectionAgeMsMax } = this.#limits;
    return (
      this.#isStopping ||
      isEnding ||
      requestCount >= requestsPerConnectionMax ||
      performance.now() - openedMs >= connectionAgeMsMax
    );
  }

  stop(): void {
    this.#isStopping = true;
  }

  /** Resolves when all connections have closed. Any still open after `ms` are destroyed. */
  async ended(ms: number): Promise<void> {
    if (this.#accepted.size === 0) return;
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, ms);
      this.#onEnded = () => {
        clearTimeout(timer);
        resolve();
      };
    });
    for (const socket of this.#accepted) socket.destroy();
  }

  /** Handles HTTP parse errors and requests that take too long to arrive. */
  onClientError(error: Error, socket: Socket): void {
    const code = errorCode(error) ?? '';
    // Any other error comes from TLS or the socket, so a response could not be delivered.
    if (!/^(HPE|ERR_HTTP)_/.test(code) || !socket.writable) {
      socket.destroy();
      return;
    }
    const connection = this.#of(socket);
    const [first] = connection.pending;
    if (first?.req.complete === true) {
      // The malformed input follows a complete request. Respond to that request, then close.
      connection.isEnding = true;
      return;
    }
    if (code === TIMEOUT_CODE && connection.wasPaused && first?.headersSent === false) {
      // A large upload has had to wait for its turn, which is not the client's fault.
      connection.wasPaused = first.req.isPaused();
      setTimeout(() => {
        if (!first.req.complete) this.onClientError(error, socket);
      }, this.#limits.requestTimeoutMs).unref();
      return;
    }
    const mayRespond = connection.pending.length <= 1 && first?.headersSent !== true;
    if (mayRespond) socket.end(rawResponse(clientFailure(code, error.message)));
    else socket.destroy();
  }

  /** On a socket timeout, closes the connection unless the client is waiting for this node. */
  #onStall(socket: Socket): void {
    const [oldest] = this.#of(socket).pending;
    const isOurs = oldest?.headersSent === false && (oldest.req.complete || oldest.req.isPaused());
    if (!isOurs) socket.destroy();
  }

  #of(socket: Socket): Connection {
    let connection = this.#connections.get(socket);
    if (connection === undefined) {
      connection = {
        openedMs: performance.now(),
        requestCount: 0,
        isEnding: false,
        wasPaused: false,
        pending: [],
      };
      this.#connections.set(socket, connection);
    }
    return connection;
  }
}

function clientFailure(code: string, reason: string): HttpFailure {
  if (code === TIMEOUT_CODE) {
    const message = 'the request took too long to arrive';
    return { code: 'REQUEST_TIMEOUT', outcome: 'notCommitted', message };
  }
  if (code === 'HPE_HEADER_OVERFLOW') {
    const message = 'the request line and header fields are too long';
    return { code: 'HEAD_TOO_LARGE', outcome: 'notCommitted', message };
  }
  if (code === 'HPE_CHUNK_EXTENSIONS_OVERFLOW') {
    const message = 'the chunk extensions are too long';
    return { code: 'TOO_LARGE', outcome: 'notCommitted', message };
  }
  const message = `malformed HTTP/1.1 request: ${reason}`;
  return { code: 'INVALID_ARGUMENT', outcome: 'notCommitted', message };
}

/** Formats an error response by hand, for cases in which fastify has no request to reply to. */
function rawResponse(failure: HttpFailure): string {
  const { status, code, outcome } = publicFailure(failure);
  const body = JSON.stringify(errorBody(failure));
  return [
    `HTTP/1.1 ${status} ${code}`,
    'content-type: application/json; charset=utf-8',
    `content-length: ${Buffer.byteLength(body)}`,
    `cashe-outcome: ${outcome}`,
    'cache-control: no-store',
    'connection: close',
    '',
    body,
  ].join('\r\n');
}
