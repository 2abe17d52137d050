/**
 * Follows a request through the layers of Express's routers. Express has no hook that tells earlier
 * middleware of an error or of the matched route, so this wraps the methods that call the layers.
 */
import type { IncomingMessage } from 'node:http';
import type { Untyped } from '../../calls/type-helpers.js';

type Request = IncomingMessage & { app?: Untyped; next?: unknown; route?: Untyped };

/** A mount, route or handler that has the request now. */
interface OpenLayer {
  /** Identifies the router or route that has called the layer. */
  readonly next: unknown;
  /** The object in `request.params`, which handlers may change. */
  readonly assigned: unknown;
  /** A copy of the parameters that the router has parsed for the layer. */
  readonly params: object;
  /** Only the layer of a route has one. */
  readonly route: { readonly path: unknown } | undefined;
}

/** Express's own layer. Depending on the version, it has its path or its parameters' `keys`. */
interface Layer extends Partial<Pick<OpenLayer, 'route'>> {
  readonly rawPath?: unknown;
  readonly keys?: readonly (string | { readonly name: string })[];
}

/** A route that has run, with its own parameters and those of the mounts around it. */
interface EnteredRoute {
  readonly path: unknown;
  readonly parameters: unknown[];
}

/** The methods of a layer, in Express 5 and in Express 4. */
const ERROR_METHODS = ['handleError', 'handle_error'];
const REQUEST_METHODS = ['handleRequest', 'handle_request'];

const listeners = new WeakMap<object, () => void>();
/** Outermost first. All requests are followed, because the cache may be inside a mount. */
const openLayers = new WeakMap<object, OpenLayer[]>();
const enteredRoutes = new WeakMap<object, EnteredRoute[]>();
/** Requests seen before their first route. The others began before the methods were wrapped. */
const fullyFollowed = new WeakSet<object>();
const wrapped = new WeakSet<object>();

/** Calls `onError` if Express passes an error on, to handlers that may respond with 200. */
export function followLayers(request: Request, params: unknown, onError: () => void): void {
  listeners.set(request, onError);
  notice(request);
  if (!openLayers.has(request)) enter(request, request.next, params, {});
  // So far, a route with a wildcard has served as middleware.
  const routes = enteredRoutes.get(request)?.filter(({ path }) => !String(path).includes('*'));
  enteredRoutes.set(request, routes ?? []);
  // In Express 4, reading `router` throws.
  const router = request.app?._router ?? request.app?.router;
  const layer: unknown = router?.stack?.[0];
  const prototype = layer && Object.getPrototypeOf(layer);
  if (!prototype || wrapped.has(prototype)) return;
  wrapped.add(prototype);
  precede(ownerOf(router, 'handle'), ['handle'], (_router, entering) => notice(entering));
  precede(prototype, ERROR_METHODS, (_layer, _error, failed) => listeners.get(failed)?.());
  precede(prototype, REQUEST_METHODS, (entered, entering, _response, next) =>
    enter(entering, next, assignedParamsOf(entering), entered),
  );
}

/**
 * The parameters of each route that has run. Empty if the last one has passed the request on, or if
 * one may have run unseen.
 */
export function routesOf(request: Request): unknown[][] {
  if (!fullyFollowed.has(request)) return [];
  const entered = enteredRoutes.get(request) ?? [];
  const routes = entered.map(({ parameters, path }) => [...parameters, path]);
  if (routes.length > 0 && !openLayers.get(request)?.some(({ route }) => route)) return [];
  return [...routes, [...routeParametersOf(request), entered.at(-1)?.path]];
}

/** The parameters of the current route and of the mounts around it, which `params` lacks. */
function routeParametersOf(request: Request): unknown[] {
  const layers = openLayers.get(request) ?? [];
  const current = assignedParamsOf(request);
  if (current === undefined || layers.some(({ assigned }) => assigned === current))
    return layers.map(({ params }) => params);
  // Other parameters come from a handler, or from a router whose layers are not followed.
  return [declaredBy(Object.getOwnPropertyDescriptor(request, 'route')?.value, current)];
}

function declaredBy(route: OpenLayer['route'], params: unknown): object {
  return picked(params, namesIn(route?.path));
}

/** A path is a text, a regular expression with named groups, or a list of these. */
function namesIn(path: unknown): string[] {
  return String(path).match(/(?<=:"?|\?<)\w+/g) ?? [];
}

function picked(params: unknown, names: readonly string[]): object {
  return Object.fromEntries(names.map((name) => [name, Object(params)[name]]));
}

/** Express never resets `route`, so no route has run while it is undefined. */
function notice(request: Request): void {
  if (Object.getOwnPropertyDescriptor(request, 'route') === undefined) fullyFollowed.add(request);
}

/** A router calls one layer at a time, so its earlier layer has ended, with all inside it. */
function enter(request: object, next: unknown, assigned: unknown, layer: Layer): void {
  const { keys, rawPath, route } = layer;
  const layers = openLayers.get(request) ?? [];
  const ended = layers.findIndex((open) => open.next === next);
  if (ended >= 0) layers.length = ended;
  // Nothing is parsed for the handlers of a route.
  const parsed = layers.at(-1)?.route ? undefined : assigned;
  // A callback of `app.param` may have added others.
  const names = keys?.map((key) => (typeof key === 'string' ? key : key.name)) ?? namesIn(rawPath);
  const params = route ? declaredBy(route, assigned) : picked(parsed, names);
  layers.push({ next, assigned, params, route });
  openLayers.set(request, layers);
  if (route === undefined) return;
  const entered = { path: route.path, parameters: layers.map((open) => open.params) };
  enteredRoutes.set(request, [...(enteredRoutes.get(request) ?? []), entered]);
}

/** Skips the getter that watches the handler's reads, and stays until a router assigns `params`. */
function assignedParamsOf(request: object): unknown {
  return Object.getOwnPropertyDescriptor(request, 'params')?.value;
}

function ownerOf(object: object, name: string): object {
  const parent = Object.getPrototypeOf(object);
  return parent !== null && name in parent ? ownerOf(parent, name) : object;
}

function precede(prototype: Untyped, names: string[], run: (...args: Untyped[]) => void): void {
  for (const name of names.filter((one) => one in prototype)) {
    const original = prototype[name];
    prototype[name] = function (...args: unknown[]): unknown {
      run(this, ...args);
      return original.apply(this, args);
    };
  }
}
