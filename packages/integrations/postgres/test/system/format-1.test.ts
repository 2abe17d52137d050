// The migration from release 0.10.0, and what that release's pools and migration then meet.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { migrationSql } from '../../src/index.js';
import { blockSql, setUpSql } from '../../src/schema/migration.js';
import { Application, eventually, NEVER_MS, PRODUCTS } from '../support/application.js';
import { releasedMigration } from '../support/installation.js';
import { type Server, startPostgres } from '../support/servers.js';

const FORMAT_1 = releasedMigration(1);
const install = (options = {}) => migrationSql({ lockTimeoutMs: NEVER_MS, ...options });
const UPDATE = 'UPDATE products SET price = price + 1 WHERE id = 1';

describe.each([15, 18] as const)('on PostgreSQL %i', (major) => {
  let server: Server;
  let app: Application;
  const urlFor = (role: string, url = app.url) => url.replace(/user=\w+/, `user=${role}`);

  /** Makes the calls of a pool of 0.10.0, and returns whether it would keep or cache a result. */
  async function oldPool(url = app.url) {
    const call = async (text) => (await app.sql(`SELECT cashe.${text} AS it`, url))[0].it;
    const { id, format } = await call('identity()');
    const poll = () => call("poll('cluster', true, NULL, NULL, NULL)");
    await call(`acknowledge('cluster', '${(await poll()).epoch}', '{}')`);
    const changes = await poll();
    const caches = (await call('session()')).id === id;
    return { id, format, polledId: changes.id, keeps: !changes.mustFlush, caches };
  }

  beforeAll(async () => {
    server = await startPostgres(major);
    await server.query('CREATE ROLE pool LOGIN');
  });
  afterAll(() => server?.stop());
  beforeEach(async () => {
    app = new Application(await server.createDatabase());
    await app.sql(`${PRODUCTS} CREATE TABLE notes (id serial PRIMARY KEY)`);
  });
  afterEach(() => app.close());

  it('migrates under load, for another owner, and stops the pools of 0.10.0', async () => {
    await app.sql(`${FORMAT_1} GRANT ALL ON products TO pool; SELECT cashe.allow('pool')`);
    const before = await oldPool(urlFor('pool'));
    expect(before).toMatchObject({ keeps: true, caches: true });
    const writer = await app.outsider();
    let [writes, isMigrating] = [0, true];
    const load = (async () => {
      for (; isMigrating; writes++) await writer.query(UPDATE);
    })();
    await app.sql(install({ tables: ['notes'] }), urlFor('postgres'));
    isMigrating = false;
    await load;
    const poll = app.sql("SELECT cashe.poll('cluster', true, NULL, NULL, NULL)", urlFor('pool'));
    await expect(poll).rejects.toThrow('needs a newer release');
    const { price } = await app.instance({}, { connectionString: urlFor('pool') });
    expect(await price.warm(1)).toBe(10 + writes);
    await writer.query(UPDATE);
    expect(await price(1)).toBe(11 + writes);
    const left = `SELECT proname FROM pg_proc WHERE pronamespace::regnamespace::text ~ '^cashe'
        AND (proname ~ '^record_' AND (prosrc ~ 'outbox' OR oid IN (SELECT tgfoid FROM pg_trigger))
          OR proowner = 'postgres'::regrole)
      UNION SELECT relname FROM pg_class
      WHERE relnamespace = 'cashe'::regnamespace AND relkind = 'r' AND relpersistence = 'p'`;
    expect(await app.sql(left)).toEqual([]);
  });

  it('runs uncached on the old triggers, and caches after the migration', async () => {
    await app.sql(FORMAT_1);
    const { price, errors } = await app.instance();
    expect([await price(1), await price.isHit(1)]).toEqual([10, false]);
    expect(errors).toEqual([expect.stringContaining('outdated')]);
    await app.sql(install());
    await eventually(() => price.warm(1));
  });

  it('does not take an empty schema for old triggers', async () => {
    await app.sql('CREATE SCHEMA cashe');
    await expect(app.instance()).rejects.toThrow('no Cashe triggers');
  });

  it('lets a role go on that dumps only some schemas', async () => {
    await app.sql(`${FORMAT_1} CREATE SCHEMA private CREATE TABLE users ();
      GRANT USAGE ON SCHEMA cashe TO pool;
      GRANT SELECT ON ALL TABLES IN SCHEMA public, cashe TO pool; ${install({ tables: [] })}`);
    const args = ['-n', 'public', '-n', 'cashe', '-T', 'notes*', urlFor('pool')];
    await promisify(execFile)(join(server.bin, 'pg_dump'), args);
  });

  it('repairs the triggers of a table that it cannot lock', async () => {
    await app.sql(FORMAT_1);
    const writer = await app.outsider();
    await writer.query('BEGIN; INSERT INTO notes VALUES (70)');
    await app.sql(blockSql(setUpSql(), NEVER_MS));
    await writer.query("COMMIT; SELECT setval('notes_id_seq', 40)");
    const [, { rows }] = await writer.query('INSERT INTO notes DEFAULT VALUES; SELECT lastval()');
    expect(rows).toEqual([{ lastval: '41' }]);
    expect(await (await app.instance()).rows.whyNotCached('TABLE notes')).toContain('not tracked');
  });

  it.each(['', FORMAT_1])('survives the old migration, and reports it (%#)', async (first) => {
    await app.sql(first + install());
    const { price, errors } = await app.instance({ maxLagMs: 0 });
    await price.warm(1);
    await app.sql(FORMAT_1);
    await app.sql(UPDATE);
    expect([await price(1), await price.isHit(1)]).toEqual([11, false]);
    expect(errors).toEqual([expect.stringContaining('faulty triggers')]);
    expect(await oldPool()).toMatchObject({ format: 1, keeps: false });
    await app.sql(install());
    await eventually(() => price.warm(1));
    await app.sql(UPDATE);
    expect(await price(1)).toBe(12);
  });

  it('keeps a subscriber going that is migrated before its publisher', async () => {
    const copyUrl = await server.createDatabase();
    const [publisher, subscriber] = [app.url, copyUrl].map((url) => urlFor('postgres', url));
    await app.sql(`${PRODUCTS} ${FORMAT_1}`, copyUrl);
    await app.sql(FORMAT_1);
    await app.sql('CREATE PUBLICATION everything FOR ALL TABLES', publisher);
    await app.sql('DROP TABLE notes');
    await app.sql("SELECT pg_create_logical_replication_slot('copy', 'pgoutput')", publisher);
    await app.sql(
      `CREATE SUBSCRIPTION copy CONNECTION '${publisher}' PUBLICATION everything
        WITH (create_slot = false, copy_data = false)`,
      subscriber,
    );
    for (const [n, url] of [copyUrl, app.url].entries()) {
      await app.sql(install(), url);
      await app.sql(url === copyUrl ? `SELECT cashe.assign('${n}'); ${UPDATE}` : UPDATE);
      const arrived = `SELECT FROM products WHERE price = ${11 + n}`;
      await eventually(async () => expect(await app.sql(arrived, copyUrl)).toHaveLength(1));
    }
    await app.sql('DROP SUBSCRIPTION copy', subscriber);
  });
});
