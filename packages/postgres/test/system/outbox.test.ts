// The triggers never harm a write, and a drain misses no change.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { migrationSql } from '../../src/index.js';
import { OUTBOX_ROWS_MAX, ROWS_PER_TABLE_MAX } from '../../src/schema/triggers.js';
import { Application, eventually, NEVER_MS } from '../support/application.js';
import { type Server, startPostgres } from '../support/servers.js';

const update = (id = 1) => `UPDATE products SET price = price + 1 WHERE id = ${id};`;

describe.each([15, 18] as const)('on PostgreSQL %i', (major) => {
  let server: Server;
  let app: Application;
  let reader: Awaited<ReturnType<Application['instance']>>;
  const urlFor = (role: string) => app.url.replace(/user=\w+/, `user=${role}`);
  const outboxRows = async () => (await app.sql('SELECT FROM cashe.outbox')).length;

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

  it('notices transactions that commit out of order, and empties the outbox', async () => {
    const slow = await app.outsider();
    await slow.query(`BEGIN; ${update(1)}`);
    await app.sql(update(2));
    expect(await reader.price.isHit(1)).toBe(true);
    await slow.query('COMMIT');
    expect(await reader.price(1)).toBe(11);
    await eventually(async () => expect(await outboxRows()).toBe(0));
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
    const insert = (id) => `INSERT INTO products VALUES (${id})`;
    for (const [n, client] of clients.entries()) await client.query(`BEGIN; ${insert(20 + n)}`);
    await pool.query(insert(30));
    const locks = await app.sql("SELECT relation FROM pg_locks WHERE mode = 'SIReadLock'");
    for (const client of clients) await client.query('COMMIT').finally(() => client.release());
    expect([locks, errors]).toEqual([[], []]);
  });

  it('invalidates the table for a bulk change', async () => {
    await reader.price.warm(5_000);
    await app.sql('INSERT INTO products SELECT n, n FROM generate_series(10, 5000) n');
    expect(await outboxRows()).toBe(ROWS_PER_TABLE_MAX + 1);
    expect(await reader.price.warm(5_000)).toBe(5_000);
    await app.sql('TRUNCATE products');
    expect(await reader.price(5_000)).toBeUndefined();
  });

  it('stops growing, and still notices an unrecorded change that commits late', async () => {
    await app.sql(`SELECT setval('cashe.pending', ${OUTBOX_ROWS_MAX - 2})`);
    await app.sql([2, 3, 4, 5].map(update).join(''));
    expect(await outboxRows()).toBe(2);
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
    const names = await app.sql('SELECT name FROM cashe.triggers');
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

  it('keeps its results through maintenance and unrelated tables', async () => {
    await app.sql('VACUUM (FREEZE, ANALYZE) products');
    await app.sql('CREATE TEMP TABLE scratch (id int); CREATE TABLE staging (id serial)');
    expect(await reader.price.isHit(1)).toBe(true);
  });

  it('leaves the outbox of another cluster alone, until it takes it over', async () => {
    await app.sql(`SELECT cashe.assign('production'); ${update()}`);
    expect(await reader.price(1)).toBe(11);
    expect(await reader.price.isHit(1)).toBe(false);
    expect(reader.errors).toEqual([expect.stringContaining('belongs to Cashe cluster production')]);
    expect(await outboxRows()).toBe(1);
    await app.sql(`${update()} DELETE FROM cashe.outbox`);
    expect(await (await app.instance({ takeOver: true })).price.warm(1)).toBe(12);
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

  it('says what to do after its own tables were emptied', async () => {
    await app.sql(`TRUNCATE cashe.installation; ${update()}`);
    expect(await reader.price(1)).toBe(11);
    expect(reader.errors).toEqual([expect.stringContaining('is empty: run')]);
    await app.sql(migrationSql({ lockTimeoutMs: NEVER_MS }));
    expect(await reader.price.warm(1)).toBe(11);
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

  it('notices changes that a crash has taken from the outbox', async () => {
    await app.sql(update());
    await app.sql(`BEGIN; ${update(2)} PREPARE TRANSACTION 'survivor'`);
    await server.crash();
    await server.start();
    expect(await outboxRows()).toBe(0);
    expect([await reader.price(1), await reader.price(2)]).toEqual([11, 20]);
    await app.sql("COMMIT PREPARED 'survivor'");
    expect(await reader.price(2)).toBe(21);
    await eventually(() => reader.price.warm(1));
  });
});
