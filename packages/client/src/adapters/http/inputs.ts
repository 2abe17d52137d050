/**
 * The parts of a request that are not in its key, but that a handler can still read: incidental
 * headers, the peer's address, and the properties that earlier middleware has set, such as the
 * session. A response records which of them its handler has read, and serves only the requests that
 * agree in those. See docs/internals/caching.md#http-responses.
 */
import type { IncomingMessage } from 'node:http';
import { isIncidental, isUnique, NEGOTIATION_HEADERS } from './known-headers.js';
import { type HeaderValues, textOf } from './rules.js';

/** The input of a handler that has listed or copied the headers. */
const ALL_HEADERS = '*';
const ADDRESS = 'socket.remoteAddress';
/** These belong to one connection, so a handler that uses one has a private response. */
const CONNECTION_PROPERTIES = /^(remotePort|authorized|authorizationError|getPeer\w+)$/;
/** Node.js and the frameworks set these. They follow from the key, or are not data. */
const OWN_PROPERTIES: ReadonlySet<string> = new Set([
  ...['socket', 'client', 'connection', 'complete', 'aborted', 'headers', 'rawHeaders', 'method'],
  ...['httpVersion', 'httpVersionMajor', 'httpVersionMinor', 'rawTrailers', 'upgrade'],
  ...['joinDuplicateHeaders', 'statusCode', 'statusMessage', 'url', 'originalUrl', 'baseUrl'],
  ...['req', 'res', 'raw', 'request', 'response', 'app', 'next', 'route', 'router', 'matched'],
  ...['state', 'log', 'sessionStore', 'cookies', 'signedCookies'],
]);
/** Each request has its own value of these, so storing a variant would only waste memory. */
const UNIQUE_PROPERTY = /\.(id|(req|request|correlation|trace)_?id|\w*nonce)$/i;
/** Authentication and sessions use these properties, which may be inherited accessors. */
const IDENTITY = ['session', 'user'];
/** Session libraries keep these beside the application's data, and change them in each request. */
const SESSION_METADATA: ReadonlySet<string> = new Set(['cookie', '__fastifySessionMetadata']);

/** The objects on which middleware leaves its results, each with a name. */
type Holders = Readonly<Record<string, object | undefined>>;

export interface InputSources {
  readonly message: IncomingMessage | undefined;
  holders(): Holders;
}

export class Inputs {
  /** Without the ignored cookies. */
  readonly headers: HeaderValues;
  readonly #sources: InputSources;
  readonly #holders: Holders;
  readonly #ignoresHeader: (name: string) => boolean;
  /** The names of the holders' properties, as in `request.user`. */
  readonly #properties: string[] = [];
  /** The value of each input when the handler first read it. */
  readonly #read = new Map<string, string | undefined>();
  #identity: ReadonlyMap<string, string | undefined> = new Map();
  #onPrivate: (reason: string) => void = () => undefined;
  #isWatching = false;

