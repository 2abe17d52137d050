/** REST calls: a request of fastify is handed to the front, once it is known who sends it. */
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import type { OriginOfConnection } from '../../net/connection-origins.js';
import type { Authenticated } from '../shared/authenticate.js';
import type { Dispatcher, ServedCall, Verb } from '../shared/dispatcher.js';
import { CallError, invalidArgument } from '../shared/failure.js';

type Work = (request: FastifyRequest, reply: FastifyReply, call: ServedCall) => Promise<unknown>;

type Handler = (request: FastifyRequest, reply: FastifyReply) => Promise<unknown>;

/** As `authenticate` leaves it. */
interface ServedRequest extends FastifyRequest {
  caller?: Caller;
}

interface Caller {
  readonly authenticated: Authenticated;
  readonly arrivedMs: number;
}

export class ServedRoutes {
  readonly #dispatcher: Dispatcher;
  readonly #originOf: OriginOfConnection;

  constructor(dispatcher: Dispatcher, originOf: OriginOfConnection) {
    this.#dispatcher = dispatcher;
    this.#originOf = originOf;
  }

  /** Authenticates every request of the scope, before its body is read. */
  authenticate(scope: FastifyInstance): void {
    // On the request itself: a map of requests costs the garbage collector far more.
    scope.decorateRequest('caller');
    scope.addHook('onRequest', (request: ServedRequest, _reply, done) => {
      const { headers, raw } = request;
      const connection = this.#originOf(raw.socket);
      const found = this.#dispatcher.authenticator.authenticate(connection, headers.authorization);
      if (found.ok) {
        request.caller = { authenticated: found, arrivedMs: performance.now() };
        done();
        return;
      }
      this.#dispatcher.reporters?.refused('unauthenticated');
      done(new CallError(found.failure));
    });
  }

  /** Who sends the request; its scope is authenticated. */
  callerOf(request: ServedRequest): Authenticated {
    return callerOf(request).authenticated;
  }

  /** The route handler that does `work`; its scope is authenticated. */
  handle(verb: Verb, work: Work): Handler {
    return (request: ServedRequest, reply) => {
      const caller = callerOf(request);
      const statedMs = statedTimeoutMs(request);
      const received = {
        verb,
        origin: caller.authenticated.origin,
        // A stated time counts from the head of the request, the default from its last byte.
        leftMs:
          statedMs === undefined ? undefined : caller.arrivedMs + statedMs - performance.now(),
        traceparent: request.headers['traceparent'],
        onCancelled: (listener: () => void) => onCancelled(reply, listener),
      };
      return this.#dispatcher.serve('rest', received, (call) => work(request, reply, call));
    };
  }
}

function callerOf({ caller, url }: ServedRequest): Caller {
  if (caller === undefined) throw new Error(`${url} is served without being authenticated`);
  return caller;
}

function onCancelled({ raw }: FastifyReply, listener: () => void): void {
  if (raw.destroyed) listener();
  else raw.on('close', () => (raw.writableFinished ? undefined : listener()));
}

const timeoutPattern = /^[1-9][0-9]{0,15}$/;

function statedTimeoutMs(request: FastifyRequest): number | undefined {
  const header = request.headers['cashe-timeout-ms'];
  const { timeout } = request.query as { readonly timeout?: unknown };
  if (header === undefined) return queryTimeoutMs(timeout);
  if (timeout !== undefined) {
    throw invalidArgument('Cashe-Timeout-Ms and ?timeout= are given; one of them is allowed');
  }
  if (typeof header === 'string' && timeoutPattern.test(header)) return Number(header);
  throw invalidArgument('Cashe-Timeout-Ms is not a positive integer');
}

/** The schemas of `/v1` have seen to it; the routes of other systems have none. */
function queryTimeoutMs(timeout: unknown): number | undefined {
  if (timeout === undefined) return undefined;
  if (typeof timeout === 'number' && timeout >= 1) return timeout;
  throw invalidArgument('timeout is not a positive integer');
}
