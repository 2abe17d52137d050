/** The adapter for Fastify. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { invalid } from '@cashe/engine/api';
import type { Untyped } from '../../calls/type-helpers.js';
import type { ClientSource } from '../options.js';
import { markRequests, outsideHandler } from './contexts.js';
import { hasSerializer } from './known-properties.js';
import { type Flow, flowOf, isNestHandler, targetOf, watchHead } from './node-messages.js';
import type { AppCacheOptions, HttpCache } from './options.js';
import { declaredParams } from './paths.js';
import type { Recording } from './recording.js';
import { ResponseCache } from './response-cache.js';
import type { HeaderValues } from './rules.js';
import type { Reply } from './stored-response.js';

interface FastifyRequest {
  readonly raw: IncomingMessage;
  readonly originalUrl: string;
  readonly params?: unknown;
  readonly is404?: boolean;
  readonly routeOptions?: { readonly url?: string | undefined };
}

interface FastifyReply {
  readonly raw: ServerResponse;
  statusCode: number;
  getHeaders(): HeaderValues;
  header(name: string, value: unknown): unknown;
  removeHeader(name: string): unknown;
  send(payload?: unknown): unknown;
}

interface Route {
  readonly handler?: unknown;
  preHandler?: unknown;
  preSerialization?: unknown;
}

/** Fastify calls `run` once it has loaded all that the current plugin has registered so far. */
interface Loader {
  after?(run: () => void): unknown;
}

type Done = (error?: unknown, payload?: unknown) => void;

/**
 * A recorded reply's headers at the end of the code that a hit skips. Headers that `onSend` hooks
 * add later are not stored, unless they describe the body.
 */
const handlerHeaders = new WeakMap<FastifyReply, HeaderValues>();
const recordings = new WeakMap<FastifyReply, Recording>();

/**
 * Caches the responses to `paths`, for the routes that are added to `app` after this call. A hit
 * skips only the handler, so hooks such as those for authentication still run.
 */
export function fastifyCache<Req extends object = Untyped>(
  app: { addHook(name: Untyped, hook: Untyped): unknown },
  cashe: ClientSource,
  options: AppCacheOptions<NoInfer<Req>>,
): HttpCache {
  if (typeof app?.addHook !== 'function') {
    throw invalid(
      'fastifyCache takes the application first, as in fastifyCache(app, cashe, options)',
    );
  }
  const cache = new ResponseCache<Req>(cashe, options, { call: 'fastifyCache(app, cashe' });
  const serve = attachToFastify(app, cache);
  const preHandler = (request: Req & FastifyRequest, reply: FastifyReply, done: Done): void =>
    serve(request, reply, flowOf(request.raw, done));

  // `onRoute` also reports the routes of earlier plugins that have not loaded yet. Only the order
  // of loading tells them from later routes.
  let isReached = false;
  inLoadOrder(app, () => {
    isReached = true;
  });
  app.addHook('onRoute', (route: Route) => {
    if (isNestHandler(route.handler)) {
      throw invalid('a hit of fastifyCache would skip the guards of NestJS; use nestCache');
    }
    // By then all other `onRoute` hooks have added their guards, so the cache runs after them.
    inLoadOrder(app, () => {
      if (!isReached) return;
      route.preHandler = [route.preHandler ?? [], preHandler].flat();
      endHandlerAfterSerializers(route);
    });
  });
  return cache.methods;
}

