/**
 * Decides for each request whether it passes through, gets a stored response, or runs its handler
 * as a cached function. See docs/internals/caching.md#http-responses.
 */
import { AsyncResource } from 'node:async_hooks';
import { printable } from '@cashe/codec/api';
import type { Cashe } from '../../api/cashe.js';
import { HANDLES_REQUESTS } from '../../cached/define.js';
import type { CachedFunction } from '../../options/cached-options.js';
import { invalid } from '../../options/known-options.js';
import { warnerOf } from '../../platform/warnings.js';
import { type ClientSource, clientOf } from '../options.js';
import { onLateWrite } from './contexts.js';
import { Cookies } from './cookies.js';
import { HandlerIdentity } from './handler-identity.js';
import { LateWrites } from './late-writes.js';
import {
  ANONYMOUS,
  type Audience,
  CREDENTIALS,
  checkedHttpOptions,
  type HttpCache,
  type HttpCacheOptions,
} from './options.js';
import { PrivateUrls } from './private-urls.js';
import { Recording } from './recording.js';
import {
  CREDENTIAL_HEADERS,
  type HeaderValues,
  hasCredentials,
  isUnmodified,
  requestObstacle,
  textOf,
} from './rules.js';
import {
  digestOf,
  type Reply,
  responseCodec,
  type StoredResponse,
  valuesOf,
  variantOf,
} from './stored-response.js';

const TTL_MS_DEFAULT = 60_000;
const LOAD_TIMEOUT_MS_DEFAULT = 5_000;
const BODY_BYTES_DEFAULT = 1_048_576;
/** A variant may vary by further headers. After this many lookups, a request passes through. */
const LOOKUPS_MAX = 3;
/** These outcomes of a run do not show whether its URL is private. */
const INCONCLUSIVE: readonly unknown[] = [undefined, 'aborted', 'not-modified'];
/** These shape responses that often do not list them in `Vary`. */
const KEY_HEADERS = [
  ...['origin', 'x-forwarded-host', 'x-forwarded-proto', 'x-forwarded-port'],
  ...['x-forwarded-prefix', 'accept-version'],
];

export interface Target {
  readonly method: string | undefined;
  /** Absolute. Undefined if the host or the path is malformed. */
  readonly url: string | undefined;
  /** Whatever else selects the handler, such as a rewritten path. */
  readonly alias: string | undefined;
  readonly headers: HeaderValues;
}

/** One request in a framework. Exactly one of `pass`, `render` and `replay` is called, once. */
interface Exchange<Result> {
  readonly target: Target;
  /** The request with the path that it had before the handler, if routers change that. */
  unrouted?(): object;
  /** The response headers that outer middleware has set. */
  preset(): HeaderValues;
  pass(cacheStatus: string): Result | PromiseLike<Result>;
  render(recording: Recording): Result | PromiseLike<Result>;
  replay(reply: Reply): Result;
}

type Run = () => Promise<StoredResponse | undefined>;

interface Connected {
  readonly cashe: Cashe;
  readonly identity: HandlerIdentity | undefined;
  readonly load: CachedFunction<[key: string, run?: Run], StoredResponse | undefined>;
}

/** All caches have the same function, so that those of several routes may have one name. */
const runHandler = Object.assign((_key: string, run?: Run) => run!(), {
  [HANDLES_REQUESTS]: onLateWrite,
});

export class ResponseCache<Req extends object> {
  readonly methods: HttpCache;
  readonly #options: HttpCacheOptions<Req>;
  readonly #handler: object | undefined;
  readonly #connecting: Promise<Connected>;
  readonly #cookies: Cookies;
  readonly #privateUrls = new PrivateUrls();
  readonly #lateWrites = new LateWrites();
  readonly #warn = warnerOf('CASHE_NOT_CACHED');
  readonly #warnOfAudience = warnerOf('CASHE_NOT_CACHED');
  readonly #warnOfWrite = warnerOf('CASHE_NOT_CACHED');
  #connected: Connected | undefined;