  constructor(
    sources: InputSources,
    headers: HeaderValues,
    ignoresHeader: (name: string) => boolean,
  ) {
    this.headers = headers;
    this.#sources = sources;
    this.#holders = sources.holders();
    this.#ignoresHeader = ignoresHeader;
    for (const [label, holder] of Object.entries(this.#holders)) {
      if (holder === undefined) continue;
      const own = Object.keys(holder).filter(
        (name) => name[0] !== '_' && !OWN_PROPERTIES.has(name),
      );
      // Koa keeps the address once it has computed it, and so reads the socket only once.
      const inherited = [...IDENTITY, 'ip'].filter((name) => name in holder);
      for (const name of new Set([...own, ...inherited])) this.#properties.push(`${label}.${name}`);
    }
  }

  /** The inputs that the response depends on. */
  get names(): string[] {
    const negotiated = NEGOTIATION_HEADERS.filter((name) => !this.#ignoresHeader(name));
    return [...negotiated, ...this.#read.keys()];
  }

  /** Reading a missing property leaves no trace, so the result also says which ones exist. */
  valuesOf(names: readonly string[]): unknown[] {
    const current = (name: string): string | undefined =>
      this.#read.has(name) ? this.#read.get(name) : this.#valueOf(name);
    return [this.#properties, ...names.map(current)];
  }

  #valueOf(name: string): string | undefined {
    if (name === ALL_HEADERS) {
      const names = this.#incidentalHeaders().sort();
      return JSON.stringify(names.map((one) => [one, this.#valueOf(one)]));
    }
    if (name === ADDRESS) return this.#sources.message?.socket?.remoteAddress;
    const [label, property] = this.#properties.includes(name) ? partsOf(name) : [];
    if (label !== undefined) return dataOf(this.#holders[label]!, property!);
    return this.headers[name] === undefined ? undefined : textOf(this.headers[name]);
  }

  #incidentalHeaders(): string[] {
    const names = Object.keys(this.headers);
    return names.filter((name) => isIncidental(name) && !this.#ignoresHeader(name));
  }

  /**
   * Begins to record reads, whatever their async context, because a handler may go on in a callback
   * that requests share. `onPrivate` gets the name of an input that no other request can have.
   */
  watch(onPrivate: (reason: string) => void): void {
    this.#onPrivate = onPrivate;
    this.#identity = identityOf(this.#holders);
    for (const name of this.#properties) {
      const [label, property] = partsOf(name);
      intercept(this.#holders[label]!, property, (value) => {
        this.readProperty(name);
        return value;
      });
    }
    const { message } = this.#sources;
    if (message !== undefined) this.#watchMessage(message);
    this.#isWatching = true;
  }

  #watchMessage(message: IncomingMessage): void {
    const onHeader = (name: string | symbol): void => this.#readHeader(String(name));
    const traps: ProxyHandler<object> = {
      get: (target, name) => {
        onHeader(name);
        return Reflect.get(target, name);
      },
      has: (target, name) => {
        onHeader(name);
        return Reflect.has(target, name);
      },
      getOwnPropertyDescriptor: (target, name) => {
        onHeader(name);
        return Reflect.getOwnPropertyDescriptor(target, name);
      },
      ownKeys: (target) => {
        this.readAllHeaders();
        return Reflect.ownKeys(target);
      },
    };
    for (const name of ['headers', 'headersDistinct'])
      this.#substitute(message, name, (headers) => new Proxy(headers, traps));
    intercept(message, 'rawHeaders', (value) => {
      this.readAllHeaders();
      return value;
    });
    // Other requests may use the socket at the same time, so it must not be changed itself.
    const onSocket = (name: string): void => {
      if (name === 'remoteAddress' || name === 'remoteFamily') this.#record(ADDRESS);
      else if (this.#isWatching && CONNECTION_PROPERTIES.test(name)) this.#onPrivate('connection');
    };
    for (const name of ['socket', 'client', 'connection'])
      this.#substitute(message, name, (socket) => observed(socket, onSocket, () => undefined));
  }

  /** Also watches an object whose property `headers` is a `Headers`, such as a `Request`. */
  watchFetchHeaders(owner: object): void {
    const onCall = (method: string, [name]: unknown[]): void => {
      if (method === 'get' || method === 'has') this.#readHeader(String(name).toLowerCase());
      else if (!['set', 'append', 'delete'].includes(method)) this.readAllHeaders();
    };
    this.#substitute(owner, 'headers', (headers) => observed(headers, () => undefined, onCall));
  }

  #substitute(owner: object, name: string, proxyOf: (value: object) => object): void {
    const proxies = new WeakMap<object, object>();
    intercept(owner, name, (value) => {
      if (!this.#isWatching || typeof value !== 'object' || value === null) return value;
      if (!proxies.has(value)) proxies.set(value, proxyOf(value));
      return proxies.get(value);
    });
  }

  #readHeader(name: string): void {
    if (!this.#isWatching || !isIncidental(name) || this.#ignoresHeader(name)) return;
    if (isUnique(name) && this.headers[name] !== undefined) this.#onPrivate(name);
    this.#record(name);
  }

  readAllHeaders(): void {
    if (!this.#isWatching) return;
    const unique = this.#incidentalHeaders().find(isUnique);
    if (unique !== undefined) this.#onPrivate(unique);
    this.#record(ALL_HEADERS);
  }

  readProperty(name: string): void {
    if (!this.#isWatching || !this.#properties.includes(name)) return;
    if (UNIQUE_PROPERTY.test(name)) this.#onPrivate(name);
    this.#record(name);
  }

  #record(name: string): void {
    if (!this.#isWatching || this.#read.has(name)) return;
    const value = this.during(false, () => this.#valueOf(name));
    this.#read.set(name, value);
  }

  /** Runs synchronous code whose reads do or do not count. */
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

function partsOf(name: string): [label: string, property: string] {
  const dot = name.indexOf('.');
  return [name.slice(0, dot), name.slice(dot + 1)];
}

function identityOf(holders: Holders): Map<string, string | undefined> {
  const identity = new Map<string, string | undefined>();
  for (const [label, holder] of Object.entries(holders)) {
    for (const name of IDENTITY) identity.set(`${label}.${name}`, holder && dataOf(holder, name));
  }
  return identity;
}

/** Returns undefined for a function, and for an object with cycles, such as a database's client. */
function dataOf(holder: object, property: string): string | undefined {
  try {
    const root: unknown = Reflect.get(holder, property) ?? undefined;
    return JSON.stringify(root, function (this: unknown, key, value: unknown) {
      if (property === 'session' && this === root && SESSION_METADATA.has(key)) return undefined;
      if (value instanceof Map || value instanceof Set) return [...value];
      return typeof value === 'bigint' ? `${value}n` : value;
    });
  } catch {
    return undefined;
  }
}

/** Passes each read of a property through `onRead`, until the property is assigned. */
export function intercept(owner: object, name: string, onRead: (value: unknown) => unknown): void {
  const own = Object.getOwnPropertyDescriptor(owner, name);
  const original: object = Object.create(Object.getPrototypeOf(owner), own ? { [name]: own } : {});
  Reflect.defineProperty(owner, name, {
    configurable: true,
    enumerable: own?.enumerable ?? false,
    get: () => onRead(Reflect.get(original, name, owner)),
    set(value) {
      if (own) Object.defineProperty(owner, name, own);
      else Reflect.deleteProperty(owner, name);
      Reflect.set(owner, name, value);
    },
  });
}

/** Getters and methods still run on the object itself, because they may use private fields. */
function observed(
  object: object,
  onGet: (name: string) => void,
  onCall: (name: string, args: unknown[]) => void,
): object {
  return new Proxy(object, {
    get(target, name) {
      onGet(String(name));
      const value: unknown = Reflect.get(target, name);
      if (typeof value !== 'function' || name === 'constructor') return value;
      return (...args: unknown[]): unknown => {
        onCall(String(name), args);
        return value.apply(target, args);
      };
    },
    set: (target, name, value) => Reflect.set(target, name, value),
  });
}
