/**
 * One HTTP port, whose owner registers the routes. Fastify runs on a server created here for three
 * reasons: sockets come from `net/listener.ts` (several addresses, connection limits), certificates
 * are reloaded at runtime, and the node controls when connections close on shutdown.
 */
import { createServer, type Server, type ServerOptions, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { Server as NetServer, Socket } from 'node:net';
import { countOfText } from '@cashe/codec';
import { invalidArgument, rejectedCall } from '@cashe/engine/handlers';
import type { HostPort } from '@cashe/frontend/address';
import { type Logger, Quotas } from '@cashe/host';
import { type FastifyInstance, fastify } from 'fastify';
import { CertificateGuard, revokedText } from '../../net/certificate-guard.js';
import { originOfSocket, remoteOf } from '../../net/connection-origins.js';
import type { FileShare } from '../../net/file-share.js';
import { HttpsGuard } from '../../net/https-guard.js';
import { bindAll } from '../../net/listener.js';
import { RejectionLog, type RejectionReporter } from '../../net/rejections.js';
import { watchForReset } from '../../net/reset-watch.js';
import type { ClientAuth } from '../../net/tls-acceptor.js';
import type { TlsMaterial } from '../../net/tls-material.js';
import { BrowserGuard, type BrowserPolicy } from './browser-guard.js';
import { addErrorReplies, badPath } from './error-replies.js';
import { HttpConnections } from './http-connections.js';
import type { HttpLimits } from './limits.js';

export interface HttpTls {
  readonly material: Pick<TlsMaterial, 'current' | 'onChange'>;
  readonly clientAuth: ClientAuth;
}

interface HttpPortOptions {
  readonly log: Logger;
  readonly limits: HttpLimits;
  readonly files?: FileShare | undefined;
  /** undefined: plain HTTP. */
  readonly tls: HttpTls | undefined;
  /** Protection against requests from web pages. Default: the strictest policy. */
  readonly browsers?: BrowserPolicy | undefined;
  /** Appended to the 404 message for a path without a route. */
  readonly notFoundHint?: ((path: string) => string) | undefined;
  readonly reporters?: RejectionReporter | undefined;
  /** Adds the routes. */
  register(app: FastifyInstance): void;
}

const tlsVersionMin = 'TLSv1.2';
/**
 * Responses below this size are not charged to the output quota. The connection and pipelining
 * limits already bound their total size.
 */
const countedBytesMin = 4_096;
/** Interval at which Node checks for request timeouts. */
const timeoutCheckMs = 500;

export class HttpPort {
  readonly #options: HttpPortOptions;
  readonly #server: Server;
  readonly #connections: HttpConnections;
  readonly #app: FastifyInstance;
  readonly #output: Quotas;
  readonly #unsubscribe: () => void;
  readonly #certificates: CertificateGuard | undefined;
  readonly #guard: HttpsGuard | undefined;
  #sockets: readonly NetServer[] = [];
  /** Open connections, including those that have sent nothing yet. */
  #openCount = 0;

  private constructor(options: HttpPortOptions) {
    this.#options = options;
    this.#connections = new HttpConnections(options.limits);
    this.#output = new Quotas('answerBytes', () => options.limits.outputBytesMax);
    const { server, unsubscribe } = createHttpServer(options);
    this.#server = server;
    this.#unsubscribe = unsubscribe;
    this.#connections.attach(server);
    server.on(options.tls === undefined ? 'connection' : 'secureConnection', watchForReset);
    if (options.tls !== undefined) {
      const rejections = new RejectionLog(options.log, 'http', options.reporters);
      const reject = (socket: Socket, detail = revokedText): void => {
        rejections.note({ reason: 'certificate', remote: remoteOf(socket), detail });
        socket.destroy();
      };
      const guard = new CertificateGuard(options.tls.material, reject);
      server.on('secureConnection', (socket: Socket) => {
        const error = guard.admit(socket);
        if (error !== undefined) reject(socket, error);
      });
      this.#certificates = guard;
      this.#guard = new HttpsGuard({ server, onRejected: (one) => rejections.note(one) });
    }
    this.#app = createApp(this.#server, this.#connections);
    this.#addHooks();
    addErrorReplies(this.#app, options.log, options.notFoundHint);
  }

  static async create(options: HttpPortOptions): Promise<HttpPort> {
    const port = new HttpPort(options);
    options.register(port.#app);
    await port.#app.ready();
    return port;
  }

  /**
   * Listens on the same port number at every address and returns that port. Call it once. Rejects
   * with AddressInUseError or BindError, in which case no address stays bound.
   */
  async bind(addresses: readonly HostPort[]): Promise<number> {
    const { files, limits, log, reporters } = this.#options;
    const onRefused = (address: string, connectionsMax: number): void => {
      reporters?.rejected('connections');
      log.warn('a connection was refused', { address, connectionsMax });
    };
    const { connectionsMax } = limits;
    const bound = await bindAll({ addresses, connectionsMax, files, onRefused }, (socket) => {
      this.#openCount += 1;
      socket.once('close', () => {
        this.#openCount -= 1;
      });
      if (this.#guard === undefined) this.#server.emit('connection', socket);
      else this.#guard.accept(socket);
    });
    this.#sockets = bound.sockets;
    // The server never calls listen() itself; this event starts Node's request timeout checks.
    this.#server.emit('listening');
    return bound.port;
  }

  get connectionCount(): number {
    return this.#openCount;
  }

  #addHooks(): void {
    const connections = this.#connections;
    const browsers = new BrowserGuard(this.#options.browsers);
    this.#app.addHook('onRequest', (request, reply, done) => {
      const mayServe = connections.onRequest(request.raw, reply.raw);
      const rejection = browsers.rejection(request.raw);
      if (rejection !== undefined) {
        done(rejectedCall('PERMISSION_DENIED', rejection));
      } else if (!mayServe) {
        const message = 'too many pipelined requests on this connection';
        done(rejectedCall('RESOURCE_EXHAUSTED', message));
      } else if (request.raw.httpVersion === '1.1' && request.headers.host === undefined) {
        done(invalidArgument('the Host header is missing'));
      } else if (connections.isStopping) {
        done(rejectedCall('UNAVAILABLE', 'this node is stopping; use another one'));
      } else {
        done();
      }
    });
    this.#app.addHook('onSend', (request, reply, payload, done) => {
      if (connections.isLastResponse(request.raw)) reply.header('connection', 'close');
      // Default to no-store. Without Cache-Control, an HTTP cache may pick its own lifetime for the
      // response (RFC 9111, 4.2.2).
      if (!reply.hasHeader('cache-control')) reply.header('cache-control', 'no-store');
      if (this.#mayHold(payload, reply.raw)) done();
      else {
        const message = `${this.#output.rejection}: wait, or use another node`;
        done(rejectedCall('RESOURCE_EXHAUSTED', message));
      }
    });
  }

  /**
   * Charges a response to the client's output quota until it is sent; returns false if the quota is
   * exceeded. Small responses, including errors, always pass, and so do those to possible writes.
   */
  #mayHold(payload: unknown, response: ServerResponse): boolean {
    const bytes = Buffer.isBuffer(payload) || typeof payload === 'string' ? payload.length : 0;
    if (bytes < countedBytesMin || response.closed) return true;
    const { socket } = response;
    if (socket === null) return true;
    const origin = originOfSocket(socket);
    if (!this.#output.take(origin, bytes)) {
      // An error would tell the client that its request had no effect.
      if (response.req.method === 'GET') return false;
      this.#output.add(origin, bytes);
    }
    response.once('close', () => this.#output.give(origin, bytes));
    return true;
  }

  /** Stops accepting connections. New requests get 503; in-flight requests continue. */
  stopAccepting(): void {
    for (const socket of this.#sockets) socket.close();
    this.#guard?.close();
    this.#connections.stop();
    this.#server.closeIdleConnections();
  }

  /** Closes all connections once their responses are sent, or after `flushMs` at the latest. */
  async close(): Promise<void> {
    this.stopAccepting();
    this.#unsubscribe();
    this.#certificates?.close();
    await this.#connections.ended(this.#options.limits.flushMs);
    // Stops the timeout checks. The server never listened, so its "not running" error is ignored.
    this.#server.close(() => undefined);
    await this.#app.close();
  }
}

function createHttpServer(options: HttpPortOptions): {
  readonly server: Server;
  readonly unsubscribe: () => void;
} {
  const { limits, tls } = options;
  const shared: ServerOptions = {
    maxHeaderSize: limits.headBytesMax,
    headersTimeout: limits.headTimeoutMs,
    requestTimeout: limits.requestTimeoutMs,
    keepAliveTimeout: limits.keepAliveMs,
    connectionsCheckingInterval: timeoutCheckMs,
    // The onRequest hook checks Host instead, so that the error has the usual JSON body.
    requireHostHeader: false,
  };
  if (tls === undefined) return { server: bounded(createServer(shared), limits), unsubscribe };
  const { material, clientAuth } = tls;
  const server = createTlsServer({
    ...shared,
    ...material.current.options,
    minVersion: tlsVersionMin,
    handshakeTimeout: limits.headTimeoutMs,
    requestCert: clientAuth !== 'none',
    rejectUnauthorized: clientAuth === 'require',
  });
  const stop = material.onChange((bundle) => {
    server.setSecureContext({ ...bundle.options, minVersion: tlsVersionMin });
  });
  return { server: bounded(server, limits), unsubscribe: stop };
}

function unsubscribe(): void {
  // Plain HTTP has no certificate subscription to cancel.
}

function bounded<T extends Server>(server: T, limits: HttpLimits): T {
  server.maxHeadersCount = limits.headersMax;
  server.setTimeout(limits.stallMs);
  // An unknown Expect header may be ignored (RFC 9110, section 10.1.1).
  server.on('checkExpectation', (request, response) => server.emit('request', request, response));
  return server;
}

function createApp(server: Server, connections: HttpConnections): FastifyInstance {
  const app: FastifyInstance = fastify({
    serverFactory: (handler) => server.on('request', handler),
    logger: false,
    return503OnClosing: false,
    clientErrorHandler: (error, socket) => connections.onClientError(error, socket as Socket),
    frameworkErrors: badPath,
    ajv: {
      customOptions: {
        coerceTypes: false,
        removeAdditional: false,
        allErrors: false,
        allowUnionTypes: true,
      },
    },
    routerOptions: {
      // No limit on path parameters: the header size limit already bounds the path, and the key
      // length is checked later.
      maxParamLength: Number.MAX_SAFE_INTEGER,
      querystringParser: parseQuery,
    },
  });
  // Use plain JSON.stringify: a schema-driven serializer could drop or coerce fields.
  app.setSerializerCompiler(() => (value) => JSON.stringify(value));
  return app;
}

/** Query parameters parsed as integers. Any parameter not listed in these sets is a string. */
const integers: ReadonlySet<string> = new Set(['ttl', 'timeout', 'limit', 'history_seconds']);
/** Counter arguments, which stay strings when a number would lose precision. */
const counts: ReadonlySet<string> = new Set(['by', 'initial', 'min', 'max']);
const switches: ReadonlySet<string> = new Set([
  'keep_ttl',
  'no_ttl',
  'renew_ttl',
  'replace',
  'keys_only',
  'return_previous',
  'all',
  'previous_values',
  'current_values',
  'samples',
  'load',
]);

const integerPattern = /^(0|-?[1-9][0-9]{0,15})$/;

/**
 * Parses the query string into typed values, leaving invalid ones for the schemas to reject. An
 * integer must be plain digits. A flag is true as `?keep_ttl` or `?keep_ttl=true`. A repeated
 * parameter becomes an array, which only the schemas of lists accept.
 */
function parseQuery(text: string): Record<string, unknown> {
  if (text === '') return {};
  const values = new Map<string, unknown>();
  for (const [name, value] of new URLSearchParams(text)) {
    const parsed = parsedValue(name, value);
    const known = values.get(name);
    if (Array.isArray(known)) known.push(parsed);
    else values.set(name, known === undefined ? parsed : [known, parsed]);
  }
  return Object.fromEntries(values);
}

function parsedValue(name: string, value: string): unknown {
  if (integers.has(name)) return integerPattern.test(value) ? Number(value) : value;
  if (counts.has(name)) {
    const count = countOfText(value);
    return typeof count === 'number' ? count : value;
  }
  if (!switches.has(name)) return value;
  if (value === '' || value === 'true') return true;
  return value === 'false' ? false : value;
}
