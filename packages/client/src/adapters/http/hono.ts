/** The adapter for Hono. */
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
import type { Inputs } from './inputs.js';
import { intercept } from './interception.js';
import { keysOf } from './known-properties.js';
import { type NodeBindings, watchHead } from './node-messages.js';
import type { AppCacheOptions, HttpCache } from './options.js';
import { followHandler, type Handler, responderOf } from './responders.js';
import { ResponseCache } from './response-cache.js';
import { type HeaderValues, textOf } from './rules.js';

/** These methods call a function that earlier middleware may have set for this visitor. */
const INPUT_METHODS = ['render', 'getLayout'];
const VALIDATION_TARGETS = ['header', 'cookie', 'query', 'param', 'json', 'form'];

/** A handler that matches the request. Its router keeps the pair for all requests. */
type Match = [Handler, { readonly method: string; readonly path: string }];

/** The part of Hono's context that the cache uses. */
export interface HonoContext {
  readonly req: { readonly raw: Request; param(): unknown; valid(target: never): unknown };
  readonly env: unknown;
  readonly var: object;
  readonly error: unknown;
  readonly finalized: boolean;
  res: Response | undefined;
  header(name: string, value: string | undefined): void;
  newResponse(body: Untyped, status?: Untyped): Response;
}

/** Returns middleware that caches the responses to `paths`. A hit skips everything after it. */
export function honoCache<Context extends HonoContext = Untyped>(
  cashe: ClientSource,
  options: AppCacheOptions<NoInfer<Context>>,
): HttpCache & ((context: HonoContext, next: () => Promise<void>) => Promise<void>) {
  const cache = new ResponseCache<Context>(cashe, options, { call: 'honoCache(cashe' });
  let knownProperties: ReadonlySet<string> | undefined;
  const middleware = (context: HonoContext, next: () => Promise<void>): Promise<void> => {
    const request = context.req.raw;
    const { incoming, outgoing }: NodeBindings = context.env ?? {};
    // A mount strips its prefix from the URL, but not from Node.js's request.
    const routed = pathOf(request);
    const sent = incoming?.url ?? routed;
    if (!cache.paths.covers(sent, routed)) return next();
    const call = { cache, atMs: performance.now() };
    const withOutgoing = ({ headers }: Response): HeaderValues => ({
      ...outgoing?.getHeaders(),
      ...Object.fromEntries(headers),
    });
    const target = fetchTargetOf(request);
    knownProperties ??= propertiesOfHono(context);
    return cache.serve<void>(context as Context, {
      target: sent === routed ? target : { ...target, alias: `${target.alias} ${sent}` },
      message: incoming,
      fetchRequests: [request],
      knownProperties,
      inheritedInputs: INPUT_METHODS,
      holders: () => ({
        ...{ var: context.var, context, request: context.req, raw: request },
        ...{ message: incoming, outgoing },
        // Requests may share `env`, so it is not instrumented, and always counts as read.
        given: Object.freeze({ env: context.env }),
        valid: validatedOf(context),
      }),
      // Reading `res` would make these headers override those of the handler.
      preset: () => withOutgoing(context.newResponse(null)),
      presetStatus: () => context.newResponse(null).status,
      async pass(status) {
        await next();
        if (context.finalized) replaceResponse(context, withStatus(context.res!, status, call));
      },
      async render(recording) {
        watchAbort(request, recording);
        watchVariables(context, recording.inputs);
        if (outgoing) watchHead(outgoing, recording);
        const routesOf = recording.inputs.during(false, () => followRoutes(context));
        await next();
        const routes = recording.inputs.during(false, routesOf);
        if (!cache.paths.namesRoutes(sent, routed, routes)) recording.reject('route');
        if (context.error !== undefined) recording.reject('error');
        if (!context.finalized) return recording.reject('error');
        const made = context.res!;
        const headers = withOutgoing(made);
        if (hasOldStatus(made, call)) delete headers['cache-status'];
        const response = await recordResponse(made, headers, recording);
        if (outgoing === undefined) recording.sent(made.status, headers);
        replaceResponse(context, withStatus(response, recording.statusAfter({}), call));
      },
      replay(reply) {
        for (const [name, value] of Object.entries(reply.headers))
          context.header(name, value === null ? undefined : textOf(value));
        replaceResponse(context, context.newResponse(bodyOf(reply), reply.status));
      },
    });
  };
  return Object.assign(middleware, cache.methods);
}

/** Returns the results of earlier validators, frozen so that they always count as read. */
function validatedOf({ req }: HonoContext): object {
  const results = VALIDATION_TARGETS.map((target) => [target, req.valid(target as never)]);
  return Object.freeze(Object.fromEntries(results.filter(([, result]) => result !== undefined)));
}

/** Hono's methods are properties of each context, and differ between its versions. */
function propertiesOfHono(context: HonoContext): ReadonlySet<string> {
  const blank: HonoContext = Reflect.construct(context.constructor, [context.req.raw]);
  const methods = keysOf(blank).filter((name) => !INPUT_METHODS.includes(name));
  return new Set([
    ...[...methods, 'res', 'var', 'get'].map((name) => `context.${name}`),
    ...keysOf(blank.req).map((name) => `request.${name}`),
  ]);
}

/**
 * Returns a function that gives the parameters of each route up to the one that has responded. A
 * handler for a wildcard is middleware if it is for all methods, or does not follow the cache.
 */
function followRoutes(context: HonoContext): () => unknown[][] {
  const request: Untyped = context.req;
  const own: number = request.routeIndex;
  const matches = matchesOf(request);
  for (const match of matches.slice(own + 1)) followHandler(match as Handler[], 0);
  // `notFound` passes the request on, as `next` does after the last route.
  let isPassedOn = false;
  intercept(context, 'notFound', (notFound) => (): unknown => {
    isPassedOn = true;
    return Reflect.apply(notFound as () => unknown, context, []);
  });
  return () => {
    if (isPassedOn) return [];
    const current: number = request.routeIndex;
    const last = matches.findLastIndex(([handler]) => handler === responderOf(context));
    const routes = matches.slice(0, last + 1).flatMap(([, { method, path }], at) => {
      if (at < last && path.endsWith('*') && (method === 'ALL' || at <= own)) return [];
      // `param` reads the parameters of this handler.
      request.routeIndex = at;
      return [[request.param(), path]];
    });
    request.routeIndex = current;
    return routes;
  };
}

/** Hono's request has its router's result under a symbol that is not exported. */
function matchesOf(request: object): Match[] {
  const keys = Reflect.ownKeys(request.constructor.prototype);
  const symbols = keys.filter((key) => typeof key === 'symbol');
  const result = symbols.map((symbol) => Reflect.get(request, symbol)).find(Array.isArray);
  return result?.[0].map(([match]: [Match]) => match) ?? [];
}

/** Hono would otherwise copy the headers of the old response into the new one. */
function replaceResponse(context: HonoContext, response: Response): void {
  context.res = undefined;
  context.res = response;
}

/** Hono keeps the variables in a private map, and `var` is a copy of it. */
function watchVariables(context: HonoContext, inputs: Inputs): void {
  const onRead = (key: unknown): void => inputs.readProperty(`var.${String(key)}`);
  intercept(context, 'get', (get) => (key: unknown): unknown => {
    onRead(key);
    return Reflect.apply(get as () => unknown, context, [key]);
  });
  const traps: ProxyHandler<object> = {
    get(variables, key) {
      onRead(key);
      return Reflect.get(variables, key);
    },
  };
  intercept(context, 'var', (variables) => new Proxy(variables as object, traps));
}
