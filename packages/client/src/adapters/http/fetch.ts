/** The adapter for handlers from `Request` to `Response`, as in Next.js. */

import { invalid } from '@cashe/engine/api';
import { nextContextFinder } from '../../caching/functions/next-context.js';
import type { Untyped } from '../../calls/type-helpers.js';
import type { ClientSource } from '../options.js';
import {
  bodyOf,
  fetchTargetOf,
  hasOldStatus,
  pathOf,
  recordResponse,
  watchAbort,
  withStatus,
} from './fetch-messages.js';
import type { NodeBindings } from './node-messages.js';
import type { HttpCache, HttpCacheOptions } from './options.js';
import { ResponseCache } from './response-cache.js';
import { textOf } from './rules.js';

/** Next.js lists the cookies that `cookies().set` has set in this property of `mutableCookies`. */
const SET_COOKIES: unique symbol = Symbol.for('next.mutated.cookies');

/**
 * Requests may share an argument, so the cache does not instrument it, and always counts it as
 * read. The `params` that Next.js passes are a promise, and follow from the URL.
 */
function argumentsOf(rest: unknown[]): object {
  const isOfNext = (one: Untyped): boolean =>
    typeof one?.params?.then === 'function' && Reflect.ownKeys(one).length === 1;
  return Object.freeze({ ...rest.map((one) => (isOfNext(one) ? undefined : one)) });
}

/** Returns a handler that caches the responses of `handler`, and passes it all arguments. */
export function fetchCache<Req extends Request, Rest extends unknown[]>(
  cashe: ClientSource,
  handler: (request: Req, ...rest: Rest) => Response | PromiseLike<Response>,
  options: HttpCacheOptions<Req>,
): HttpCache & ((request: Req, ...rest: Rest) => Promise<Response>) {
  if (typeof handler !== 'function') {
    throw invalid(
      "fetchCache needs a handler, as in fetchCache(cashe, handler, { name: 'products' })",
    );
  }
  const adapter = { call: 'fetchCache(cashe, handler', handler };
  const cache = new ResponseCache<Req>(cashe, options, adapter);
  const findNextContext = nextContextFinder();
  const cached = async (request: Req, ...rest: Rest): Promise<Response> => {
    const { incoming, outgoing }: NodeBindings = Object(rest[0]);
    const routed = pathOf(request);
    const paths = [incoming?.url ?? routed, routed] as const;
    if (!cache.paths.covers(...paths)) return handler(request, ...rest);
    // Next.js passes the route's parameters as an argument, and Bun on the request. In both, each
    // is a whole segment.
    const names = (params: unknown): boolean =>
      cache.paths.namesRoute(...paths, [params, `/:${Object.keys(Object(params)).join('/:')}`]);
    const isNamed = names(Reflect.get(request, 'params')) || names(await Object(rest[0]).params);
    const call = { cache, atMs: performance.now() };
    // With `headers()` and `cookies()`, Next.js bypasses the request and the response.
    const next = findNextContext?.();
    return cache.serve<Response>(request, {
      target: fetchTargetOf(request),
      obstacle: isNamed ? undefined : 'route',
      message: incoming,
      fetchRequests: next ? [request, next] : [request],
      holders: () => ({ request, message: incoming, outgoing, arguments: argumentsOf(rest) }),
      preset: () => ({}),
      pass: async (status) => withStatus(await handler(request, ...rest), status, call),
      async render(recording) {
        watchAbort(request, recording);
        // The reads of the cookies that Next.js has parsed are not watched.
        if (next || 'cookies' in request) recording.inputs.readHeader('cookie');
        const made = await handler(request, ...rest);
        const nextCookies = Object(Reflect.get(Object(next), 'mutableCookies'))[SET_COOKIES];
        if (nextCookies?.length > 0 || outgoing?.hasHeader('set-cookie'))
          recording.reject('set-cookie');
        const headers = Object.fromEntries(made.headers);
        if (hasOldStatus(made, call)) delete headers['cache-status'];
        const response = await recordResponse(made, headers, recording);
        recording.sent(made.status, headers);
        return withStatus(response, recording.statusAfter({}), call);
      },
      replay(reply) {
        const headers: Record<string, string> = {};
        for (const [name, value] of Object.entries(reply.headers))
          if (value !== null) headers[name] = textOf(value);
        return new Response(request.method === 'HEAD' ? null : bodyOf(reply), {
          status: reply.status,
          headers,
        });
      },
    });
  };
  return Object.assign(cached, cache.methods);
}
