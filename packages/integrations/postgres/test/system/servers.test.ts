// A result belongs to the database that it was read from, and needs the log since its load.
import { TestCluster } from '@cashe/testing';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from '@jest/globals';
import { Pool } from 'pg';
import { migrationSql, trackPool } from '../../src/index.js';
import { CHECKPOINT_ROWS, PAGE_ROWS, RETAINED_ROWS } from '../../src/schema/log.js';
import { Application, eventually, NEVER_MS, PRICE } from '../support/application.js';
import { type Server, startPostgres, startProxy } from '../support/servers.js';

const update = (id = 1) => `UPDATE products SET price = price + 1 WHERE id = ${id};`;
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

/** Commits about this many changes of rows that no test reads. */
const churn = (rows: number) =>
  app.sql(`DO $$ BEGIN FOR n IN 1 .. ${rows / 200} LOOP
    INSERT INTO products SELECT generate_series(1001, 1100);
    DELETE FROM products WHERE id > 1000;
    COMMIT;
  END LOOP; END $$`);

it('keeps a database and its copy apart, in two clients and in one', async () => {
  const name = new URL(app.url).pathname.slice(1);
  await (await app.instance()).pool.end();
  await eventually(() => server.query(`CREATE DATABASE copy TEMPLATE ${name} OWNER ${name}`));
  const connectionString = server.urlOf('copy', name);
  await app.sql(update(), connectionString);
  const [original, copy] = [await app.instance(), await app.instance({}, { connectionString })];
  for (const _ of [1, 2]) {
    expect([await original.price.warm(1), await copy.price.warm(1)]).toEqual([10, 11]);
  }

  const second = await trackPool(original.cashe, new Pool({ connectionString }));
  const both = original.cached('both', async () => {
    return [await original.price(1), (await second.query(PRICE, [1])).rows[0].price];
  });
  expect(await both.warm()).toEqual([10, 11]);
  await app.sql(update(), connectionString);
  expect([await both.warm(), await original.price.isHit(1)]).toEqual([[10, 12], true]);
  await app.sql(update());
  expect(await both().finally(() => second.end())).toEqual([11, 12]);
});

it('lets several clusters follow one database', async () => {
  const other = new TestCluster();
  const instances = [await app.instance(), await app.instance({}, {}, other)];
  for (const price of [11, 12]) {
    for (const one of instances) await one.price.warm(1);
    await app.sql(update());
    for (const one of instances) expect([await one.price(1), one.errors]).toEqual([price, []]);
  }
  await other.close();
});

it.each(['goes on', 'has crashed'])('follows a promotion while the old primary %s', async (old) => {
  const standby = await startPostgres(18, server);
  const proxy = await startProxy(server);
  try {
    const name = new URL(app.url).pathname.slice(1);
    const connectionString = `postgres://${name}@127.0.0.1:${proxy.address.port}/${name}`;
    const { pool, price } = await app.instance({}, { connectionString, idleTimeoutMillis: 0 });
    await price.warm(1);
    await standby.query('SELECT pg_promote(true, 300)');
    proxy.target = standby;
    if (old === 'has crashed') await server.crash();
    else while (pool.totalCount > 0) (await pool.connect()).release(true);
    await standby.query(update(), standby.urlOf(name));
    // The pool learns of a switchover through its first new connection.
    if (old === 'goes on') await pool.query('SELECT 1');
    else await eventually(async () => expect(pool.totalCount).toBe(0));
    expect(await price(1)).toBe(11);
    expect(await price.warm(1)).toBe(11);
  } finally {
    proxy.close();
    await standby.stop();
    if (old === 'has crashed') await server.start();
  }
});

it('reads a log of several pages, in a process that has slept and in a new one', async () => {
  const sleeper = await app.instance();
  for (const id of [1, 2, 3, 4]) await sleeper.price.warm(id);
  await app.sql(update(1) + update(2));
  await churn(3 * PAGE_ROWS);
  for (const [id, { price }] of [
    [1, sleeper],
    [2, await app.instance()],
  ]) {
    expect(await price(id)).toBe(10 * id + 1);
    await eventually(async () => expect((await price.explain(id + 2)).isCached).toBe(true));
    expect(await price.isHit(id + 2)).toBe(true);
  }
});

it('prunes beside a long transaction, and costs hits only in a sleeping process', async () => {
  await app.sql(`CREATE TABLE notes (id int); ${migrationSql({ lockTimeoutMs: NEVER_MS })}`);
  const [awake, sleeper, long] = [await app.instance(), await app.instance(), await app.outsider()];
  await long.query(`BEGIN; ${update(3)}`);
  for (const id of [1, 2, 3]) await awake.price.warm(id);
  await Promise.all([sleeper.price.warm(1), sleeper.rows.warm('TABLE notes')]);
  await app.sql(update(1));
  // Each round passes for the rows of many transactions.
  for (let rows = 0; rows <= RETAINED_ROWS + CHECKPOINT_ROWS; rows += CHECKPOINT_ROWS) {
    await app.sql(`${update(9)} SELECT setval('cashe.log_rows', ${CHECKPOINT_ROWS})`);
    for (const _ of ['prunes', 'waits for that']) expect(await awake.price.isHit(2)).toBe(true);
  }
  expect(await app.sql('SELECT FROM cashe.log_marks')).toHaveLength(1);
  expect([await sleeper.rows.isHit('TABLE notes'), await sleeper.price(1)]).toEqual([true, 11]);
  await long.query('COMMIT');
  expect(await awake.price(3)).toBe(31);
});
