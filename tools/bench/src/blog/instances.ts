/** One instance of an application, with each kind of cache. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { type Cashe, connect } from '@cashe/client';
import { expressCache } from '@cashe/client/http';
import { trackPool } from '@cashe/postgres';
import type { Redis } from 'ioredis';
import { Pool } from 'pg';
import { requirePeer } from '../caching/peers.js';
import { openRedis } from '../clients/redis-client.js';
import { type AppName, applications, type Blog, type Page, type PageName } from './application.js';

const TTL_MS = 3_600_000;
/** Long enough that an overload shows as slow requests, and not as errors. */
const TIMEOUT_MS = 60_000;

export interface Instance extends Omit<Blog, 'pages'> {
  /** A hit sends none of the page's queries. */
  read(name: PageName, id: number): Promise<{ page: Page; isHit: boolean }>;
  close(): Promise<void>;
  /** What an HTTP request passes before `read`. */
  readonly middleware?: ReturnType<typeof expressCache>;
}

const requests = new AsyncLocalStorage<{ isHit: boolean }>();

export function openPool(connectionString: string, max: number): Pool {
  const pool = new Pool({ connectionString, max, idleTimeoutMillis: 0 });
  return pool.on('error', () => undefined); // The server may stop before a connection has closed.
}

function instanceOf({ pages, ...writes }: Blog, pool: Pool, closeCache?: () => unknown): Instance {
  const { query } = pool;
  pool.query = (...args: unknown[]) => {
    const request = requests.getStore();
    if (request) request.isHit = false;
    return Reflect.apply(query, pool, args);
  };
  return {
    ...writes,
    async read(name, id) {
      const request = { isHit: true };
      const page = await requests.run(request, pages[name], id);
      return { page, isHit: request.isHit };
    },
    async close() {
      await pool.end();
      await closeCache?.();
    },
  };
}

/** Runs each request in a scope. */
function scoped(cashe: Cashe, blog: Blog, pool: Pool): Instance {
  const { read, edit, comment, close } = instanceOf(blog, pool, () => cashe.close());
  return {
    read: (name, id) => cashe.scope(() => read(name, id)),
    edit: (table, id) => cashe.scope(() => edit(table, id)),
    comment: (post, author) => cashe.scope(() => comment(post, author)),
    close,
  };
}

export async function withoutCache(app: AppName, pool: Pool): Promise<Instance> {
  return instanceOf(applications[app].open(pool), pool);
}

export async function withTracking(app: AppName, pool: Pool, endpoint: string): Promise<Instance> {
  const cashe = await connect({ endpoints: [endpoint], timeoutMs: TIMEOUT_MS, appVersion: '1' });
  return scoped(cashe, applications[app].open(await trackPool(cashe, pool)), pool);
}

export async function withCashe(
  app: AppName,
  pool: Pool,
  endpoint: string,
  maxLagMs?: number,
): Promise<Instance> {
  const cashe = await connect({ endpoints: [endpoint], timeoutMs: TIMEOUT_MS, appVersion: '1' });
  const blog = applications[app].open(await trackPool(cashe, pool, { maxLagMs }));
  for (const name of ['post', 'author', 'front'] as const) {
    blog.pages[name] = cashe.cached(name, blog.pages[name], { ttlMs: TTL_MS });
  }
  return scoped(cashe, blog, pool);
}

export function withLag(app: AppName, pool: Pool, endpoint: string): Promise<Instance> {
  return withCashe(app, pool, endpoint, 1_000);
}

export async function withResponseCache(
  app: AppName,
  pool: Pool,
  endpoint: string,
): Promise<Instance> {
  const cashe = await connect({ endpoints: [endpoint], timeoutMs: TIMEOUT_MS, appVersion: '1' });
  const blog = applications[app].open(await trackPool(cashe, pool));
  const middleware = expressCache(cashe, { name: 'blog', paths: ['/*'], ttlMs: TTL_MS });
  return { ...instanceOf(blog, pool, () => cashe.close()), middleware };
}

export async function withDrizzleCache(
  app: AppName,
  pool: Pool,
  endpoint: string,
): Promise<Instance> {
  const { UpstashCache } = requirePeer('drizzle-orm/cache/upstash');
  const redis = await openRedis(endpoint);
  const cache = new UpstashCache(asUpstash(redis), { ex: TTL_MS / 1_000 }, true);
  return instanceOf(applications[app].open(pool, cache), pool, () => redis.disconnect());
}

/** Drizzle's Redis cache is written for Upstash's HTTP client. This sends its commands over TCP. */
function asUpstash(redis: Redis): object {
  return {
    hget: async (key: string, field: string) =>
      JSON.parse((await redis.hget(key, field)) ?? 'null'),
    createScript: (script: string) => ({
      exec: (keys: string[], args: string[]) => redis.eval(script, keys.length, ...keys, ...args),
    }),
    pipeline() {
      const batch = redis.pipeline();
      return {
        hset(key: string, fields: object) {
          for (const [field, value] of Object.entries(fields)) {
            batch.hset(key, field, JSON.stringify(value));
          }
        },
        hexpire: (key: string, field: string, seconds: number) =>
          batch.call('HEXPIRE', key, seconds, 'FIELDS', 1, field),
        sadd: (key: string, member: string) => batch.sadd(key, member),
        async exec() {
          for (const [error] of (await batch.exec()) ?? []) if (error) throw error;
        },
      };
    },
  };
}
