// What a write, a hit and a miss send to the database and to the cluster.
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, jest } from '@jest/globals';
import { Client } from 'pg';
import { Application, PRICE } from '../support/application.js';
import { type Server, startPostgres } from '../support/servers.js';

const UPDATE = 'UPDATE products SET price = price + 1 WHERE id = 1';
const READ_LOG = expect.stringMatching(/^SELECT cashe\.read\([^;]*$/);
let server: Server;
let app: Application;
let a: Awaited<ReturnType<Application['instance']>>;
let sent: string[] = [];

/** The connection of the log has this class too. */
class CountingClient extends Client {
  override query(config, ...rest) {
    sent.push(config.text ?? config);
    return super.query(config, ...rest);
  }
}

async function sentBy(run: () => Promise<unknown>): Promise<string[]> {
  sent = [];
  await run();
  return sent.splice(0);
}

beforeAll(async () => {
  server = await startPostgres(15);
});
afterAll(() => server?.stop());
beforeEach(async () => {
  app = await Application.create(await server.createDatabase());
  await app.sql(`CREATE FUNCTION reprice() RETURNS void LANGUAGE sql AS '${UPDATE}'`);
  a = await app.instance({}, { Client: CountingClient, max: 1, idleTimeoutMillis: 0 });
  await app.sql(UPDATE);
  for (const id of [1, 2, 3]) await a.price.warm(id);
  // After a commit, the next hit needs the past of its table.
  await app.sql('UPDATE products SET price = 0 WHERE id = 9');
  await a.price(1);
});
afterEach(() => app.close());

it('a write of rows adds no statement, and needs no cluster', async () => {
  const statements = [UPDATE, `/* a comment */ ${UPDATE}`, 'SELECT reprice()'];
  statements.push('BEGIN', UPDATE, 'COMMIT', `BEGIN; ${UPDATE}; COMMIT`);
  const invalidateTags = jest.spyOn(a.cashe, 'invalidateTags');
  app.cluster.stop();
  const write = async (client) => {
    for (const text of statements) await client.query(text);
  };
  expect(await sentBy(() => a.withClient(write))).toEqual(statements);
  expect([invalidateTags.mock.calls, a.errors]).toEqual([[], []]);
  app.cluster.start();
});

it('only a statement that names a function with DDL waits for a check of the schema', async () => {
  await a.pool.query(`
    CREATE FUNCTION widen() RETURNS void LANGUAGE sql AS 'ALTER TABLE products ADD note text';
    CREATE PROCEDURE migrate() BEGIN ATOMIC SELECT widen(); END;
    CREATE FUNCTION upsert() RETURNS void LANGUAGE sql
      AS 'INSERT INTO products VALUES (1) ON CONFLICT DO NOTHING'`);
  for (const text of ['SELECT upsert()', `SELECT pg_advisory_xact_lock(1); ${UPDATE}`]) {
    expect(await sentBy(() => a.pool.query(text))).toEqual([text]);
  }
  expect(await sentBy(() => a.pool.query('CALL migrate()'))).toContainEqual(READ_LOG);
});

it('a scope with only hits sends one statement, which concurrent scopes share', async () => {
  const request = () =>
    a.cashe.scope(async () => {
      for (const id of [1, 2, 3]) await a.price(id);
    });
  expect(await sentBy(request)).toEqual([READ_LOG]);
  expect(await sentBy(() => Promise.all(Array.from({ length: 50 }, request)))).toEqual([READ_LOG]);
});

it('a miss adds only its query, also after a write and when nested', async () => {
  const page = a.cached('page', async (id) => [await a.price(id), await a.price(2)]);
  await page.warm(1);
  for (const call of [() => a.price(1), () => page(1), () => page(4)]) {
    await a.pool.query(UPDATE);
    expect(await sentBy(() => a.cashe.scope(call))).toEqual([READ_LOG, PRICE]);
  }
});

it('a miss with a join adds one query for its keys', async () => {
  const text = 'SELECT b.price FROM products a JOIN products b ON b.id = a.price WHERE a.id = $1';
  const joined = a.cached('joined', async (id) => (await a.pool.query(text, [id])).rows);
  await joined.warm(1);
  expect(await sentBy(() => joined(2))).toEqual([READ_LOG, expect.stringContaining('k0'), text]);
});

it('a miss returns before the cluster has its result', async () => {
  const price = a.cashe.cached('eager', async (id) => {
    const { rows } = await a.pool.query(PRICE, [id]);
    if (rows[0].price === 12) app.cluster.stop();
    return rows[0].price;
  });
  await price(1);
  await app.sql(UPDATE);
  expect(await price(1)).toBe(12);
  app.cluster.start();
});

it('an idle application sends nothing, also after a failure', async () => {
  jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate', 'queueMicrotask'] });
  try {
    await app.sql('DROP SCHEMA cashe CASCADE');
    await a.price(1);
    expect(a.errors).toHaveLength(1);
    // The query gives the log's connection time to send whatever it would.
    const idle = async () => {
      await jest.advanceTimersByTimeAsync(60_000);
      await a.pool.query('SELECT 1');
    };
    await idle();
    expect(await sentBy(idle)).toEqual(['SELECT 1']);
  } finally {
    jest.useRealTimers();
  }
});
