/** The adapter for handlers from `Request` to `Response`, as in Hono and Next.js. */
import { setImmediate } from 'node:timers/promises';
import { invalid } from '../../options/known-options.js';
import { watchSignal } from '../../platform/time.js';
import type { ClientSource } from '../options.js';
import type { HttpCache, HttpCacheOptions } from './options.js';
import type { Recording } from './recording.js';
import { ResponseCache } from './response-cache.js';
import { textOf } from './rules.js';

/** A body in more chunks counts as a stream. */
const CHUNKS_MAX = 64;

/** The property of a response that says which cache last set its `Cache-Status`, and when. */
const MARK: unique symbol = Symbol('cashe');

interface Call {
  readonly cache: object;
  readonly atMs: number;
}

/** Returns a handler that caches the responses of `handler`, and passes it all arguments. */
export function fetchCache<Req extends Request, Rest extends unknown[]>(
  cashe: ClientSource,
  handler: (request: Req, ...rest: Rest) => Response | PromiseLike<Response>,
  options: HttpCacheOptions<Req> = {},
): HttpCache & ((request: Req, ...rest: Rest) => Promise<Response>) {
  if (typeof handler !== 'function') {
    throw invalid('fetchCache needs a handler, as in fetchCache(cashe, app.fetch)');
  }
  const cache = new ResponseCache<Req>(cashe, options, handler);
  const cached = (request: Req, ...rest: Rest): Promise<Response> => {
    const { method, url } = request;
    const headers = Object.fromEntries(request.headers);
    // Next.js puts the server's own address into the URL.
    const alias = url.split('/', 3)[2] === headers['host'] ? undefined : headers['host'];
    const call = { cache, atMs: performance.now() };
    return cache.serve<Response>(request, {
      target: { method, url, alias, headers },
      preset: () => ({}),
      pass: async (status) => withStatus(await handler(request, ...rest), status, call),
      async render(recording) {
        if (request.signal.aborted) recording.reject('aborted');
        watchSignal(request.signal, () => recording.reject('aborted'));
        const response = await record(await handler(request, ...rest), recording, call);
        return withStatus(response, recording.statusAfter({}), call);
      },
      replay({ body, headers: stored, status }) {
        const sent: Record<string, string> = {};
        for (const name in stored) if (stored[name] !== null) sent[name] = textOf(stored[name]);
        const content = method === 'HEAD' || body.length === 0 ? null : body;
        return new Response(content, { status, headers: sent });
      },
    });
  };
  return Object.assign(cached, cache.methods);
}

async function record(response: Response, recording: Recording, call: Call): Promise<Response> {
  const { status, statusText } = response;
  const headers = Object.fromEntries(response.headers);
  if (!recording.allows(status, headers)) return response;
  if (hasOldStatus(response, call)) delete headers['cache-status'];
  const body = response.body && (await readReady(response.body, recording));
  const etag = recording.made(status, headers, body ?? '');
  recording.sent(status, headers);
  if (etag !== undefined) headers['etag'] = etag;
  if (!recording.isUnmodified) return new Response(body, { status, statusText, headers });
  for (const name of ['content-type', 'content-length']) delete headers[name];
  return new Response(null, { status: 304, headers });
}

/**
 * Every body is a stream here. Returns its bytes if it ends in this iteration of the event loop,
 * and otherwise a stream of the whole body.
 */
async function readReady(
  body: ReadableStream<Uint8Array>,
  recording: Recording,
): Promise<Buffer | ReadableStream<Uint8Array>> {
  const reader = body.getReader();
  const chunks: Uint8Array[] = [];
  const late = setImmediate(undefined);
  let reading = reader.read();
  for (let size = 0; chunks.length < CHUNKS_MAX; reading = reader.read()) {
    const read = await Promise.race([reading, late]).catch(() => undefined);
    if (read?.done) return Buffer.concat(chunks);
    if (!ArrayBuffer.isView(read?.value)) break;
    size += read.value.length;
    if (size > recording.maxBodyBytes) {
      recording.reject('too-large');
      break;
    }
    chunks.push(read.value);
  }
  let pending: typeof reading | undefined = reading;
  // An error reaches the visitor through `pull`, if the body is ever read.
  reading.catch(() => undefined);
  return new ReadableStream({
    async pull(controller) {
      if (chunks.length > 0) return controller.enqueue(chunks.shift()!);
      const { done, value } = await (pending ?? reader.read());
      pending = undefined;
      return done ? controller.close() : controller.enqueue(value);
    },
    cancel: (reason) => reader.cancel(reason),
  });
}

/** A handler may return one response many times, which then has the entry of another request. */
function hasOldStatus(response: Response, call: Call): boolean {
  const mark = (response as { [MARK]?: Call })[MARK];
  return mark !== undefined && (mark.cache === call.cache || mark.atMs < call.atMs);
}

/** Adds to the `Cache-Status` of any caches that the handler has used. */
function withStatus(response: Response, status: string, call: Call): Response {
  try {
    if (!response.headers.has('cache-status') || hasOldStatus(response, call)) {
      response.headers.set('cache-status', status);
      const value = { cache: call.cache, atMs: performance.now() };
      Object.defineProperty(response, MARK, { value, configurable: true });
      return response;
    }
  } catch {
    // The headers of `fetch` and `Response.redirect` are immutable.
  }
  if (!(response?.status >= 200)) return response;
  const copy = new Response(response.body, response);
  copy.headers.append('cache-status', status);
  return copy;
}
