/**
 * Decides for each request whether it passes through, gets a stored response, or runs its handler
 * as a cached function. See docs/internals/caching.md#http-responses.
 *
 * - Middleware runs before the router has chosen a route, so the URL decides whether the cache
 *   looks for a response, and the parameters of the routes that have run decide whether it stores
 *   one. In Koa and Hono, the cache wraps a route's last handler to see it call `next`. Inside a
 *   route, that is too late for Koa's first request, as for Express's, so its response is not
 *   stored.
 *
 * - In NestJS, the cache stores no body. Earlier interceptors read the request before the cache can
 *   watch it, so what they add must not be stored.
 * - In Fastify, the cache is a route's last `preHandler`. Wrapping the handler would change the
 *   return value that other plugins' wrappers see.
 */
import { AsyncResource } from 'node:async_hooks';
import { hash } from 'node:crypto';
import { printable, quoted } from '@cashe/codec/api';
import { invalid } from '@cashe/engine/api';
import type { Cashe } from '../../api/cashe.js';
import { versionOf } from '../../caching/functions/app-version.js';
import {
  DEFAULT_TTL_MS,
  HANDLES_REQUESTS,
  HAS_DEPENDENCY,
} from '../../caching/functions/define.js';
import type { CachedFunction } from '../../caching/options/cached-options.js';
import { warnerOf } from '../../calls/warnings.js';
import { type ClientSource, clientOf } from '../options.js';
import { onWrite } from './contexts.js';
import { Credentials } from './credentials.js';
import { digestOf } from './digest.js';
import { HeaderReads } from './header-reads.js';
import { type InputSources, Inputs } from './inputs.js';
import { KEY_HEADERS } from './known-headers.js';
import { LateWrites } from './late-writes.js';
import {
  type Adapter,
  type Audience,
  checkedHttpOptions,
  type HttpCache,
  type HttpCacheOptions,
} from './options.js';
import { Paths } from './paths.js';
import { PrivateUrls } from './private-urls.js';
import { Recording } from './recording.js';
import { detailOf, type HeaderValues, isUnmodified, requestObstacle, textOf } from './rules.js';
import {
  differencesOf,
  type Reply,
  responseCodec,
  type StoredResponse,
  valuesOf,
  variantOf,
} from './stored-response.js';

/** Part of every key. Raise it if stored responses might not satisfy a changed rule. */
const RULES_VERSION = 5;
const TTL_MS_DEFAULT = 60_000;
const LOAD_TIMEOUT_MS_DEFAULT = 5_000;
const BODY_BYTES_DEFAULT = 1_048_576;
/** A variant may vary by further headers. After this many lookups, a request passes through. */
const LOOKUPS_MAX = 4;
/** These outcomes of a run do not show whether its URL is private. */
const INCONCLUSIVE: readonly unknown[] = [undefined, 'aborted', 'not-modified'];

export interface Target {
  readonly method: string | undefined;
  /** Absolute. Undefined if the host or the path is malformed. */
  readonly url: string | undefined;
  /** Whatever else selects the handler, such as a rewritten path. */
  readonly alias: string | undefined;
  readonly headers: HeaderValues;
}

/** One request in a framework. Exactly one of `pass`, `render` and `replay` is called, once. */
interface Exchange<Result> extends InputSources {
  readonly target: Target;
  /** Why the request must pass through, if only the adapter can tell. */
  readonly obstacle?: string | undefined;
  /** The request with the path that it had before the handler, if routers change that. */
  unrouted?(): object;
  /** The response headers that outer middleware has set. */
  preset(): HeaderValues;
  pass(cacheStatus: string): Result | PromiseLike<Result>;
  render(recording: Recording): Result | PromiseLike<Result>;
  replay(reply: Reply): Result;
}

type Run = () => Promise<StoredResponse | undefined>;

/** A request that may get a stored response. */
interface Visit<Result> {
  readonly exchange: Exchange<Result>;
  readonly inputs: Inputs;
  readonly preset: HeaderValues;
  readonly hasCredentials: boolean;
  /** A credential header whose value is new to this process. The request then stores nothing. */
  readonly newCredential: string | undefined;
  /** The `preset` headers that have had other values in the responses that were found so far. */
  readonly unchangedBefore: string[];
  /** Called after the handler. Returns a reason if the audience does not cover the response. */
  audienceObstacle(): undefined | Promise<string | undefined>;
  respond(result: PromiseLike<Result>): void;
}

interface Connected {
  readonly cashe: Cashe;
  readonly load: CachedFunction<[key: string, run?: Run], StoredResponse | undefined>;
}

