import { EventEmitter } from 'node:events';
import { type Cashe, CasheError, type ConnectOptions, connect } from '@cashe/client';
import { checkedOptions } from '@cashe/engine/api';
import { serialized, toTtlMs, unexpired } from './entries.js';
import { invalid, type KeyvCasheOptions, ofStore } from './options.js';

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
const readText = { ...failClosed, as: 'string' } as const;

/**
 * A Keyv storage adapter. It implements the interface of Keyv 5, which Keyv 6 wraps in a
 * compatibility layer. The methods must be declared `async`, because that layer checks for it to
 * recognize a complete adapter.
 */
export class KeyvCashe extends EventEmitter {
  /** Claims to be etcd, because Keyv 5 offers `iterator()` only for the stores that it knows. */
  readonly opts: Record<string, unknown> = { dialect: 'etcd' };
  readonly #connection: Exclude<Connection, URL>;
  readonly #keyPrefix: string;
  /** That of an entry without a TTL. If undefined, the cluster's default applies. */
  protected defaultTtlMs: null | undefined = undefined;
  /** Keyv 5 applies its `throwOnErrors: false` to no read but `get`, so the store has to. */
  protected hidesFailedReads = (): boolean => false;
  #namespace: string | undefined;
  /** The number of `error` listeners once the first Keyv instance has added its own. */
  #listenersOfFirst: number | undefined;
  #client: Promise<Cashe<'string'>> | undefined;
  #isDisconnected = false;
  #isKeyv6 = false;

  /** Connects on first use; by default to `CASHE_URL` or `localhost:3000`. */
  constructor(connection: Connection = {}, options: KeyvCasheOptions = {}) {
    super();
    const { keyPrefix = 'keyv:', throwOnErrors } = checkedOptions(options, ofStore);
    const isObject = typeof connection === 'object' && connection !== null;
    if (isObject ? 'then' in connection : typeof connection !== 'string') {
      throw invalid(
        'KeyvCashe takes a URL, the options of connect(), or a client (await it first)',
      );
    }
    // An adapter gets no reference to its Keyv instance, so it can neither check nor change that.
    if (throwOnErrors !== false) {
      throw invalid(
        'a Keyv instance on a KeyvCashe can hide a failed write: use createKeyv(url, { ttl }) in ' +
          'its place, or accept that with new KeyvCashe(url, { throwOnErrors: false })',
      );
    }
    this.#connection = connection instanceof URL ? connection.href : connection;
    this.#keyPrefix = keyPrefix;
  }

  get namespace(): string | undefined {
    return this.#namespace;
  }

  /**
   * Keyv's calls do not name their namespace: an instance adds an `error` listener, and then writes
   * its namespace here. It may rename it later, but a second instance would move the first's keys.
   */
  set namespace(name: string | undefined) {
    this.#listenersOfFirst ??= this.listenerCount('error');
    if (name !== this.#namespace && this.listenerCount('error') > this.#listenersOfFirst) {
      throw invalid(
        'a KeyvCashe serves one namespace: give each Keyv instance its own, ' +
          'as in createKeyv(client, { namespace, ttl })',
      );
    }
    this.#namespace = name;
  }

  /**
   * Only Keyv 6 reads this property, when it attaches the store. That tells the store which version
   * it serves, even in a program that has both installed.
   */
  get capabilities(): undefined {
    this.#isKeyv6 = true;
    // Keyv 6 adds its listener next, but may have no namespace to write.
    this.#listenersOfFirst ??= this.listenerCount('error') + 1;
    return undefined;
  }

  async get<Value = string>(key: string): Promise<Value | undefined> {
    try {
      const stored = this.storedKey(key);
      return unexpired(await (await this.connect()).get(stored, readText)) as Value | undefined;
    } catch (error) {
      return this.#failedRead(error, undefined);
    }
  }

  async getMany<Value = string>(keys: readonly string[]): Promise<(Value | undefined)[]> {
    try {
      const stored = keys.map((key) => this.storedKey(key));
      const entries = await (await this.connect()).getMany(stored, readText);
      return entries.map(unexpired) as (Value | undefined)[];
    } catch (error) {
      return this.#failedRead(error, Array(keys.length).fill(undefined));
    }
  }

  async has(key: string): Promise<boolean> {
    return this.#has(key).catch((error) => this.#failedRead(error, false));
  }

  async hasMany(keys: readonly string[]): Promise<boolean[]> {
    const found = Promise.all(keys.map((key) => this.#has(key)));
    return found.catch((error) => this.#failedRead(error, Array(keys.length).fill(false)));
  }

  /** `ttl` is in milliseconds. */
  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    const [stored, entry] = [this.storedKey(key), serialized(value)];
    const client = await this.connect();
    // A negative TTL means that the entry has expired already.
    if (ttl !== undefined && ttl < 0) await client.delete(stored);
    else await client.set(stored, entry, { ttlMs: toTtlMs(ttl) ?? this.defaultTtlMs });
    return true;
  }

  /** Resolves to one boolean per entry. The result is generic because Keyv 5 declares `void`. */
  async setMany<Result = boolean[]>(entries: readonly KeyvEntry[]): Promise<Result> {
    // The client sends the calls of one event-loop turn as a batch.
    const writes = entries.map(({ key, value, ttl }) => this.set(key, value, ttl));
    return (await Promise.all(writes)) as Result;
  }

  async delete(key: string): Promise<boolean> {
    const stored = this.storedKey(key);
    return (await this.connect()).delete(stored);
  }

  /** Resolves to one boolean per key for Keyv 6, and to whether every key existed for Keyv 5. */
  async deleteMany<Result = boolean>(keys: readonly string[]): Promise<Result> {
    const stored = keys.map((key) => this.storedKey(key));
    const deleted = await (await this.connect()).deleteMany(stored);
    return (this.#isKeyv6 ? deleted : deleted.every(Boolean)) as Result;
  }

  /** Deletes the keys of this namespace and no others. */
  async clear(): Promise<void> {
    const prefix = this.prefix();
    await (await this.connect()).clear({ prefix });
  }

  async *iterator<Value = string>(): AsyncGenerator<[string, Awaited<Value>], void> {
    const prefix = this.prefix();
    for await (const { key, value } of (await this.connect()).scan({ prefix, as: 'string' })) {
      if (unexpired(value) !== undefined) yield [key.slice(prefix.length), value as Awaited<Value>];
    }
  }

  /** Closes the connection if the store opened it. Later calls reject with CLOSED. */
  async disconnect(): Promise<void> {
    this.#isDisconnected = true;
    const client = await this.#client?.catch(() => undefined);
    await client?.close();
  }

  async #has(key: string): Promise<boolean> {
    const stored = this.storedKey(key);
    return (await this.connect()).has(stored, failClosed);
  }

  #failedRead<T>(error: unknown, miss: T): T {
    if (this.#isKeyv6) throw error;
    // Keyv 5 emits `error` for failed writes but not for failed reads, so emit it here.
    this.emit('error', error);
    if (this.hidesFailedReads()) return miss;
    throw error;
  }

  /** Each call passes each of its keys here once, just before it asks for the client. */
  protected storedKey(key: string): string {
    return this.prefix() + key;
  }

  /**
   * The key prefix of this namespace. Colons in the name are escaped, so that clearing the
   * namespace `a` does not clear the namespace `a:b`.
   */
  protected prefix(): string {
    const namespace = (this.namespace ?? '').replace(/[%:]/g, encodeURIComponent);
    return `${this.#keyPrefix}${namespace}:`;
  }

  protected async connect(): Promise<Cashe<'string'>> {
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
