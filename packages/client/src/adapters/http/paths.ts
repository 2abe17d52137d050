/** Matches requests against the option `paths`. Routers differ, so spelling counts. */
import { unescape as decoded } from 'node:querystring';

/** A path with one of these may reach another route, once a router has decoded or normalized it. */
const AMBIGUOUS = /\/\/|\/\.\.?(\/|$)|[^!-~]|[\\;#]|%([01]|2[35ef]|3[bf]|5c|7f|(?![\da-f]{2}))/i;
/** Literal segments and `:name`s, and then `/`, `/*` or nothing. */
const PATTERN = /^(?=\/)(\/(:\w+|[^/:*?+!(){}[\]]+))*(\/\*?)?$/;
/** Parameters are compared by name, so one of them would stand for both segments. */
const REPEATED_NAME = /(:\w+)\/(.*\/)?\1(\/|$)/;

export function isPathList(value: unknown): boolean {
  const isPattern = (one: unknown): boolean =>
    typeof one === 'string' &&
    PATTERN.test(one) &&
    !REPEATED_NAME.test(one) &&
    !AMBIGUOUS.test(encoded(one));
  return Array.isArray(value) && value.length > 0 && value.every(isPattern);
}

/**
 * The methods take the path that the visitor sent and the router's current path. Both may have a
 * query.
 */
export class Paths {
  readonly #any: RegExp;
  readonly #patterns: readonly { readonly path: RegExp; readonly segments: readonly string[] }[];

  constructor(patterns: readonly string[]) {
    this.#any = new RegExp(`^(?:${patterns.map(sourceOf).join('|')})$`);
    this.#patterns = patterns.map((pattern) => ({
      path: new RegExp(`^${sourceOf(pattern)}$`),
      segments: pattern.split('/'),
    }));
  }

  /** Both paths must match a pattern, unless the router's path only lacks a mount prefix. */
  covers(sent: string, routed: string): boolean {
    const isNamed = (path: string): boolean => this.#any.test(path) && !AMBIGUOUS.test(path);
    return isNamed(withoutQuery(sent)) && isNamed(wholePathOf(sent, routed));
  }

  /**
   * Whether a pattern names the route that has these `parameters`: each `:name` must be one of
   * them, with its segment as the value. So `/users/:id` does not name the route `/users/me`.
   * Parameters have no position, so their values must not be in the rest of the path too: in
   * `/orgs/me/users/me`, `id` may come from either segment. If the route's `path` is among the
   * parameters and shows that `id` is a whole segment, then it cannot come from a part of one.
   */
  namesRoute(sent: string, routed: string, parameters: readonly unknown[]): boolean {
    const whole = wholePathOf(sent, routed);
    const values = whole.split('/').map((segment) => decoded(segment));
    return this.#patterns.some(({ path, segments }) => {
      if (!path.test(whole)) return false;
      const rest = values.filter((_, at) => !segments[at]?.startsWith(':'));
      const hasParameter = (name: string, value: string): boolean => {
        const given = parameters
          .map((one) => (isText(one) ? undefined : Object(one)[name]))
          .filter((one) => one !== undefined);
        const isWhole =
          new Set(given).size === 1 && parameters.some((one) => hasSegment(one, name));
        const isElsewhere = rest.some((one) => (isWhole ? one === value : one.includes(value)));
        return !isElsewhere && given.some((one) => isSpelled(one, value));
      };
      return segments.every((one, at) => one[0] !== ':' || hasParameter(one.slice(1), values[at]!));
    });
  }

  /**
   * Whether every route that has run is named, given the parameters of each. Pass no `routes` if
   * the last one has passed the request on: only a pattern without parameters then matches.
   */
  namesRoutes(sent: string, routed: string, routes: readonly (readonly unknown[])[]): boolean {
    if (routes.length === 0) return this.namesRoute(sent, routed, []);
    return routes.every((parameters) => this.namesRoute(sent, routed, parameters));
  }
}

/**
 * Returns those of `params` that have the value of the segment where the route's whole `path`
 * declares them. The application may have set the others.
 */
export function declaredParams(params: unknown, path: string, routed: string): object {
  const segments = withoutQuery(routed).split('/');
  const declared = path.split('/').flatMap((segment, at) => {
    const name = /^:(\w+)/.exec(segment)?.[1];
    if (name === undefined) return [];
    const value: unknown = Object(params)[name];
    return isSpelled(value, decoded(segments[at] ?? '')) ? [[name, value]] : [];
  });
  return Object.fromEntries(declared);
}

function sourceOf(pattern: string): string {
  return encoded(pattern)
    .replace(/[.$^|]/g, '\\$&')
    .replace(/:\w+/g, '[^/]+')
    .replace('*', '.+');
}

function withoutQuery(target: string): string {
  return target.split('?', 1)[0]!;
}

/** The path that selects the route, with the prefix that a mount has removed. */
function wholePathOf(sentTarget: string, routedTarget: string): string {
  const [sent, routed] = [withoutQuery(sentTarget), withoutQuery(routedTarget)];
  return routed.startsWith('/') && sent.endsWith(routed) ? sent : routed;
}

const isText = (value: unknown): value is string => typeof value === 'string';

function hasSegment(path: unknown, name: string): boolean {
  return isText(path) && path.split('/').includes(`:${name}`);
}

/** A schema may turn a parameter into a number. */
function isSpelled(value: unknown, segment: string): boolean {
  return /^(string|number|bigint|boolean)$/.test(typeof value) && `${value}` === segment;
}

/** Spells a pattern as browsers send it. */
function encoded(pattern: string): string {
  return pattern.replace(/[^!-~\p{Surrogate}]/gu, encodeURI);
}