export class ResponseCache<Req extends object> {
  readonly methods: HttpCache;
  /** Adapters leave a request untouched unless it is covered, and store only named routes. */
  readonly paths: Pick<Paths, 'covers' | 'namesRoute' | 'namesRoutes'>;
  readonly #options: HttpCacheOptions<Req>;
  readonly #handler: object | undefined;
  readonly #credentials: Credentials;
  readonly #privateUrls = new PrivateUrls();
  readonly #lateWrites = new LateWrites();
  readonly #entries = new WeakMap<object, number>();
  readonly #warn = warnerOf('CASHE_NOT_CACHED');
  readonly #warnOfAudience = warnerOf('CASHE_NOT_CACHED');
  readonly #warnOfProperty = warnerOf('CASHE_NOT_CACHED');
  readonly #warnOfWrite = warnerOf('CASHE_NOT_CACHED');
  #connected: Connected | undefined;

  constructor(source: ClientSource, options: HttpCacheOptions<Req>, adapter: Adapter) {
    const client = clientOf(source);
    this.#options = checkedHttpOptions(options, adapter);
    this.#handler = adapter.handler;
    const { ignoreCookies, ignoreHeaders, paths } = this.#options;
    this.paths = paths
      ? new Paths(paths)
      : { covers: () => true, namesRoute: () => true, namesRoutes: () => true };
    this.#credentials = new Credentials(ignoreCookies, ignoreHeaders);
    if (!('then' in source)) this.#connect(source as Cashe);
    const connect = (cashe: Cashe): Connected => this.#connected ?? this.#connect(cashe);
    // A missing version or a repeated name stays unhandled, so that it stops the start-up.
    void client.then(connect, (error: unknown) => this.#warnOf(error));
    this.methods = {
      invalidateAll: async () => connect(await client).load.invalidateAll(),
      stats: async () => connect(await client).load.stats(),
      explain: async (url, audience) => {
        const target = { method: 'GET', url, alias: undefined, headers: {} };
        return connect(await client).load.explain(keyOf(target, nameOf(audience), []));
      },
    };
  }

  #connect(cashe: Cashe): Connected {
    const { name, near, tags, timeoutMs } = this.#options;
    const ofCode = versionOf(cashe, this.#options.version, `the HTTP cache ${quoted(name)}`);
    const code = JSON.stringify([RULES_VERSION, ofCode, this.#handler?.toString()]);
    // Hexadecimal digits never spell a placeholder.
    const version = hash('sha256', code);
    const handle = Object.assign((_key: string, run?: Run) => run!(), {
      [HANDLES_REQUESTS]: onWrite,
    });
    const { ttlMs = TTL_MS_DEFAULT, loadTimeoutMs = LOAD_TIMEOUT_MS_DEFAULT } = this.#options;
    const limitMs = (): number | null =>
      this.#options.ttlMs === undefined
        ? Math.min(TTL_MS_DEFAULT, Reflect.get(load, DEFAULT_TTL_MS)())
        : ttlMs;
    const load: Connected['load'] = cashe.cached(name, handle, {
      ...{ loadTimeoutMs, near, tags, timeoutMs, ttlMs, version },
      key: (key) => key,
      codec: responseCodec,
      failOpen: true,
      ttlMsOf: (response) => {
        const freshMs = response?.lifetime?.freshMs;
        return freshMs === undefined ? limitMs() : Math.min(freshMs, limitMs() ?? freshMs);
      },
    });
    this.#connected = { cashe, load };
    return this.#connected;
  }

  serve<Result>(request: Req, exchange: Exchange<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      if (this.#connected === undefined) return resolve(exchange.pass(bypass('not-connected')));
      this.#serve(request, exchange, resolve).catch(reject);
    });
  }

  async #serve<Result>(
    request: Req,
    exchange: Exchange<Result>,
    respond: (result: Result | PromiseLike<Result>) => void,
  ): Promise<void> {
    const { target } = exchange;
    const { method, url } = target;
    if (method !== 'GET' && method !== 'HEAD') return respond(exchange.pass('Cashe; fwd=method'));
    // A response is sent before its run ends, so an outer cache would miss what it depends on.
    this.#connected!.cashe.doNotCache('an HTTP cache inside it has handled a request');
    const current = this.#credentials.withoutIgnoredCookies(target.headers);
    const obstacle = url === undefined ? 'url' : (requestObstacle(current) ?? exchange.obstacle);
    if (obstacle !== undefined) return respond(exchange.pass(bypass(obstacle)));
    const rawHeaders = exchange.message?.rawHeaders;
    const headers = this.#credentials.withArrived(current, rawHeaders);
    const ignoredCookies = this.#credentials.ignoredCookiesIn(target.headers, rawHeaders);
    const credentials = this.#credentials.namesIn(headers);
    const hasCredentials = credentials.length > 0;
    const headerReads = new HeaderReads(request, exchange);
    let audience: string | undefined;
    let audienceObstacle: Visit<Result>['audienceObstacle'] = () => undefined;
    if (this.#options.audience) {
      audience = this.#checked(
        await headerReads.watchAudience(() => this.#options.audience!(request)),
      );
      if (audience === undefined) return respond(exchange.pass(bypass('no-audience')));
      // What `audience` reads, such as a session, must not become a dependency of the response.
      audienceObstacle = AsyncResource.bind(() =>
        this.#checkAgain(audience, request, exchange, inputs),
      );
    } else {
      this.#credentials.count(current, credentials);
      if (hasCredentials) return respond(exchange.pass(bypass(detailOf(credentials[0]!))));
    }
    const preset = exchange.preset();
    if (preset['set-cookie']) return respond(exchange.pass(bypass('set-cookie')));

    const inputs = new Inputs(exchange, headers, ignoredCookies, this.#credentials, headerReads);
    const newCredential = this.#credentials.findNew(credentials, headers);
    const visit = {
      exchange,
      inputs,
      preset,
      hasCredentials,
      newCredential,
      unchangedBefore: [],
      audienceObstacle,
      respond,
    };
    // A request may pass the same middleware twice. With the same key, it would wait for itself.
    const entries = this.#entries.get(request) ?? 0;
    this.#entries.set(request, entries + 1);
    const alias = entries === 0 ? target.alias : `${entries} ${target.alias}`;
    const key = keyOf({ ...target, alias, headers }, audience, valuesOf(credentials, headers));
    // Only the lookups share a scope: inside one, a handler could miss a write that it awaited.
    const found = await this.#connected!.cashe.scope(() => this.#findVariant(key, visit));
    if (typeof found === 'string') respond(exchange.pass(found));
    else if (found !== undefined) respond(exchange.replay(replyOf(found, headers)));
  }

  /** Returns what `#lookUp` returns, but only a response that suits this request. */
  async #findVariant<Result>(
    firstKey: string,
    visit: Visit<Result>,
  ): Promise<StoredResponse | string | undefined> {
    let key = firstKey;
    for (let lookups = 0; lookups < LOOKUPS_MAX; lookups++) {
      const { removals } = this.#lateWrites;
      const found = await this.#lookUp(key, visit);
      if (typeof found !== 'object') return found;
      if (this.#lateWrites.settled !== undefined) await this.#lateWrites.settled;
      if (this.#lateWrites.forbidsHit(key, removals)) return bypass('late-write');
      const variant = variantOf(found, visit.inputs, visit.preset);
      const differences = variant === found.variant ? differencesOf(found, visit.preset) : [];
      if (variant === found.variant && differences.length === 0) return found;
      // These headers may differ in each request, so only their names select the next variant.
      visit.unchangedBefore.push(...differences);
      key = `${differences.length === 0 ? variant : digestOf(`${variant} ${differences}`)}, ${key}`;
    }
    return 'Cashe; fwd=vary-miss';
  }

  #checked(audience: Audience): string | undefined {
    const name = nameOf(audience);
    const slip = /\bundefined\b|\[object \w+]/.exec(name ?? '');
    if (slip === null) return name;
    this.#warnOfAudience(`the HTTP cache ignores audiences that contain "${slip[0]}"`);
    return undefined;
  }

  /** Authentication may come after the cache by mistake, or a role may have changed meanwhile. */
  async #checkAgain(
    audience: unknown,
    request: Req,
    exchange: Exchange<unknown>,
    inputs: Inputs,
  ): Promise<string | undefined> {
    try {
      const given = (exchange.unrouted?.() ?? request) as Req;
      const now = await inputs.watchAudience(() => this.#options.audience!(given));
      if (nameOf(now) !== audience) return 'audience changed';
    } catch {
      // The handler has responded, so no request is left to fail.
      return 'audience changed';
    }
    const property = inputs.findUnchecked();
    if (property === undefined) return undefined;
    this.#warnOfProperty(
      `the HTTP cache keeps a response private because code after it reads ${quoted(property)}, ` +
        'which may be a copy of a credential; authenticate before the cache, and make that ' +
        "property a part of `audience`'s result",
    );
    return property;
  }

  /**
   * Returns another request's response, or the `Cache-Status` with which to pass through. Returns
   * undefined if the request's own handler has responded, which never waits for the cache.
   */
  async #lookUp<Result>(
    key: string,
    visit: Visit<Result>,
  ): Promise<StoredResponse | string | undefined> {
    const { exchange, hasCredentials, inputs, newCredential, preset, unchangedBefore } = visit;
    const { cashe, load } = this.#connected!;
    const report = this.#privateUrls.attempt(key);
    if (report === undefined) return bypass('recently-private');
    // Frameworks make no body for HEAD.
    let mayRender = exchange.target.method === 'GET' && newCredential === undefined;
    const miss = `Cashe; fwd=miss${newCredential ? `; detail=${detailOf(newCredential)}` : ''}`;
    let recording: Recording | undefined;
    let own: StoredResponse | string | undefined;
    const run: Run = async () => {
      if (!mayRender)
        return void cashe.doNotCache('it was a HEAD, was too late, or had new credentials');
      mayRender = false;
      const { maxBodyBytes = BODY_BYTES_DEFAULT, tags } = this.#options;
      const hasDependency = tags?.length
        ? () => true
        : AsyncResource.bind(Reflect.get(load, HAS_DEPENDENCY));
      const conditions = { maxBodyBytes, hasCredentials, hasDependency, unchangedBefore };
      recording = new Recording(inputs, preset, conditions);
      if (this.#lateWrites.isPrivate(key)) recording.reject('late-write');
      const handler = (): Promise<Result> => render(exchange, recording!);
      const retract = async (): Promise<boolean> => typeof own === 'string' || this.#retract(key);
      visit.respond(this.#lateWrites.watch(key, recording, handler, retract));
      own = await recording.outcome;
      if (typeof own !== 'string') own = (await visit.audienceObstacle()) ?? own;
      return typeof own === 'string' ? void cashe.doNotCache(`it was private: ${own}`) : own;
    };
    try {
      const found = await load(key, run);
      // A shared result is decoded for each call, but a private one comes back as it is.
      if (found !== undefined) report(found !== own);
      else report(INCONCLUSIVE.includes(own) ? undefined : false);
      return recording ? undefined : (found ?? miss);
    } catch (error) {
      mayRender = false;
      const isSlow = Reflect.get(Object(error), 'code') === 'DEADLINE_EXCEEDED';
      // A slow handler, such as a long poll, must not hold up its URL's later requests as well.
      report(isSlow ? false : undefined);
      if (!isSlow) this.#warnOf(error);
      return recording ? undefined : bypass(isSlow ? 'timeout' : 'cache-error');
    }
  }

  async #retract(key: string): Promise<boolean> {
    this.#warnOfWrite(
      'the HTTP cache does not keep the responses of a handler that starts a write without ' +
        'waiting for it; write in middleware before the cache, which also runs on a hit',
    );
    try {
      await this.#connected!.load.invalidate(key);
      return true;
    } catch (error) {
      this.#warnOf(error);
      return false;
    }
  }

