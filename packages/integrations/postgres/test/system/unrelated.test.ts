// Only what has changed costs anything: other tables keep their hits, and add no work.
import { SeededRandom } from '@cashe/simulator';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { migrationSql } from '../../src/index.js';
import { CHECKPOINT_ROWS, RETAINED_ROWS } from '../../src/schema/log.js';
import { Application, NEVER_MS } from '../support/application.js';
import { type Server, startPostgres } from '../support/servers.js';

const SEED = Number(process.env.TEST_SEED ?? 1);
const TABLES = ['carts', 'imports', 'jobs'];
const install = (options = {}) => migrationSql({ lockTimeoutMs: NEVER_MS, ...options });

describe.each([15, 18] as const)('on PostgreSQL %i', (major) => {
  let server: Server;
  let app: Application;

  beforeAll(async () => {
    server = await startPostgres(major);
  });
  afterAll(() => server?.stop());
  beforeEach(async () => {
    app = await Application.create(await server.createDatabase());
    const tables = TABLES.map((name) => `CREATE TABLE ${name} (id serial PRIMARY KEY, note text);`);
    await app.sql(tables.join('') + install());
  });
  afterEach(() => app.close());

  it(`work on one table reloads no other, and leaves none stale (seed ${SEED})`, async () => {
    const random = new SeededRandom(SEED);
    const { pool, rows, errors } = await app.instance({ maxLagMs: 0 });
    const outsider = await app.outsider();
    const read = (table) => `SELECT * FROM ${table} WHERE id IN (1, 2, 3) ORDER BY id`;
    for (const work of [
      'DELETE FROM @',
      'TRUNCATE @',
      'TRUNCATE @ RESTART IDENTITY CASCADE',
      "TRUNCATE @; INSERT INTO @ VALUES (2, 'new')",
      'INSERT INTO @ SELECT generate_series(2, 2000) ON CONFLICT DO NOTHING; TRUNCATE @',
      'BEGIN; TRUNCATE @; ROLLBACK',
      'VACUUM FULL @',
      'CLUSTER @ USING @_pkey',
      'REINDEX TABLE @',
      'ALTER TABLE @ SET (fillfactor = 70)',
    ]) {
      const changed = random.pick(TABLES);
      await outsider.query(`INSERT INTO ${changed} VALUES (1) ON CONFLICT DO NOTHING`);
      for (const table of TABLES) await rows.warm(read(table));
      await random.pick([pool, outsider]).query(work.replaceAll('@', changed));
      const truth = (await outsider.query(read(changed))).rows;
      expect([work, await rows(read(changed))]).toEqual([work, truth]);
      for (const table of TABLES)
        expect([work, await rows.isHit(read(table))]).toEqual([work, true]);
    }
    expect(errors).toEqual([]);
  });

  it('still notices the changes of a table that no trigger records', async () => {
    const { rows } = await app.instance({ maxLagMs: 0 });
    const [{ tgname }] = await app.sql(`SELECT tgname FROM pg_trigger
      WHERE tgrelid = 'jobs'::regclass AND tgtype & 32 <> 0`);
    for (const work of [
      'ALTER TABLE carts RENAME TO baskets; ALTER TABLE baskets RENAME TO carts',
      'GRANT SELECT ON carts TO PUBLIC',
      'ALTER TABLE carts ENABLE ROW LEVEL SECURITY',
      'CREATE POLICY nothing ON imports USING (false)',
      'ALTER TABLE imports ENABLE ROW LEVEL SECURITY, DISABLE ROW LEVEL SECURITY',
      `ALTER TABLE jobs DISABLE TRIGGER ${tgname}`,
      'TRUNCATE jobs',
    ]) {
      await rows.warm('TABLE products');
      await app.sql(work);
      expect([work, await rows.isHit('TABLE products')]).toEqual([work, false]);
    }
  });

  it.each(['', 'VACUUM FULL carts', 'TRUNCATE jobs'])(
    'notices row-level security that was on only between two checks, before "%s"',
    async (work) => {
      await app.sql('INSERT INTO carts VALUES (1); ALTER TABLE carts FORCE ROW LEVEL SECURITY');
      const { pool, rows, errors } = await app.instance({ maxLagMs: NEVER_MS });
      const read = 'SELECT id FROM carts WHERE id = 1';
      for (const table of ['carts', 'products']) await rows.warm(`TABLE ${table}`);
      await app.sql('ALTER TABLE carts ENABLE ROW LEVEL SECURITY');
      expect(await rows(read)).toEqual([]);
      await app.sql('ALTER TABLE carts DISABLE ROW LEVEL SECURITY');
      await app.sql(work);
      // DDL through the pool checks the schema.
      await pool.query('CREATE TABLE unrelated ()');
      expect(await rows(read)).toEqual([{ id: 1 }]);
      await pool.query('DROP TABLE unrelated');
      for (const text of [read, 'TABLE products']) expect(await rows.isHit(text)).toBe(true);
      expect(errors).toEqual([]);
    },
  );

  it('a change of triggers costs no hit before its commit, and counts at once then', async () => {
    const { pool, price, errors } = await app.instance();
    const migration = await app.outsider();
    for (const work of [
      "CREATE TABLE reviews (id int); SELECT cashe.track('reviews')",
      "SELECT cashe.untrack('jobs')",
      install({ keys: ['carts.note'] }),
    ]) {
      await price.warm(1);
      await migration.query(`BEGIN; ${work}`);
      expect(await price.isHit(1)).toBe(true);
      // Another epoch can begin meanwhile.
      await pool.query('CREATE OR REPLACE VIEW one AS SELECT 1');
      await price.warm(1);
      await migration.query('COMMIT');
      expect([await price.isHit(1), errors]).toEqual([false, []]);
    }
  });

  it.each(['pruning', 'a new epoch'])('a first read skips the rows that %s deleted', async (by) => {
    const [dump, client] = [await app.outsider(), await app.outsider()];
    await client.query('SELECT cashe.maintain(true)');
    await dump.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
    await client.query('INSERT INTO jobs SELECT generate_series(1, 50)');
    const step =
      by === 'pruning' ? `setval('cashe.log_rows', ${CHECKPOINT_ROWS})` : 'cashe.end_epoch()';
    for (let rows = 0; rows <= RETAINED_ROWS; rows += CHECKPOINT_ROWS) {
      await client.query(`SELECT ${step}`);
      await client.query('SELECT cashe.maintain(true)');
    }
    await client.query('INSERT INTO jobs VALUES (0)');
    const [, { rows }] = await (await app.outsider()).query(`
      SELECT cashe.read('1:1:', NULL, ARRAY['carts'::regclass::oid], false);
      SELECT pg_stat_get_xact_tuples_returned('cashe.log_xid'::regclass)::int AS scanned`);
    expect(rows).toEqual([{ scanned: 1 }]);
  });
});
