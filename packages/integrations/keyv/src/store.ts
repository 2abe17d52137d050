import { EventEmitter } from 'node:events';
import { type Cashe, CasheError, type ConnectOptions, connect } from '@cashe/client';
import { unexpired } from './entries.js';
import { GuardedEntries, placeOf } from './guarded-entries.js';
import { type KeyvCasheOptions, settingsOf } from './options.js';

type Client = Cashe<'string'> | Cashe<'bytes'>;

/** A `cashe://` URL, the options of `connect`, or a client that the caller owns and closes. */
export type Connection = string | URL | ConnectOptions | Client;

interface KeyvEntry {
  readonly key: string;
  readonly value: unknown;
  readonly ttl?: number | undefined;
}

/** Overrides a shared client's `failOpen`, which would turn an outage into misses. */
const failClosed = { failOpen: false } as const;
/** Keeps a large `getMany` within the client's queue. */
const READS_MAX = 1_000;

/**
 * A Keyv storage adapter. It implements the interface of Keyv 5, which Keyv 6 wraps in a
 * compatibility layer. The methods must be declared `async`, because that layer checks for it to
 * recognize a complete adapter.
 */
export class KeyvCashe extends EventEmitter {
  /** Keyv overwrites this with its own namespace, so two Keyv instances cannot share a store. */
  namespace: string | undefined = undefined;
  /** Claims to be etcd, because Keyv 5 offers `iterator()` only for the stores that it knows. */
  readonly opts: Record<string, unknown> = { dialect: 'etcd' };
  readonly #connection: Exclude<Connection, URL>;
  readonly #keyPrefix: string;
  readonly #entries: GuardedEntries;
  #client: Promise<Cashe<'string'>> | undefined;
  #isDisconnected = false;
  #isKeyv6 = false;

  /** Connects on first use; by default to `CASHE_URL` or `localhost:3000`. */
  constructor(connection: Connection = {}, options: KeyvCasheOptions = {}) {
    super();
    const settings = settingsOf(options);
    const isObject = typeof connection === 'object' && connection !== null;
    if (isObject ? 'then' in connection : typeof connection !== 'string') {
      throw invalid(
        'KeyvCashe takes a URL, the options of connect(), or a client (await it first)',
      );
    }
    this.#connection = connection instanceof URL ? connection.href : connection;
    this.#keyPrefix = settings.keyPrefix;
    this.#entries = new GuardedEntries(settings);
  }

  /**
   * Only Keyv 6 reads this property, when it attaches the store. That tells the store which version
   * it serves, even in a program that has both installed.
   */
  get capabilities(): undefined {
    this.#isKeyv6 = true;
    return undefined;
  }

