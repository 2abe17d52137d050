/**
 * The parts of a request that are not in its key, but that a handler can still read: incidental
 * headers, the peer's address, and the properties that earlier middleware has set. A response
 * records which of them its handler has read, and serves only the requests that agree in those. An
 * input that cannot be watched counts as read, and one that cannot be compared makes the response
 * private. See docs/internals/caching.md#http-responses.
 *
 * Reads by earlier middleware do not count, because loggers read everything, and run on hits too.
 * Reads of an `AsyncLocalStorage` do not count either, because tracing keeps a new value there for
 * each request.
 *
 * - A response is stored with a hash of the parts that its handler read. If a later request's hash
 *   differs, the cache looks up a second key, which includes that request's hash. Processes thus
 *   need no table of `Vary` headers.
 * - A handler may set a response header to the value that earlier middleware gave it, which leaves
 *   no trace. So a request with another value looks up a second key, which has only the header's
 *   name. If the handler leaves that value unchanged too, the response suits every value.
 */
import type { IncomingMessage } from 'node:http';
import { Comparison, jsonOf } from './comparison.js';
import { asAudience, isAudienceOf } from './contexts.js';
import type { Credentials } from './credentials.js';
import { ALL_HEADERS, type HeaderReads, type HeaderSources } from './header-reads.js';
import { observed, replaceReads, substitute } from './interception.js';
import { isIncidental, isKnown, isUnique, NEGOTIATION_HEADERS } from './known-headers.js';
import { isKnownProperty, NEUTRAL_ON_SOCKET } from './known-properties.js';
import { detailOf, type HeaderValues, textOf } from './rules.js';

/** Prefixes of input names. They cannot clash with a header name, which has no spaces. */
const SOCKET = 'socket ';
const OF_SESSION = 'session ';
const ADDRESSES = /^(remoteAddress|remoteFamily|localAddress|localPort)$/;
/** Each request has its own value of these, so storing a variant would only waste memory. */
const UNIQUE_PROPERTY = /\.(id|(req|request|correlation|trace)_?id|\w*nonce)$/i;
/** Authentication and sessions use these properties, which may be inherited accessors. */
const IDENTITY = ['session', 'user'];
/** These properties copy no credential: they come from the URL, or from a per-request lookup. */
const CURRENT_PROPERTY = /\.(params?|captures|query|_querycache|session)$/;

/** The objects on which middleware leaves its results, each with a name. */
type Holders = Readonly<Record<string, object | undefined>>;

export interface InputSources extends HeaderSources {
  holders(): Holders;
  /** The status that the response has before the handler runs. */
  presetStatus?(): number;
  /** The framework's own properties, such as `context.json`, if the adapter must discover them. */
  readonly knownProperties?: ReadonlySet<string>;
  /** Properties that are inputs even if a holder inherits them. */
  readonly inheritedInputs?: readonly string[];
}

export class Inputs {
  /** The request headers without ignored cookies. For changed headers, see `withArrived`. */
  readonly headers: HeaderValues;
  readonly #ignoredCookies: string;
  readonly #presetStatus: number | undefined;
  readonly #sources: InputSources;
  readonly #holders: Holders;
  readonly #credentials: Credentials;
  readonly #headerReads: HeaderReads;
  readonly #comparison: Comparison;
  /** Keyed by names such as `request.user`. Several symbols may have the same name. */
  readonly #properties = new Map<string, { holder: object; keys: (string | symbol)[] }>();
  /** The value of each input when the handler first read it. */
  readonly #read = new Map<string, string | undefined>();
  /** The properties that the handler has read, and that may be a copy of a credential. */
  readonly #suspects = new Set<string>();
  readonly #ofAudience = new Set<string>();
  #identity: ReadonlyMap<string, string | undefined> = new Map();
  #onPrivate: (reason: string) => void = () => undefined;
  #isWatching = false;
  #isHandlerRunning = true;