  #warnOf(error: unknown): void {
    this.#warn(`the HTTP cache passes requests through: ${printable(String(error))}`);
  }
}

async function render<Result>(exchange: Exchange<Result>, recording: Recording): Promise<Result> {
  try {
    return await exchange.render(recording);
  } catch (error) {
    recording.reject('error');
    throw error;
  }
}

function bypass(detail: string): string {
  return `Cashe; fwd=bypass; detail=${detail}`;
}

function nameOf(audience: Audience): string | undefined {
  if (!audience && audience !== 0 && audience !== 0n) return undefined;
  if (['string', 'number', 'bigint'].includes(typeof audience)) return `${audience}`;
  throw invalid(
    `audience must return a string, a number or undefined, not this ${typeof audience}`,
  );
}

function keyOf(target: Target, audience: string | undefined, credentials: string[]): string {
  const { alias, headers, url } = target;
  const values = [...credentials, ...valuesOf(KEY_HEADERS, headers)];
  // The rest of this header is the visitor's address.
  values.push(...(textOf(headers['forwarded']).match(/\b(host|proto)=("[^"]*"|[^;,]*)/gi) ?? []));
  if (values.length === 0 && audience === undefined && alias === undefined) return url!;
  return `${digestOf(JSON.stringify([audience, alias, values]))} ${url}`;
}

/** Each request has its own copy of the stored response. */
function replyOf(stored: StoredResponse, request: HeaderValues): Reply {
  const { headers, lifetime, status } = stored;
  headers['cache-status'] = 'Cashe; hit';
  if (lifetime) headers['age'] = Math.max(0, Math.floor((Date.now() - lifetime.createdMs) / 1_000));
  if (stored.kind === 'result' || !isUnmodified(request, status, headers)) return stored;
  headers['content-type'] = headers['content-encoding'] = null;
  return { status: 304, headers, body: Buffer.alloc(0), kind: 'bytes' };
}
