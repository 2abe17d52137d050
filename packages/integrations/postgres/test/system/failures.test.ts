// A result that has met a failure of the database is not stored, however the failure arrives.
import { fetchCache } from '@cashe/client/http';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { Pool } from 'pg';
import { realTimers } from '../../src/real-timers.js';
import { Application, eventually, NEVER_MS, PRICE } from '../support/application.js';
import { type Server, startPostgres } from '../support/servers.js';

let server: Server;
let app: Application;

beforeAll(async () => {
  server = await startPostgres(18);
});
afterAll(() => server?.stop());
beforeEach(async () => {
  app = await Application.create(await server.createDatabase());
});
afterEach(() => app.close());

/** The timeout of a library above the pool. It fires after the shorter timers of this turn. */
async function timeout(): Promise<never> {
  await new Promise(setImmediate);
  await new Promise((resolve) => realTimers.after(150, resolve));
  throw new Error('timed out');
}

async function hold(pool: Pool): Promise<() => unknown> {
  const client = await pool.connect();
  return () => client.release();
}

/** The pool's next connection uses these options. */
async function reconnect(pool: Pool, options: object): Promise<() => unknown> {
  const before = { ...pool.options };
  (await pool.connect()).release(true);
  Object.assign(pool.options, options);
  return () => Object.assign(pool.options, before);
}

async function lock(): Promise<() => unknown> {
  const outsider = await app.outsider();
  await outsider.query('BEGIN; LOCK products');
  return () => outsider.query('COMMIT');
}

/** Each begins a failure, and returns a function that ends it. */
const failures: Record<string, (pool: Pool) => Promise<() => unknown>> = {
  'a pool timeout': async (pool) => {
    const release = await hold(pool);
    pool.options.connectionTimeoutMillis = 1;
    return () => {
      pool.options.connectionTimeoutMillis = 0;
      release();
    };
  },
  'a refused connection': (pool) =>
    reconnect(pool, { connectionString: app.url.replace('5432', '5433') }),
  'a rejected login': (pool) =>
    reconnect(pool, { connectionString: app.url.replace(/user=\w+/, 'user=nobody') }),
  'a missing certificate': (pool) =>
    reconnect(pool, { connectionString: `${app.url}&sslcert=${server.directory}/missing` }),
  'an ended pool': (pool) => pool.end().then(() => () => {}),
  'a timeout above a full pool': hold,
  'a timeout above a blocked statement': lock,
};

const reads: Record<string, (pool: Pool) => Promise<{ rows: { price: number }[] }>> = {
  'pool.query': (pool) => pool.query(PRICE, [1]),
  'pool.connect': async (pool) => {
    const client = await pool.connect();
    return client.query(PRICE, [1]).finally(() => client.release());
  },
};

describe.each(Object.keys(failures))('after %s', (failure) => {
  it.each(Object.keys(reads))('no fallback for %s is stored', async (how) => {
    const [one, other] = [await app.instance({}, { max: 1 }), await app.instance()];
    await one.price.warm(2);
    const callsOf = ({ cached, cashe, pool }, hasTimeout: boolean) => {
      const read = async () => {
        const { rows } = await Promise.race([reads[how](pool), ...(hasTimeout ? [timeout()] : [])]);
        return rows[0].price;
      };
      const tolerant = () => read().catch(() => 'fallback');
      const inner = cached('inner', tolerant);
      const respond = async () => Response.json(await tolerant());
      const handle = fetchCache(cashe, respond, { name: 'page', ttlMs: NEVER_MS });
      return [
        cached('alone', tolerant),
        cached('outer', () => inner()),
        async () => (await handle(new Request('http://shop.example/'))).json(),
      ];
    };
    const end = await failures[failure](one.pool);
    for (const call of callsOf(one, failure.includes('above'))) {
      expect(await call()).toBe('fallback');
    }
    await end();
    // This waits for the stores in the background.
    await one.cashe.close();
    for (const call of callsOf(other, false)) expect(await call()).toBe(10);
  });
});

it('calls share a run that gets no connection', async () => {
  const { cached, pool, price } = await app.instance({}, { max: 1 });
  await price.warm(1);
  await failures['a refused connection'](pool);
  const tolerant = cached('tolerant', async () => {
    await eventually(async () => expect(tolerant.stats().misses).toBe(20));
    return pool.query(PRICE, [1]).catch(() => 'fallback');
  });
  await Promise.all(Array.from({ length: 20 }, () => tolerant()));
  expect(tolerant.stats().loads).toBe(1);
  expect((await tolerant.explain()).reason).toBe('it got no connection to the database');
});

it.each([hold, lock])('a run that outlasts a %p is stored', async (block) => {
  const { pool, price } = await app.instance({}, { max: 1 });
  await price.warm(2);
  const end = await block(pool);
  const { loads } = price.stats();
  const slow = price(1);
  await eventually(async () => expect(price.stats().loads).toBe(loads + 1));
  await timeout().catch(end);
  expect([await slow, await price.isHit(1)]).toEqual([10, true]);
});

it('a run that leaves a query in the background is stored', async () => {
  const { cached, pool } = await app.instance({}, { max: 1 });
  const release = await hold(pool);
  await cached('counted', () => void pool.query('UPDATE products SET price = 0')).warm();
  release();
});