/** Adds the hooks that follow a response, and returns the function that serves a request. */
export function attachToFastify<Req extends object>(
  app: { addHook(name: Untyped, hook: Untyped): unknown },
  cache: ResponseCache<Req>,
): (request: Req & FastifyRequest, reply: FastifyReply, flow: Flow) => void {
  markRequests();
  const senders = new WeakMap<FastifyReply, (payload: unknown) => unknown>();

  function serve(request: Req & FastifyRequest, reply: FastifyReply, flow: Flow): void {
    const paths = [request.originalUrl, request.raw.url!] as const;
    if (!cache.paths.covers(...paths)) return void flow.next();
    const route = request.routeOptions?.url ?? '';
    const params = declaredParams(request.params, route, paths[1]);
    const isNamed = cache.paths.namesRoute(...paths, [params, route]);
    const serializer = hasSerializer(reply) ? 'serializer' : undefined;
    const served = cache.serve<void>(request, {
      target: targetOf(request.raw, ...paths),
      message: request.raw,
      holders: () => ({
        ...{ request, message: request.raw, response: reply, outgoing: reply.raw },
        locals: Reflect.get(reply, 'locals'),
      }),
      preset: () => reply.getHeaders(),
      presetStatus: () => reply.statusCode,
      obstacle: isNamed ? serializer : 'route',
      pass(status) {
        reply.header('cache-status', status);
        flow.next();
      },
      render(recording) {
        recordings.set(reply, recording);
        watchHead(reply.raw, recording);
        const { send } = reply;
        reply.send = (payload) => {
          const obstacle = flow.obstacle();
          if (obstacle !== undefined) recording.reject(obstacle);
          // `callNotFound` passes the request on to a handler that has no parameters.
          const isPassedOn = recording.inputs.during(false, () => request.is404);
          if (isPassedOn && !cache.paths.namesRoute(...paths, [])) recording.reject('route');
          handlerHeaders.set(reply, reply.getHeaders());
          const isSerialized = typeof payload === 'string' || ArrayBuffer.isView(payload);
          if (!isSerialized && payload !== undefined) return send.call(reply, payload);
          recording.inputs.leaveHandler();
          return outsideHandler(() => send.call(reply, payload));
        };
        senders.set(reply, (payload) => {
          const headers = handlerHeaders.get(reply);
          // A hook has responded during the lookup.
          if (headers === undefined) {
            recording.reject('preempted');
            return payload;
          }
          const all = reply.getHeaders();
          for (const name of ['content-type', 'content-encoding', 'etag']) {
            if (name in all) headers[name] = all[name];
          }
          const etag = recording.made(reply.statusCode, headers, payload ?? '');
          if (etag !== undefined) reply.header('etag', etag);
          if (!recording.isUnmodified) return payload;
          reply.statusCode = 304;
          reply.removeHeader('content-type');
          return null;
        });
        flow.render(recording);
      },
      replay: (stored) => flow.replay(() => replay(reply, stored), stored),
    });
    served.catch(flow.next);
  }

  function replay(reply: FastifyReply, { body, headers, kind, status }: Reply): void {
    reply.statusCode = status;
    for (const name in headers) {
      if (headers[name] === null) reply.removeHeader(name);
      else reply.header(name, headers[name]);
    }
    const content = kind === 'text' ? body.toString() : body;
    const payload = body.length === 0 ? undefined : content;
    // Earlier onSend hooks have already had their effect on the stored body, but may fail.
    senders.set(reply, (given) => (reply.statusCode === status ? payload : given));
    reply.send(payload);
  }

  app.addHook('onSend', (_request: Req, reply: FastifyReply, payload: unknown, done: Done) => {
    const sender = senders.get(reply);
    senders.delete(reply);
    if (sender === undefined) return done(null, payload);
    outsideHandler(() => done(null, sender(payload)));
  });
  // The error handler may respond with 200.
  app.addHook('onError', (_request: Req, reply: FastifyReply, _error: unknown, done: Done) => {
    recordings.get(reply)?.reject('error');
    done();
  });
  return serve;
}

export function endHandlerAfterSerializers(route: Route): void {
  route.preSerialization = [route.preSerialization ?? [], leaveHandler].flat();
}

/** Ends the code that a hit skips. The later `onSend` hooks run on a hit too, so they may write. */
function leaveHandler(_request: unknown, reply: FastifyReply, payload: unknown, done: Done): void {
  if (handlerHeaders.has(reply)) handlerHeaders.set(reply, reply.getHeaders());
  recordings.get(reply)?.inputs.leaveHandler();
  outsideHandler(() => done(null, payload));
}

function inLoadOrder(app: object & Loader, run: () => void): void {
  if (app.after === undefined) run();
  else app.after(run);
}
