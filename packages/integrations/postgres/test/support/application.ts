/** A database with a few products, and instances of an application on an in-memory cluster. */
import { waitUntil } from '@cashe/bench';
import type { Cashe } from '@cashe/client';
import { TestCluster } from '@cashe/testing';
import { expect } from '@jest/globals';
import { Client, Pool, type PoolConfig } from 'pg';
import {
  migrationSql,
  type TrackClientsOptions,
  type TrackPoolOptions,
  trackClients,
  trackKnex,
  trackPool,
} from '../../src/index.js';

/** Longer than any test. As `maxLagMs`, it keeps DDL from outside unnoticed. */
export const NEVER_MS = 3_600_000;
export const PRICE = 'SELECT price FROM products WHERE id = $1';
export const PRODUCTS = `
  CREATE TABLE products (id int PRIMARY KEY, price int, code text UNIQUE);
  INSERT INTO products SELECT n, 10 * n, 'secret' || n FROM generate_series(1, 9) n;`;

export class Application {
  readonly cluster = new TestCluster();
  readonly url: string;
  readonly #closers: (() => Promise<unknown>)[] = [];

  constructor(url: string) {
    this.url = url;
  }

  static async create(url: string): Promise<Application> {
    const app = new Application(url);
    await app.sql(PRODUCTS + migrationSql({ lockTimeoutMs: NEVER_MS }));
    return app;
  }

  /** An untracked connection. */
  async outsider(url = this.url): Promise<Client> {
    const client = new Client(url).on('error', () => {});
    await client.connect();
    this.#closers.push(() => client.end());
    return client;
  }

  async sql(text: string, url = this.url) {
    const client = await this.outsider(url);
    return (await client.query(text).finally(() => client.end())).rows;
  }

  async instance(options: TrackPoolOptions = {}, config: PoolConfig = {}, cluster = this.cluster) {
    const cashe = cluster.connect({ timeoutMs: 120_000 });
    const errors: string[] = [];
    const pool = new Pool({ connectionString: this.url, ...config }).on('error', () => {});
    this.#closers.push(async () => pool.ending || pool.end());
    const onError = ({ message }) => errors.push(message);
    await trackPool(cashe, pool, { maxLagMs: NEVER_MS, waitMs: NEVER_MS, onError, ...options });
    const cached = cachedIn(cashe);
    const price = cached('price', async (id) => (await pool.query(PRICE, [id])).rows[0]?.price);
    const rows = cached('rows', async (text) => (await pool.query(text)).rows);
    const withClient = async (use) => {
      const client = await pool.connect();
      return use(client).finally(() => client.release());
    };
    return { cashe, pool, errors, cached, price, rows, withClient };
  }

  /** An instance whose pool is not a `pg.Pool`. A bare hook still needs its library's call. */
  hook(options: TrackClientsOptions = {}, isBare = false) {
    const cashe = this.cluster.connect({ timeoutMs: 120_000 });
    const errors: string[] = [];
    const onError = ({ message }) => errors.push(message);
    const track = trackClients(cashe, {
      maxLagMs: NEVER_MS,
      waitMs: NEVER_MS,
      onError,
      ...options,
    });
    this.onClose(track.end);
    if (!isBare) trackKnex(track, { client: { acquireConnection() {} } });
    return { cashe, track, errors, cached: cachedIn(cashe) };
  }

  onClose(close: () => Promise<unknown>): void {
    this.#closers.push(close);
  }

  async close(): Promise<void> {
    await Promise.all(this.#closers.map((close) => close()));
    await this.cluster.close();
  }
}

function cachedIn(cashe: Cashe) {
  return (name: string, load) => {
    let loads = 0;
    const counted = (...args) => {
      loads++;
      return load(...args);
    };
    const call = cashe.cached(name, counted, { ttlMs: NEVER_MS, storeInBackground: false });
    return Object.assign(call, {
      async isHit(...args) {
        const before = loads;
        await call(...args);
        return loads === before;
      },
      /** Returns the result, and checks that it is in the cache. */
      async warm(...args) {
        const value = await call(...args);
        // The first load may have begun in an epoch that has ended.
        await eventually(async () => expect(await this.isHit(...args)).toBe(true));
        return value;
      },
      async whyNotCached(...args) {
        await call(...args);
        expect(await this.isHit(...args)).toBe(false);
        return (await call.explain(...args)).reason;
      },
    });
  };
}

/** Repeats a check until it passes. */
export function eventually(check: () => Promise<unknown>): Promise<boolean> {
  return waitUntil('the check passes', 120_000, () => check().then(() => true));
}
