// The log misses no change, whatever happens to the tables, the triggers or the server.
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { migrationSql } from '../../src/index.js';
import {
  COUNTING_STEP,
  ROWS_PER_TABLE_MAX,
  UNCHECKED_ROWS_MAX,
} from '../../src/schema/recording.js';
import { Application, eventually, NEVER_MS } from '../support/application.js';
import { type Server, startPostgres } from '../support/servers.js';

const update = (id = 1) => `UPDATE products SET price = price + 1 WHERE id = ${id};`;

describe.each([15, 18] as const)('on PostgreSQL %i', (major) => {
  let server: Server;
  let app: Application;
  let reader: Awaited<ReturnType<Application['instance']>>;
  const urlFor = (role: string) => app.url.replace(/user=\w+/, `user=${role}`);
  const logRows = async () => (await app.sql('SELECT FROM cashe.log')).length;

  beforeAll(async () => {
    server = await startPostgres(major);
  });
  afterAll(() => server?.stop());
  beforeEach(async () => {
    app = await Application.create(await server.createDatabase());
    reader = await app.instance({ maxLagMs: 0 });
    await reader.price.warm(1);
  });
  afterEach(() => app.close());

  it('notices transactions that commit out of order', async () => {
    const slow = await app.outsider();
    await slow.query(`BEGIN; ${update(1)}`);
    await app.sql(update(2));
    expect(await reader.price.isHit(1)).toBe(true);
    await slow.query('COMMIT');
    expect(await reader.price(1)).toBe(11);
  });

  it('records writes after a column was retyped, renamed or dropped', async () => {
    const writer = await app.outsider();
    await writer.query(update());
    for (const change of ['ALTER code TYPE int USING id', 'RENAME code TO sku', 'DROP sku']) {
      await app.sql(`ALTER TABLE products ${change}`);
      const before = await reader.price.warm(1);
      await writer.query(update());
      expect(await reader.price(1)).toBe(before + 1);
    }
  });

  it('records the writes of other roles, which need a grant only to track a pool', async () => {
    await server.query('CREATE ROLE clerk LOGIN');
    await app.sql('GRANT ALL ON products TO clerk');
    await reader.price.warm(1);
    const connectionString = urlFor('clerk');
    await app.sql(update(), connectionString);
    expect(await reader.price(1)).toBe(11);
    await expect(app.instance({}, { connectionString })).rejects.toThrow('--role');
    await app.sql(migrationSql({ roles: ['clerk'], lockTimeoutMs: NEVER_MS }));
    await (await app.instance({}, { connectionString })).price.warm(2);
  });

  it('records replicated writes', async () => {
    await app.sql(`SET session_replication_role = replica; ${update()}`, urlFor('postgres'));
    expect(await reader.price(1)).toBe(11);
  });

  it('adds no conflict between serializable transactions', async () => {
    const options = '-c default_transaction_isolation=serializable';
    const { pool, errors } = await app.instance({}, { options });
    const clients = [await pool.connect(), await pool.connect()];
    const insert = (n) =>
      `INSERT INTO products SELECT ${1000 * n} + generate_series(1, ${2 * ROWS_PER_TABLE_MAX})`;
    for (const [n, client] of clients.entries()) await client.query(`BEGIN; ${insert(20 + n)}`);
    await pool.query(insert(30));
    const locks = await app.sql("SELECT relation FROM pg_locks WHERE mode = 'SIReadLock'");
    for (const client of clients) await client.query('COMMIT').finally(() => client.release());
    expect([locks, errors]).toEqual([[], []]);
  });

  it('invalidates the table for a bulk change', async () => {
    await reader.price.warm(5_000);
    await app.sql('INSERT INTO products SELECT n, n FROM generate_series(10, 5000) n');
    expect(Math.abs((await logRows()) - ROWS_PER_TABLE_MAX)).toBeLessThan(2 * COUNTING_STEP);
    expect(await reader.price.warm(5_000)).toBe(5_000);
    await app.sql('TRUNCATE products');
    expect(await reader.price(5_000)).toBeUndefined();
  });

  it('records a writer that claims to have invalidated the table already', async () => {
    const [{ oid }] = await app.sql("SELECT 'products'::regclass::oid");
    const writer = await app.outsider();
    const bulk = 'INSERT INTO products SELECT generate_series(10, 2000)';
    const counter = `'cashe.rows_${oid}'`;
    await writer.query(`BEGIN; SAVEPOINT before; ${bulk}`);
    const [{ real }] = (await writer.query(`SELECT current_setting(${counter}) AS real`)).rows;
    const listed = await writer.query("SELECT name FROM pg_settings WHERE name ~ '^cashe'");
    expect(listed.rows).toEqual([]);
    await writer.query(`ROLLBACK TO before; SET cashe.t${oid} = on`);
    for (const claim of [real, '(0,1)', '(x', '.'.repeat(1000)]) {
      const before = await reader.price.warm(1);
      await writer.query(
        `SELECT set_config(${counter}, '${claim}', true); ${update()} COMMIT; BEGIN`,
      );
      expect(await reader.price(1)).toBe(before + 1);
    }
  });

  it('tells keys apart that are odd, long or stored out of line', async () => {
    await app.sql(
      `CREATE TABLE pages (path text, views int); ${migrationSql({ keys: ['pages.path'] })}`,
    );
    const views = reader.cached('views', async (path) => {
      return (await reader.pool.query('SELECT views FROM pages WHERE path = $1', [path])).rows;
    });
    const lengths = [998, 999, 2500, 100_000];
    const long = lengths.flatMap((n) => ['a'.repeat(n), randomBytes(n).toString('hex').slice(n)]);
    for (const path of ['', 'NULL', ",\\,';\\;", 'é'.repeat(500), ...long]) {
      await views.warm('other');
      await views.warm(path);
      await reader.pool.query('INSERT INTO pages VALUES ($1, 1)', [path]);
      expect([await views.isHit('other'), await views.warm(path)]).toEqual([true, [{ views: 1 }]]);
      await reader.pool.query("UPDATE pages SET path = 'moved' WHERE path = $1", [path]);
      expect(await views(path)).toEqual([]);
    }
  });

  it('stops growing, and still notices an unrecorded change that commits late', async () => {
    await (await app.outsider()).query('BEGIN; SELECT pg_current_xact_id()');
    await app.sql(`SELECT setval('cashe.log_rows', ${UNCHECKED_ROWS_MAX - 2})`);
    await app.sql([2, 3, 4, 5].map(update).join(''));
    expect(await logRows()).toBe(2);
    const slow = await app.outsider();
    await slow.query(`BEGIN; ${update()}`);
    for (let n = 0; n < 4; n++) expect(await reader.price(1)).toBe(10);
    await slow.query('COMMIT');
    expect(await reader.price(1)).toBe(11);
    await eventually(() => reader.price.warm(1));
    await app.sql(update(2));
    expect(await reader.price.isHit(1)).toBe(true);
  });

  it('notices triggers that were disabled, even if they are enabled again', async () => {
    const disable = 'ALTER TABLE products DISABLE TRIGGER USER;';
    const names = await app.sql('SELECT name FROM cashe.log_triggers');
    const enable = names.map(({ name }) => `ALTER TABLE products ENABLE ALWAYS TRIGGER ${name};`);
    await app.sql(disable + update() + enable.join(''));
    expect(await reader.price.warm(1)).toBe(11);
    await app.sql(disable);
    expect(await reader.price.whyNotCached(1)).toMatch(/products/);
  });

  it('follows partitions that are attached, created, truncated and detached', async () => {
    await app.sql(`ALTER TABLE products RENAME TO early;
      CREATE TABLE products (id int PRIMARY KEY, price int, code text) PARTITION BY RANGE (id);
      SELECT cashe.track('products')`);
    for (const [change, id, price] of [
      ['ALTER TABLE products ATTACH PARTITION early FOR VALUES FROM (0) TO (10)', 1, 10],
      ['UPDATE early SET price = 11', 1, 11],
      ['CREATE TABLE late PARTITION OF products DEFAULT', 50, undefined],
      ['INSERT INTO late VALUES (50, 5)', 50, 5],
      ['TRUNCATE late', 50, undefined],
      ['ALTER TABLE products DETACH PARTITION early', 1, undefined],
    ]) {
      await reader.price.warm(id);
      await app.sql(change);
      expect([change, await reader.price(id)]).toEqual([change, price]);
    }
  });

  it.each([
    [
      'PARTITION BY LIST (id)',
      'parent ATTACH PARTITION child DEFAULT',
      'parent DETACH PARTITION child',
    ],
    ['', 'child INHERIT parent', 'child NO INHERIT parent'],
  ])('notices a table that was a child for a moment (%#)', async (kind, join, leave) => {
    const first = kind ? 'PARTITION OF parent FOR VALUES IN (0)' : '() INHERITS (parent)';
    await app.sql(`CREATE TABLE parent (id int) ${kind}; CREATE TABLE first ${first};
      CREATE TABLE child (id int); SELECT cashe.track('parent')`);
    await reader.price.warm(1);
    await app.sql('CREATE TABLE unrelated (name text)');
    expect(await reader.price.isHit(1)).toBe(true);
    await app.sql(`ALTER TABLE ${join}; ALTER TABLE ${leave}`);
    expect(await reader.price.isHit(1)).toBe(false);
  });

  it('keeps its results through maintenance and unrelated tables', async () => {
    await app.sql('VACUUM (FREEZE, ANALYZE) products');
    await app.sql('CREATE TEMP TABLE scratch (id int); CREATE TABLE staging (id serial)');
    expect(await reader.price.isHit(1)).toBe(true);
  });

  it('follows a reinstallation', async () => {
    await app.sql(`DROP SCHEMA cashe CASCADE; ${update()}`);
    expect(await reader.price(1)).toBe(11);
    await app.sql(migrationSql({ lockTimeoutMs: NEVER_MS }));
    await eventually(() => reader.price.warm(1));
    expect(await reader.price(1)).toBe(11);
    await app.sql(update());
    expect(await reader.price(1)).toBe(12);
  });

  it('waits for a writer that began while there was no log', async () => {
    await app.sql(
      `CREATE TABLE later (id int); SELECT cashe.track('later'); DROP SCHEMA cashe CASCADE`,
    );
    const slow = await app.outsider();
    await slow.query('BEGIN; INSERT INTO later VALUES (1)');
    await app.sql(migrationSql({ tables: ['products'] }));
    for (let n = 0; n < 3; n++) expect(await reader.rows('TABLE later')).toEqual([]);
    await slow.query('COMMIT');
    await eventually(() => reader.price.warm(1));
    expect(await reader.rows('TABLE later')).toEqual([{ id: 1 }]);
  });

  it.each([
    'TRUNCATE cashe.log',
    'DELETE FROM cashe.log; DELETE FROM cashe.log_state',
    'DELETE FROM cashe.log',
    `DROP INDEX cashe.secret;
      CREATE INDEX secret ON cashe.log_marks (cashe.random_secret(relid)) WHERE relid = 0`,
  ])('recovers from %s', async (statement) => {
    const writer = await app.outsider();
    await writer.query(`${update()} ${statement}`);
    await writer.query(update(2));
    expect(await reader.price.warm(1)).toBe(11);
    await writer.query(update(2));
    expect(await reader.price.isHit(1)).toBe(true);
    await writer.query(update());
    expect(await reader.price(1)).toBe(12);
  });

  it('notices that a dump was restored', async () => {
    const run = (name, ...args) => promisify(execFile)(join(server.bin, name), args);
    const dump = join(server.directory, 'dump');
    await run('pg_dump', '-Fc', '-f', dump, app.url);
    await app.sql(update());
    expect(await reader.price.warm(1)).toBe(11);
    await run('pg_restore', '--clean', '-d', app.url, dump);
    expect(await reader.price.warm(1)).toBe(10);
  });

  it('notices changes that a crash has taken from the log', async () => {
    await app.sql(update());
    await app.sql(`BEGIN; ${update(2)} PREPARE TRANSACTION 'survivor'`);
    await server.crash();
    await server.start();
    expect(await logRows()).toBe(0);
    expect([await reader.price(1), await reader.price(2)]).toEqual([11, 20]);
    await app.sql("COMMIT PREPARED 'survivor'");
    expect(await reader.price(2)).toBe(21);
    await eventually(() => reader.price.warm(1));
  });
});
