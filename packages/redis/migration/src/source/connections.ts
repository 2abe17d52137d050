/** The connections to the servers of a source, one for each server and database. */
import { RedisSource } from './redis-source.js';
import type { RedisUrl } from './redis-url.js';

/** A server that does not describe itself within this time may have been replaced. */
const PROBE_TIMEOUT_MS = 3000;

export class Connections {
  readonly #timeoutMs: number;
  readonly #ca: Buffer | undefined;
  readonly #open = new Map<string, Promise<RedisSource>>();
  #isClosed = false;

  constructor(timeoutMs: number, ca: Buffer | undefined) {
    this.#timeoutMs = timeoutMs;
    this.#ca = ca;
  }

  /** A broken connection keeps failing until `reset`, so that no caller misses a restart. */
  to(url: RedisUrl, database: number): Promise<RedisSource> {
    return this.#connection(`${addressOf(url)}/${database}`, url, this.#timeoutMs, database);
  }

  /** Runs short requests on a connection of their own, which is replaced after a failure. */
  async probe<T>(url: RedisUrl, request: (redis: RedisSource) => Promise<T>): Promise<T> {
    try {
      return await request(await this.#connection(addressOf(url), url, PROBE_TIMEOUT_MS, 0));
    } catch (error) {
      this.#drop(addressOf(url));
      throw error;
    }
  }

  reset(): void {
    for (const name of this.#open.keys()) this.#drop(name);
  }

  close(): void {
    this.#isClosed = true;
    this.reset();
  }

  #connection(
    name: string,
    url: RedisUrl,
    timeoutMs: number,
    database: number,
  ): Promise<RedisSource> {
    if (this.#isClosed) return Promise.reject(new Error('the import has ended'));
    const connection = this.#open.get(name) ?? this.#connect(url, timeoutMs, database);
    this.#open.set(name, connection);
    return connection;
  }

  async #connect(url: RedisUrl, timeoutMs: number, database: number): Promise<RedisSource> {
    const redis = await RedisSource.open(url, timeoutMs, this.#ca);
    try {
      if (database !== 0) await redis.call('SELECT', String(database));
      return redis;
    } catch (error) {
      redis.close();
      throw error;
    }
  }

  #drop(name: string): void {
    this.#open.get(name)?.then(
      (redis) => redis.close(),
      () => undefined,
    );
    this.#open.delete(name);
  }
}

/** Not `formatAddress`: the journals of `--follow` store this form, also for an IPv6 host. */
export function addressOf({ host, port }: RedisUrl): string {
  return `${host}:${port}`;
}