  constructor(
    sources: InputSources,
    headers: HeaderValues,
    ignoredCookies: string,
    credentials: Credentials,
    headerReads: HeaderReads,
  ) {
    this.headers = headers;
    this.#ignoredCookies = ignoredCookies;
    this.#presetStatus = sources.presetStatus?.();
    this.#sources = sources;
    this.#holders = sources.holders();
    this.#credentials = credentials;
    this.#headerReads = headerReads;
    const watched: unknown[] = [...Object.values(this.#holders), sources.message?.socket];
    this.#comparison = new Comparison(watched);
    const names = [...IDENTITY, ...(sources.inheritedInputs ?? [])];
    for (const [label, holder] of Object.entries(this.#holders)) {
      if (holder === undefined) continue;
      const inherited = names.filter((name) => name in holder && !Object.hasOwn(holder, name));
      for (const key of [...Reflect.ownKeys(holder), ...inherited]) {
        if (isKnownProperty(label, String(key))) continue;
        const name = `${label}.${String(key)}`;
        if (sources.knownProperties?.has(name)) continue;
        const value: unknown = Object.getOwnPropertyDescriptor(holder, key)?.value;
        if (value !== undefined && watched.includes(value)) continue;
        const keys = [...(this.#properties.get(name)?.keys ?? []), key];
        this.#properties.set(name, { holder, keys });
      }
    }
  }

  /** The inputs that the response depends on. */
  get names(): string[] {
    const negotiated = NEGOTIATION_HEADERS.filter((name) => !this.#credentials.ignoresHeader(name));
    return [...negotiated, ...this.#read.keys()];
  }

  /** The inputs' values, plus which properties exist: a read of a missing one is not detected. */
  valuesOf(names: readonly string[]): unknown[] {
    const current = (name: string): string | undefined =>
      this.#read.has(name) ? this.#read.get(name) : this.#valueOf(name);
    return [this.#presetStatus, [...this.#properties.keys()], ...names.map(current)];
  }

  #valueOf(name: string): string | undefined {
    // The value of each listed header is an input of its own.
    if (name === ALL_HEADERS)
      return JSON.stringify(Object.keys(this.headers).filter(this.#isInput, this).sort());
    if (name.startsWith(SOCKET))
      return `${Reflect.get(Object(this.#sources.message?.socket), name.slice(SOCKET.length))}`;
    if (this.#properties.has(name)) return this.#propertyOf(name);
    if (name.startsWith(OF_SESSION)) {
      const sessions = Object.values(this.#holders).map((holder) => valueIn(holder, 'session'));
      const field = name.slice(OF_SESSION.length);
      return this.#comparison.textOf(sessions.map((session) => valueIn(session, field)));
    }
    if (name === 'cookie' && this.#ignoredCookies !== '')
      return JSON.stringify([this.headers[name], this.#ignoredCookies]);
    return this.headers[name] === undefined ? undefined : textOf(this.headers[name]);
  }

  /** Returns undefined if the property cannot be compared. */
  #propertyOf(name: string): string | undefined {
    const { holder, keys } = this.#properties.get(name)!;
    try {
      const values = keys.map((key): unknown => Reflect.get(holder, key));
      // Compare a session by its stored JSON, because libraries wrap it in a class.
      if (keys[0] === 'session' && values[0]) return jsonOf(values[0], true);
      return this.#comparison.textOf(values);
    } catch {
      return undefined;
    }
  }

  /** Whether reading this header makes a response vary by it. An audience can stand in for it. */
  #isInput(name: string): boolean {
    if (!this.#credentials.ignoresHeader(name))
      return name === 'cookie' ? this.#credentials.ignoresAnyCookie : isIncidental(name);
    return isKnown(name, this.headers[name]) || !this.#headerReads.hasAudienceRead(name);
  }

  /**
   * Begins to record reads, whatever their async context, because a handler may go on in a callback
   * that requests share. `onPrivate` gets the name of an input that no other request can have.
   */
  watch(onPrivate: (reason: string) => void): void {
    this.#onPrivate = onPrivate;
    this.#identity = identityOf(this.#holders);
    const unwatchable: string[] = [];
    for (const [name, { holder, keys }] of this.#properties) {
      // The getter's result is compared, so the getter's own reads are not recorded.
      const onRead = (read: () => unknown): unknown => {
        this.readProperty(name);
        return this.during(false, read);
      };
      if (!keys.every((key) => replaceReads(holder, key, onRead))) unwatchable.push(name);
      if (keys[0] === 'session') this.#watchSession(holder);
    }
    const { message } = this.#sources;
    if (message !== undefined) this.#watchSocket(message);
    this.#headerReads.watchHandler({
      isWatched: () => this.#isWatching,
      onRead: (name) => this.readHeader(name),
    });
    this.#isWatching = true;
    for (const name of unwatchable) this.readProperty(name);
  }

  /** A session's JSON lacks its hidden fields, such as its id, so each is an input of its own. */
  #watchSession(holder: object): void {
    const isWatched = (): boolean => this.#isWatching;
    substitute(holder, 'session', isWatched, (session) => {
      const onGet = (field: string): void => {
        if (!this.#isWatching || !this.#isHandlerRunning) return;
        const isInJson = Object.prototype.propertyIsEnumerable.call(session, field);
        if (isInJson || typeof valueIn(session, field) === 'function') return;
        this.#record(OF_SESSION + field);
        if (this.#read.get(OF_SESSION + field) === undefined) this.#onPrivate('session');
      };
      return observed(session, onGet, () => undefined);
    });
  }

  /** In Fastify, the session's own hook reads its id and its cookie before the body is complete. */
  leaveHandler(): void {
    this.#isHandlerRunning = false;
  }

  /** Other requests may share the socket, so the handler gets a proxy of the unchanged socket. */
  #watchSocket(message: IncomingMessage): void {
    const isWatched = (): boolean => this.#isWatching;
    const onGet = (name: string): void => {
      if (ADDRESSES.test(name)) this.#record(SOCKET + name);
      else if (this.#isWatching && !NEUTRAL_ON_SOCKET.test(name)) this.#onPrivate('connection');
    };
    for (const name of ['socket', 'client', 'connection']) {
      // Middleware may use the name `client` for a value of its own.
      if (name !== 'client' || Reflect.get(message, name) === message.socket)
        substitute(message, name, isWatched, (socket) => observed(socket, onGet, () => undefined));
    }
  }

  readHeader(name: string): void {
    if (name === ALL_HEADERS) this.#record(name);
    for (const one of name === ALL_HEADERS ? [...Object.keys(this.headers), 'cookie'] : [name]) {
      if (this.#isWatching && this.#isPrivateRead(one)) this.#onPrivate(detailOf(one));
      else if (this.#isInput(one)) this.#record(one);
    }
  }

  #isPrivateRead(name: string): boolean {
    const value = Object.hasOwn(this.headers, name) ? this.headers[name] : undefined;
    if (this.#read.has(name)) return false;
    if (name === 'cookie' && this.#areIgnoredCookiesPrivate()) return true;
    if (value === undefined) return false;
    if (isKnown(name, value)) return isUnique(name);
    // Without an audience, an unknown header gets here only if it is ignored.
    if (!this.#headerReads.hasAudience)
      return this.#credentials.findNew([name], this.headers) !== undefined;
    // The reader may be a guard, which a hit would skip after the credential's revocation.
    return this.#isHandlerRunning && !this.#headerReads.hasAudienceRead(name);
  }

  #areIgnoredCookiesPrivate(): boolean {
    if (this.#ignoredCookies === '' || !this.#isInput('cookie')) return false;
    const reads = this.#headerReads;
    if (reads.hasAudience && !reads.hasAudienceRead('cookie')) return this.#isHandlerRunning;
    return this.#credentials.findNew(['cookie'], { cookie: this.#ignoredCookies }) !== undefined;
  }

  readProperty(name: string): void {
    if (!this.#properties.has(name)) return;
    if (isAudienceOf(this)) this.#ofAudience.add(name);
    if (!this.#isWatching || this.#read.has(name)) return;
    this.#record(name);
    if (UNIQUE_PROPERTY.test(name) || this.#read.get(name) === undefined)
      this.#onPrivate(name.replace(/[^\w.-]+/g, '_'));
    else if (this.#isHandlerRunning && this.during(false, () => this.#mayCopyCredential(name)))
      this.#suspects.add(name);
  }

  /** Middleware may have decoded the credential, so a copy need not resemble it. */
  #mayCopyCredential(name: string): boolean {
    if (!this.#headerReads.hasAudience || CURRENT_PROPERTY.test(name)) return false;
    const isUnchecked = ([header, value]: [string, unknown]): boolean =>
      value !== undefined && !isKnown(header, value) && !this.#headerReads.hasAudienceRead(header);
    if (!Object.entries(this.headers).some(isUnchecked)) return false;
    const { holder, keys } = this.#properties.get(name)!;
    return keys.some((key) => this.#comparison.hasContent(Reflect.get(holder, key)));
  }

  /** Runs `audience` after the handler, and records the properties that it reads. */
  watchAudience<T>(audience: () => T): T {
    return asAudience(this, audience);
  }

  /**
   * Returns a property that may be a credential, and whose value the handler has read but
   * `audience` has not. The reader may be a guard, which a hit would skip after a revocation.
   */
  findUnchecked(): string | undefined {
    if (this.#suspects.size === 0) return undefined;
    const checked = [...this.#ofAudience].map((name) => this.#propertyOf(name));
    return [...this.#suspects].find((name) => !checked.includes(this.#read.get(name)));
  }

  #record(name: string): void {
    if (!this.#isWatching || this.#read.has(name)) return;
    const value = this.during(false, () => this.#valueOf(name));
    this.#read.set(name, value);
  }

  /** Runs synchronous code with the recording of reads switched on or off. */
  during<T>(isWatching: boolean, run: () => T): T {
    const before = this.#isWatching;
    this.#isWatching = isWatching;
    try {
      return run();
    } finally {
      this.#isWatching = before;
    }
  }

  stop(): void {
    this.#isWatching = false;
  }

  /**
   * Whether the session or the user has changed since `watch`. A hit would skip that change, or the
   * authentication that has caused it. A visitor without credentials has nothing to authenticate.
   */
  hasChangedIdentity(hasCredentials: boolean): boolean {
    const now = this.during(false, () => identityOf(this.#sources.holders()));
    return [...now].some(([name, data]) => {
      const before = this.#identity.get(name);
      return data !== before && (hasCredentials || before !== undefined);
    });
  }
}

function identityOf(holders: Holders): Map<string, string | undefined> {
  const identity = new Map<string, string | undefined>();
  for (const [label, holder] of Object.entries(holders)) {
    for (const name of IDENTITY)
      identity.set(`${label}.${name}`, jsonOf(valueIn(holder, name), name === 'session'));
  }
  return identity;
}

/** A getter may throw, as when no session middleware has run. */
function valueIn(holder: unknown, property: string): unknown {
  try {
    return Reflect.get(Object(holder), property);
  } catch {
    return undefined;
  }
}
