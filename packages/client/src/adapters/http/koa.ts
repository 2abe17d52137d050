/** The adapter for Koa, and so for Strapi. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Http2ServerRequest, Http2ServerResponse } from 'node:http2';
import { rule } from '@cashe/engine/api';
import type { Untyped } from '../../calls/type-helpers.js';
import type { ClientSource } from '../options.js';
import { isOuterMiddleware, markRequests } from './contexts.js';
import { onKoaError } from './koa-errors.js';
import { setHeaders, targetOf, watchHead } from './node-messages.js';
import type { AppCacheOptions, HttpCache } from './options.js';
import type { Recording } from './recording.js';
import { followHandler, type Handler, responderOf } from './responders.js';
import { ResponseCache } from './response-cache.js';

/** The part of Koa's context that the cache uses. */
export interface KoaContext {
  readonly req: IncomingMessage | Http2ServerRequest;
  readonly res: ServerResponse | Http2ServerResponse;
  readonly request?: object;
  readonly response?: object;
  readonly state?: object;
  readonly originalUrl: string;
  readonly respond?: boolean | undefined;
  status: number;
  body: unknown;
}

/** A layer of @koa/router: a route, or middleware if it has no methods. */
interface Layer {
  readonly methods: readonly string[];
  readonly stack: Handler[];
  captures?(path: string): unknown;
  params?(path: string, captures: unknown, params: object): unknown;
}

export interface KoaCacheOptions<Context> extends AppCacheOptions<Context> {
  /** Outer middleware gets JSON bodies as bytes, so that a hit need not parse them. */
  readonly rawJson?: boolean | undefined;
}

/** Returns middleware that caches the responses to `paths`. A hit skips everything after it. */
export function koaCache<Context extends KoaContext = Untyped>(
  cashe: ClientSource,
  options: KoaCacheOptions<NoInfer<Context>>,
): HttpCache & ((context: KoaContext, next: () => Promise<unknown>) => Promise<unknown>) {
  const rawJson = rule('true or false', (value) => typeof value === 'boolean');
  const cache = new ResponseCache<Context>(cashe, options, {
    call: 'koaCache(cashe',
    rules: { rawJson },
  });
  markRequests();
  const middleware = (context: KoaContext, next: () => Promise<unknown>): Promise<unknown> => {
    // The messages of HTTP/2 have all that the cache uses of these.
    const [req, res] = [context.req as IncomingMessage, context.res as ServerResponse];
    const { originalUrl } = context;
    const paths = [originalUrl, req.url!] as const;
    if (!cache.paths.covers(...paths)) return next();
    return cache.serve<unknown>(context as Context, {
      target: targetOf(req, ...paths),
      message: req,
      holders: () => ({
        ...{ context, state: context.state, request: context.request, message: req },
        ...{ response: context.response, outgoing: res },
      }),
      preset: () => res.getHeaders(),
      presetStatus: () => res.statusCode,
      pass(status) {
        setHeaders(res, { 'cache-status': status });
        return next();
      },
      async render(recording) {
        watchHead(res, recording);
        onKoaError(context, () => recording.reject('error'));
        // Koa sets headers with a body, and sends both only after the handler has returned.
        let isRunning = true;
        const { setHeader } = res;
        res.setHeader = (name, value) => {
          if (isRunning && isOuterMiddleware(req)) recording.reject('preempted');
          return setHeader.call(res, name, value);
        };
        const routesOf = recording.inputs.during(false, () => followRoutes(context));
        const result = await next();
        isRunning = false;
        const routes = recording.inputs.during(false, routesOf);
        if (!cache.paths.namesRoutes(...paths, routes)) recording.reject('route');
        record(context, recording, options.rawJson === true);
        return result;
      },
      replay({ body, headers, kind, status }) {
        if (kind === 'json' && !options.rawJson) context.body = JSON.parse(body.toString());
        else context.body = kind === 'text' ? body.toString() : body;
        context.status = status;
        setHeaders(res, headers);
      },
    });
  };
  return Object.assign(middleware, cache.methods);
}

/**
 * Returns a function that gives the parameters of each route up to the one that has responded. A
 * router assigns `router` once it has listed the layers that match, and before it calls them.
 */
function followRoutes(context: KoaContext): () => unknown[][] {
  // `params` mixes the parameters of all routes, so each route parses the path again.
  const parameters = new Map<Layer, unknown>();
  let router: unknown = Reflect.get(context, 'router');
  const set = (next: unknown): void => {
    router = next;
    const path: string = Reflect.get(context, 'path');
    for (const route of matchedRoutesOf(context).filter((one) => !parameters.has(one))) {
      followHandler(route.stack, route.stack.length - 1);
      parameters.set(route, route.params?.(path, route.captures?.(path), {}));
    }
  };
  set(router);
  Object.defineProperty(context, 'router', { configurable: true, get: () => router, set });
  return () => {
    const routes = matchedRoutesOf(context);
    const last = routes.findLastIndex(({ stack }) => stack.at(-1) === responderOf(context));
    return routes
      .slice(0, last + 1)
      .map((route) => [parameters.get(route), Reflect.get(route, 'path')]);
  };
}

function matchedRoutesOf(context: KoaContext): Layer[] {
  const matched: unknown = Reflect.get(context, 'matched');
  if (!Array.isArray(matched)) return [];
  return matched.filter(
    (layer) => layer?.stack?.[0] && layer.methods?.includes(context.req.method),
  );
}

function record(context: KoaContext, recording: Recording, isRaw: boolean): void {
  const { body, res, respond, status } = context;
  const headers = res.getHeaders();
  if (respond === false) recording.reject('stream');
  if (!recording.allows(status, headers)) return;
  const json = jsonOf(body);
  const content = status === 204 ? '' : (json ?? body);
  const etag = recording.made(status, headers, content, json ? 'json' : undefined);
  if (etag !== undefined) res.setHeader('etag', etag);
  if (recording.isUnmodified) context.status = 304;
  else if (isRaw && json) context.body = Buffer.from(json);
}

/** Returns undefined for a body that Koa would not send as a JSON object or array. */
function jsonOf(body: unknown): string | undefined {
  const isData = /^\[object (Object|Array)]$/.test(Object.prototype.toString.call(body));
  if (!isData || typeof Reflect.get(body as object, 'pipe') === 'function') return undefined;
  try {
    const json = JSON.stringify(body);
    return /^[[{]/.test(json) ? json : undefined;
  } catch {
    // Outer middleware may have a serializer of its own, such as for BigInts.
    return undefined;
  }
}
