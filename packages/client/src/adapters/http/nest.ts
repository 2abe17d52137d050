/** The adapter for NestJS, on Express or Fastify. As an interceptor, it follows all guards. */
import type { Untyped } from '../../api/type-helpers.js';
import { invalid } from '../../options/known-options.js';
import type { ClientSource } from '../options.js';
import { isOuterMiddleware, markRequests } from './contexts.js';
import { serveExpress } from './express.js';
import { attachToFastify, endHandlerAfterSerializers } from './fastify.js';
import type { Flow } from './node-messages.js';
import type { HttpCache, HttpCacheOptions } from './options.js';
import { ResponseCache } from './response-cache.js';
import { textOf } from './rules.js';
import type { Reply } from './stored-response.js';

interface NestApplication {
  getHttpAdapter(): { getType(): string; getInstance(): Untyped };
  useGlobalInterceptors(interceptor: Untyped): unknown;
}

interface ExecutionContext {
  getType(): string;
  getArgs(): [request: Untyped, response: Untyped];
}

interface Observer {
  next(value: unknown): void;
  error(error: unknown): void;
  complete(): void;
}

/** The part of RxJS's class that the cache uses. */
interface Observable {
  constructor: new (subscribe: (observer: Observer) => unknown) => Observable;
  subscribe(observer: Observer): unknown;
}

/** With these methods of a response, NestJS sends a handler's result. */
const SENDERS = ['send', 'json', 'redirect', 'render', 'view'];

/** Caches the responses of all controllers. A hit runs their guards, but not their pipes. */
export function nestCache<Req extends object = Untyped>(
  app: NestApplication,
  cashe: ClientSource,
  options: HttpCacheOptions<NoInfer<Req>> = {},
): HttpCache {
  if (typeof app?.useGlobalInterceptors !== 'function') {
    throw invalid('nestCache takes the application first, as in nestCache(app, cashe)');
  }
  const cache = new ResponseCache<Untyped>(cashe, options);
  markRequests();
  const platform = app.getHttpAdapter();
  const fastify = platform.getType() === 'fastify' ? platform.getInstance() : undefined;
  const serveFastify = fastify && attachToFastify(fastify, cache);
  fastify?.addHook('onRoute', endHandlerAfterSerializers);

  function intercept(context: ExecutionContext, handler: { handle(): Observable }): unknown {
    if (context.getType() !== 'http') return handler.handle();
    const [request, response] = context.getArgs();
    return new Promise((resolve, reject) => {
      let hasResult = false;
      const flow: Flow = {
        next: (error) => (error === undefined ? resolve(handler.handle()) : reject(error)),
        render(recording) {
          const results = handler.handle();
          const watch = (observer: Observer): unknown =>
            results.subscribe({
              next(value) {
                hasResult = true;
                observer.next(value);
              },
              error(error) {
                recording.reject('error');
                observer.error(error);
              },
              complete: () => observer.complete(),
            });
          resolve(new results.constructor(watch));
        },
        replay(send, reply) {
          replaceSenders(response, send);
          // Earlier interceptors need a result, for example to end a transaction or a timeout.
          resolve([resultOf(reply)]);
        },
        followsGuards: true,
        // NestJS sends the handler's result from the outer context.
        isOuter: () => !hasResult && isOuterMiddleware(serveFastify ? request.raw : request),
      };
      if (serveFastify) serveFastify(request, response, flow);
      else serveExpress(cache, request, response, flow);
    });
  }

  app.useGlobalInterceptors({ intercept });
  return cache.methods;
}

/** Makes NestJS send the stored reply in place of the result. */
function replaceSenders(response: Untyped, send: () => void): void {
  let state: 'due' | 'sending' | 'sent' = 'due';
  const sendOnce = (): void => {
    if (state !== 'due') return;
    state = 'sending';
    send();
    state = 'sent';
  };
  for (const name of SENDERS) {
    const original = response[name];
    response[name] = (...args: unknown[]): unknown => {
      // An `onSend` hook of Fastify may still fail the stored reply.
      const hasFailed = state === 'sent' && response.statusCode >= 400 && response.sent === false;
      if (state === 'sending' || hasFailed) return original.apply(response, args);
      sendOnce();
      return response;
    };
  }
  // NestJS sends nothing for a handler that takes `@Res()`.
  setImmediate(sendOnce);
}

function resultOf({ body, headers }: Reply): unknown {
  const text = body.toString();
  try {
    return textOf(headers['content-type']).includes('json') ? JSON.parse(text) : text;
  } catch {
    return text;
  }
}