  async get<Value = string>(key: string): Promise<Value | undefined> {
    const place = placeOf(this.#prefix(), key);
    try {
      return (await this.#entries.get(await this.#connect(), place)) as Value | undefined;
    } catch (error) {
      // Keyv 5 emits `error` for failed writes but not for failed reads, so emit it here.
      if (!this.#isKeyv6) this.emit('error', error);
      throw error;
    }
  }

  async getMany<Value = string>(keys: readonly string[]): Promise<(Value | undefined)[]> {
    const places = keys.map((key) => placeOf(this.#prefix(), key));
    const client = await this.#connect();
    const values: (string | undefined)[] = [];
    for (let at = 0; at < places.length; at += READS_MAX) {
      const reads = places.slice(at, at + READS_MAX).map((one) => this.#entries.get(client, one));
      values.push(...(await Promise.all(reads)));
    }
    return values as (Value | undefined)[];
  }

  async has(key: string): Promise<boolean> {
    const stored = this.#prefix() + key;
    return (await this.#connect()).has(stored, failClosed);
  }

  async hasMany(keys: readonly string[]): Promise<boolean[]> {
    return Promise.all(keys.map((key) => this.has(key)));
  }

  /** `ttl` is in milliseconds. Resolves to false if the value is dropped as an outdated load. */
  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    if (typeof value !== 'string') {
      throw invalid('Keyv must serialize values to strings: do not disable its serializer');
    }
    // A negative TTL means that the entry has expired already.
    if (ttl !== undefined && ttl < 0) return this.delete(key).then(() => true);
    const write = { ...placeOf(this.#prefix(), key), value, ttlMs: toTtlMs(ttl) };
    const outcome = await this.#entries.set(await this.#connect(), write);
    if (typeof outcome === 'boolean') return outcome;
    // Keyv 6 would throw the error again, and so would an emitter without a listener.
    if (!this.#isKeyv6 && this.listenerCount('error') > 0) this.emit('error', outcome);
    return false;
  }

  /** Resolves to one boolean per entry. The result is generic because Keyv 5 declares `void`. */
  async setMany<Result = boolean[]>(entries: readonly KeyvEntry[]): Promise<Result> {
    // The client sends the calls of one event-loop turn as a batch.
    const writes = entries.map(({ key, value, ttl }) => this.set(key, value, ttl));
    return (await Promise.all(writes)) as Result;
  }

  async delete(key: string): Promise<boolean> {
    return (await this.#remove([key]))[0]!;
  }

  /** Resolves to one boolean per key for Keyv 6, and to whether every key existed for Keyv 5. */
  async deleteMany<Result = boolean>(keys: readonly string[]): Promise<Result> {
    const deleted = await this.#remove(keys);
    return (this.#isKeyv6 ? deleted : deleted.every(Boolean)) as Result;
  }

  /** Deletes the keys of this namespace and no others. */
  async clear(): Promise<void> {
    const prefix = this.#prefix();
    await (await this.#connect()).clear({ prefix });
  }

  async *iterator<Value = string>(): AsyncGenerator<[string, Awaited<Value>], void> {
    const prefix = this.#prefix();
    for await (const { key, value } of (await this.#connect()).scan({ prefix, as: 'string' })) {
      if (unexpired(value) !== undefined) yield [key.slice(prefix.length), value as Awaited<Value>];
    }
  }

  /** Closes the connection if the store opened it. Later calls reject with CLOSED. */
  async disconnect(): Promise<void> {
    this.#isDisconnected = true;
    const client = await this.#client?.catch(() => undefined);
    await client?.close();
  }

  /**
   * The key prefix of this namespace. Colons in the name are escaped, so that clearing the
   * namespace `a` does not clear the namespace `a:b`.
   */
  #prefix(): string {
    const namespace = (this.namespace ?? '').replace(/[%:]/g, encodeURIComponent);
    return `${this.#keyPrefix}${namespace}:`;
  }

  async #remove(keys: readonly string[]): Promise<boolean[]> {
    const places = keys.map((key) => placeOf(this.#prefix(), key));
    const stored = [...places.map(({ witness }) => witness), ...places.map(({ key }) => key)];
    return (await (await this.#connect()).deleteMany(stored)).slice(keys.length);
  }

  async #connect(): Promise<Cashe<'string'>> {
    if (this.#isDisconnected) {
      throw new CasheError('CLOSED', 'the Keyv store is disconnected', { outcome: 'notCommitted' });
    }
    const connection = this.#connection;
    // Every read names its format, so a client that defaults to bytes works too.
    if (typeof connection !== 'string' && 'getMany' in connection)
      return connection as Cashe<'string'>;
    // A lazy client keeps reconnecting, so a cluster that is down now is picked up later.
    const lazy = { values: 'string', lazy: true } as const;
    const defaults = { followRebuilds: true };
    this.#client ??= (
      typeof connection === 'string'
        ? connect(connection, { ...defaults, ...lazy })
        : connect({ ...defaults, ...connection, ...lazy })
    ).catch((error) => {
      this.#client = undefined; // Retry on the next call: a missing file may exist by then.
      throw error;
    });
    return this.#client;
  }
}

/** Keyv allows fractions, and uses 0 and Infinity for "no TTL". */
function toTtlMs(ttl: number | undefined): number | undefined {
  const ttlMs = Math.ceil(ttl ?? 0);
  return ttlMs > 0 && Number.isSafeInteger(Date.now() + ttlMs) ? ttlMs : undefined;
}

function invalid(message: string): CasheError {
  return new CasheError('INVALID_ARGUMENT', message, { outcome: 'notCommitted' });
}
