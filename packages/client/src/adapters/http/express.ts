/** The adapter for Express, Connect and plain `node:http`. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Untyped } from '../../calls/type-helpers.js';
import type { ClientSource } from '../options.js';
import { markRequests, outsideHandler } from './contexts.js';
import { followLayers, routesOf } from './express-layers.js';
import {
  type Flow,
  flowOf,
  isNestHandler,
  setHeaders,
  targetOf,
  watchHead,
} from './node-messages.js';
import type { AppCacheOptions, HttpCache } from './options.js';
import type { Recording } from './recording.js';
import { ResponseCache } from './response-cache.js';
import type { HeaderValues } from './rules.js';
import type { Reply } from './stored-response.js';

/** Returns middleware that caches the responses to `paths`. A hit skips everything after it. */
export function expressCache<Req extends IncomingMessage = Untyped>(
  cashe: ClientSource,
  options: AppCacheOptions<NoInfer<Req>>,
): HttpCache &
  ((request: IncomingMessage, response: ServerResponse, next: (error?: unknown) => void) => void) {
  const cache = new ResponseCache<Req>(cashe, options, { call: 'expressCache(cashe' });
  markRequests();
  const middleware = (
    request: IncomingMessage,
    response: ServerResponse,
    next: (error?: unknown) => void,
  ): void => serveExpress(cache, request as Req, response, flowOf(request, next));
  return Object.assign(middleware, cache.methods);
}

export function serveExpress<Req extends IncomingMessage>(
  cache: ResponseCache<Req>,
  request: Req & { originalUrl?: string; baseUrl?: string; params?: unknown },
  response: ServerResponse,
  flow: Flow,
): void {
  const { baseUrl = '', url = '', originalUrl = url, params } = request;
  // Express gives the root of a mounted router the path '/', whether or not the URL has it.
  const isMountRoot = baseUrl + url.slice(1) === originalUrl;
  const routed = isMountRoot ? originalUrl : baseUrl + url;
  if (!cache.paths.covers(originalUrl, routed)) return void flow.next();
  const served = cache.serve<void>(request, {
    target: targetOf(request, originalUrl, routed),
    unrouted: () => Object.assign(Object.create(request), { baseUrl, params, url }),
    message: request,
    holders: () => ({ request, outgoing: response, locals: Reflect.get(response, 'locals') }),
    preset: () => response.getHeaders(),
    presetStatus: () => response.statusCode,
    pass(status) {
      setHeaders(response, { 'cache-status': status });
      flow.next();
    },
    render(recording) {
      const onError = (): void => recording.reject('error');
      recording.inputs.during(false, () => followLayers(request, params, onError));
      const isNamed = (): boolean =>
        cache.paths.namesRoutes(originalUrl, routed, routesOf(request));
      record(request, response, recording, flow, isNamed);
      flow.render(recording);
    },
    replay: (reply) => flow.replay(() => replay(request, response, reply), reply),
  });
  served.catch(flow.next);
}

function replay(request: IncomingMessage, response: ServerResponse, reply: Reply): void {
  const { body, headers, status } = reply;
  if (response.headersSent) return;
  response.statusCode = status;
  setHeaders(response, headers);
  if (body.length > 0) response.setHeader('content-length', body.length);
  response.end(request.method === 'HEAD' ? undefined : body);
}

/** A body counts as complete if `end` gets all of it. Nothing is held back. */
function record(
  request: IncomingMessage & { route?: { stack?: { handle: unknown }[] } },
  response: ServerResponse,
  recording: Recording,
  flow: Flow,
  isRouteNamed: () => boolean,
): void {
  let hasEnded = false;
  let awaitsInnerHooks = false;
  let early: HeaderValues | undefined;
  watchHead(response, recording, (_status, headers) => {
    if (awaitsInnerHooks) recording.add(headers);
    if (hasEnded) return false;
    early = headers;
    setImmediate(() => hasEnded || recording.reject('stream'));
    return true;
  });
  const { end, write, writeHead } = response;
  // Express drops the body if the visitor's copy is fresh, which would leave nothing to store.
  Object.defineProperty(request, 'fresh', { value: false, configurable: true });
  response.write = (...args: unknown[]) => {
    if (!hasEnded) recording.reject('stream');
    return Reflect.apply(write, response, args);
  };
  response.end = (...args: unknown[]) => {
    if (hasEnded) return Reflect.apply(end, response, args);
    hasEnded = true;
    const obstacle = flow.obstacle();
    if (obstacle !== undefined) recording.reject(obstacle);
    if (!isRouteNamed()) recording.reject('route');
    // A hit would skip the guards of NestJS.
    if (!flow.followsGuards && request.route?.stack?.some(({ handle }) => isNestHandler(handle)))
      recording.reject('use-nestCache');
    const { statusCode: status } = response;
    const headers = early ?? response.getHeaders();
    const etag = recording.made(status, headers, contentOf(args));
    if (response.headersSent) recording.sent(status, response.getHeaders());
    else {
      if (etag !== undefined) response.setHeader('etag', etag);
      Reflect.deleteProperty(request, 'fresh');
      if (recording.isUnmodified || Reflect.get(request, 'fresh')) {
        response.statusCode = 304;
        setHeaders(response, { 'content-type': null, 'content-length': null });
        args = args.filter((one) => typeof one === 'function');
      }
      awaitsInnerHooks = etag !== undefined && response.writeHead !== writeHead;
      if (awaitsInnerHooks)
        recording.inputs.during(true, () => response.writeHead(response.statusCode));
    }
    return outsideHandler(() => Reflect.apply(end, response, args));
  };
}

function contentOf([chunk, encoding]: unknown[]): unknown {
  if (!chunk || typeof chunk === 'function') return '';
  const isEncoded = typeof chunk === 'string' && typeof encoding === 'string';
  return isEncoded ? Buffer.from(chunk, encoding as BufferEncoding) : chunk;
}
