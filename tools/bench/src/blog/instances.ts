/** One instance of the blog, with each kind of cache. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { connect } from '@cashe/client';
import { trackPool } from '@cashe/postgres';
import type { Redis } from 'ioredis';
import type { Pool } from 'pg';
import { requirePeer } from '../caching/peers.js';
import { openRedis } from '../clients/redis-client.js';
import { type Blog, openBlog, type Page, type PageName } from './application.js';

const TTL_MS = 3_600_000;
/** Long enough that an overload shows as slow writes, and not as commits that stop waiting. */
const WAIT_MS = 60_000;

export interface Instance extends Omit<Blog, 'pages'> {
  /** A hit sends none of the page's queries. */
  read(name: PageName, id: number): Promise<{ page: Page; isHit: boolean }>;
  close(): Promise<void>;
}

const requests = new AsyncLocalStorage<{ isHit: boolean }>();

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

export async function withoutCache(pool: Pool): Promise<Instance> {
  return instanceOf(openBlog(pool), pool);
}

export async function withCashe(pool: Pool, endpoint: string): Promise<Instance> {
  const cashe = await connect({ endpoints: [endpoint], timeoutMs: WAIT_MS });
  const blog = openBlog(await trackPool(cashe, pool, { waitMs: WAIT_MS }));
  for (const name of ['post', 'author', 'front'] as const) {
    blog.pages[name] = cashe.cached(name, blog.pages[name], { ttlMs: TTL_MS });
  }
  return instanceOf(blog, pool, () => cashe.close());
}

export async function withDrizzleCache(pool: Pool, endpoint: string): Promise<Instance> {
  const { UpstashCache } = requirePeer('drizzle-orm/cache/upstash');
  const redis = await openRedis(endpoint);
  const cache = new UpstashCache(asUpstash(redis), { ex: TTL_MS / 1_000 }, true);
  return instanceOf(openBlog(pool, cache), pool, () => redis.disconnect());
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