  /** A cache that is given its `handler` shares no responses with the client's other caches. */
  constructor(source: ClientSource, options: HttpCacheOptions<Req>, handler?: object) {
    const client = clientOf(source);
    this.#options = checkedHttpOptions(options);
    this.#handler = handler;
    this.#cookies = new Cookies(this.#options.ignoreCookies);
    if (!('then' in source)) this.#connect(source as Cashe);
    this.#connecting = client.then((cashe) => this.#connected ?? this.#connect(cashe));
    this.#connecting.catch((error: unknown) => this.#warnOf(error));
    this.methods = {
      invalidateAll: async () => (await this.#connecting).load.invalidateAll(),
      stats: async () => (await this.#connecting).load.stats(),
      explain: async (url, audience) => {
        const target = { method: 'GET', url, alias: undefined, headers: {} };
        return (await this.#connecting).load.explain(
          this.#keyOf(target, nameOf(audience) ?? ANONYMOUS),
        );
      },
    };
  }

  #connect(cashe: Cashe): Connected {
    const { name = 'http', near, tags, timeoutMs, version: given } = this.#options;
    const identity = this.#handler && new HandlerIdentity(cashe, this.#handler, name, given);
    const version = identity?.version ?? given;
    const { ttlMs = TTL_MS_DEFAULT, loadTimeoutMs = LOAD_TIMEOUT_MS_DEFAULT } = this.#options;
    const load = cashe.cached(name, runHandler, {
      ...{ loadTimeoutMs, near, tags, timeoutMs, ttlMs, version },
      key: (key) => key,
      codec: responseCodec,
      failOpen: true,
      ttlMsOf: (response) => {
        const freshMs = response?.lifetime?.freshMs;
        return freshMs && Math.min(freshMs, ttlMs ?? freshMs);
      },
    });
    this.#connected = { cashe, identity, load };
    return this.#connected;
  }

  serve<Result>(request: Req, exchange: Exchange<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      if (this.#connected === undefined) return resolve(exchange.pass(bypass('not-connected')));
      // The scope gets no promise, because a handler may go on after its middleware has returned.
      this.#connected.cashe.scope(() => void this.#serve(request, exchange, resolve).catch(reject));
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
    let audience: string | undefined = ANONYMOUS;
    let keepsAudience: (() => Promise<boolean>) | undefined;
    if (this.#options.audience) {
      audience = this.#checked(await this.#options.audience(request));
      // What `audience` reads, such as a session, must not become a dependency of the response.
      const outsideRun = new AsyncResource('CasheAudience');
      keepsAudience = () =>
        outsideRun.runInAsyncScope(() => this.#stillHas(audience, request, exchange));
    }
    const headers = this.#cookies.withoutIgnored(target.headers);
    const needsNoCredentials = audience?.includes(ANONYMOUS);
    if (needsNoCredentials) this.#cookies.count(headers);
    if (audience === undefined || (needsNoCredentials && hasCredentials(headers)))
      return respond(exchange.pass(bypass('no-audience')));
    const obstacle = url === undefined ? 'url' : requestObstacle(headers);
    if (obstacle !== undefined) return respond(exchange.pass(bypass(obstacle)));
    const preset = exchange.preset();
    if (preset['set-cookie']) return respond(exchange.pass(bypass('set-cookie')));

    const credentials = audience.includes(CREDENTIALS) ? valuesOf(CREDENTIAL_HEADERS, headers) : [];
    let key = this.#keyOf(target, [audience, ...credentials].join('\n'));
    for (let lookups = 0; lookups < LOOKUPS_MAX; lookups++) {
      const { removals } = this.#lateWrites;
      const found = await this.#lookUp(key, exchange, headers, preset, respond, keepsAudience);
      if (found === undefined) return;
      if (typeof found === 'string') return respond(exchange.pass(found));
      if (this.#lateWrites.settled !== undefined) await this.#lateWrites.settled;
      if (this.#lateWrites.forbidsHit(key, removals))
        return respond(exchange.pass(bypass('late-write')));
      const variant = variantOf(found, headers, preset);
      if (variant === found.variant) return respond(exchange.replay(replyOf(found, headers)));
      key = `${variant}, ${key}`;
    }
    respond(exchange.pass('Cashe; fwd=vary-miss'));
  }

  #keyOf(target: Target, audience: string): string {
    return (this.#connected!.identity?.keyPrefix ?? '') + keyOf(target, audience);
  }

  #checked(audience: Audience): string | undefined {
    const name = nameOf(audience);
    const slip = /\bundefined\b|\[object \w+]/.exec(name ?? '');
    if (slip === null) return name;
    this.#warnOfAudience(`the HTTP cache ignores audiences that contain "${slip[0]}"`);
    return undefined;
  }

  /** Authentication may come after the cache by mistake, or a role may have changed meanwhile. */
  async #stillHas(audience: unknown, request: Req, exchange: Exchange<unknown>): Promise<boolean> {
    try {
      const given = (exchange.unrouted?.() ?? request) as Req;
      if (nameOf(await this.#options.audience!(given)) === audience) return true;
    } catch {
      // The handler has responded, so no request is left to fail.
    }
    this.#warnOfAudience(
      'the HTTP cache kept a response private, because its audience changed while the handler ' +
        'ran; if that happens often, authenticate before the cache or in `audience`',
    );
    return false;
  }

  /**
   * Returns another request's response, or the `Cache-Status` with which to pass through. Returns
   * undefined if the request's own handler has responded, which never waits for the cache.
   */
  async #lookUp<Result>(
    key: string,
    exchange: Exchange<Result>,
    headers: HeaderValues,
    preset: HeaderValues,
    respond: (result: PromiseLike<Result>) => void,
    keepsAudience: (() => Promise<boolean>) | undefined,
  ): Promise<StoredResponse | string | undefined> {
    const { cashe, load } = this.#connected!;
    const { method, url } = exchange.target;
    const report = this.#privateUrls.attempt(key, url!);
    if (report === undefined) return bypass('recently-private');
    // Frameworks make no body for HEAD.
    let mayRender = method === 'GET';
    let recording: Recording | undefined;
    let own: StoredResponse | string | undefined;
    const run: Run = async () => {
      if (!mayRender) return void cashe.doNotCache('its request was a HEAD, or had timed out');
      mayRender = false;
      recording = new Recording(headers, preset, this.#options.maxBodyBytes ?? BODY_BYTES_DEFAULT);
      if (this.#lateWrites.isPrivate(key)) recording.reject('late-write');
      const handler = (): Promise<Result> => render(exchange, recording!);
      const retract = async (): Promise<boolean> => typeof own === 'string' || this.#retract(key);
      respond(this.#lateWrites.watch(key, recording.outcome, handler, retract));
      own = await recording.outcome;
      if (typeof own !== 'string' && (await keepsAudience?.()) === false) own = 'audience changed';
      return typeof own === 'string' ? void cashe.doNotCache(`it was private: ${own}`) : own;
    };
    try {
      const found = await load(key, run);
      // A shared result is decoded for each call, but a private one comes back as it is.
      if (found !== undefined) report(found !== own);
      else report(INCONCLUSIVE.includes(own) ? undefined : false);
      return recording ? undefined : (found ?? 'Cashe; fwd=miss');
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

function keyOf({ alias, headers, url }: Target, audience: string): string {
  const values = valuesOf(KEY_HEADERS, headers);
  // The rest of this header is the visitor's address.
  values.push(...(textOf(headers['forwarded']).match(/\b(host|proto)=("[^"]*"|[^;,]*)/gi) ?? []));
  const name = audience === ANONYMOUS ? '' : audience;
  if (values.length === 0 && name === '' && alias === undefined) return url!;
  return `${digestOf(JSON.stringify([name, alias, values]))} ${url}`;
}

/** Each request has its own copy of the stored response. */
function replyOf(stored: StoredResponse, request: HeaderValues): Reply {
  const { headers, lifetime, status } = stored;
  headers['cache-status'] = 'Cashe; hit';
  if (lifetime) headers['age'] = Math.max(0, Math.floor((Date.now() - lifetime.createdMs) / 1_000));
  if (!isUnmodified(request, status, headers)) return stored;
  headers['content-type'] = headers['content-encoding'] = null;
  return { status: 304, headers, body: Buffer.alloc(0), kind: 'bytes' };
}
