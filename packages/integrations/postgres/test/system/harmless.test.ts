// A writer, a migration, a backup or a replica that knows nothing of Cashe behaves as before.
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { SeededRandom } from '@cashe/simulator';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { migrationSql } from '../../src/index.js';
import { digestOf } from '../../src/schema/digest.js';
import { seeds } from '../differential/play.js';
import { Application, eventually, NEVER_MS, PRODUCTS } from '../support/application.js';
import { type Server, startPostgres } from '../support/servers.js';
import { observe, WRITERS_SCHEMA, writerProgram } from '../support/writers.js';

const install = (options = {}) => migrationSql({ lockTimeoutMs: NEVER_MS, ...options });

describe.each([15, 18] as const)('on PostgreSQL %i', (major) => {
  let server: Server;
  let app: Application;
  const urlFor = (role: string, url = app.url) => url.replace(/user=\w+/, `user=${role}`);
  const run = (name, ...args) => promisify(execFile)(join(server.bin, name), args);
  const readLog = async (url = app.url) => {
    const [{ read }] = await app.sql("SELECT cashe.read('1:1:', NULL, NULL, false)", url);
    return JSON.parse(read).rows.map(([, , digests]) => digests?.map((one) => one.slice(16)));
  };

  beforeAll(async () => {
    server = await startPostgres(major);
    await server.query('CREATE ROLE pool LOGIN; CREATE ROLE backup LOGIN');
  });
  afterAll(() => server?.stop());
  beforeEach(async () => {
    app = new Application(await server.createDatabase());
    await app.sql(PRODUCTS);
  });
  afterEach(() => app.close());

  it.each(seeds(major))('a writer observes no difference, with seed %i', async (seed) => {
    const program = writerProgram(new SeededRandom(seed));
    const plainUrl = await server.createDatabase();
    await app.sql(WRITERS_SCHEMA, plainUrl);
    await app.sql(WRITERS_SCHEMA + install({ keys: ['orders.note'] }));
    const plain = await observe(await app.outsider(plainUrl), program);
    const tracked = await observe(await app.outsider(), program);
    for (const [n, step] of plain.entries()) expect(tracked[n]).toEqual(step);
    expect(await app.sql('SELECT FROM cashe.log LIMIT 1')).toHaveLength(1);
  });

  it('a writer stores bytes that are not valid in UTF-8', async () => {
    await server.query("CREATE DATABASE bytes ENCODING 'SQL_ASCII' TEMPLATE template0");
    const url = server.urlOf('bytes');
    await app.sql(`CREATE TABLE t (id text PRIMARY KEY); ${install()}`, url);
    await app.sql('SELECT cashe.maintain(true)', url);
    for (const id of ['chr(255)', "'é'"]) await app.sql(`INSERT INTO t VALUES (${id})`, url);
    expect(await readLog(url)).toEqual([['id'], undefined]);
  });

  it("a function's source has bytes that are not valid in UTF-8", async () => {
    await server.query("CREATE DATABASE legacy ENCODING 'SQL_ASCII' TEMPLATE template0");
    const url = server.urlOf('legacy');
    await app.sql(
      `CREATE TABLE t AS SELECT 1 AS n; ${install()}
      DO $$ BEGIN EXECUTE format('CREATE FUNCTION f() RETURNS text LANGUAGE sql AS %L',
        format('SELECT %L', chr(233))); END $$`,
      url,
    );
    const { rows } = await app.instance({}, { connectionString: url });
    expect(await rows.warm('SELECT n FROM t')).toEqual([{ n: 1 }]);
  });

  it('an update reads no large value that it leaves alone', async () => {
    const large = "(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 2000) n)";
    await app.sql(`ALTER TABLE products ADD body text, ADD slug text;
      ${install({ keys: ['products.slug'] })} ALTER TABLE products ADD later text;
      CREATE TABLE pages AS SELECT 1 AS price, ${large} AS body; ${install({ tables: ['pages'] })}
      UPDATE products SET slug = ${large} WHERE id = 1; UPDATE products SET later = ${large}
        WHERE id = 2`);
    const [, , { rows }] = await (await app.outsider()).query(`UPDATE products SET price = 0;
      UPDATE pages SET price = 0; SELECT sum(pg_stat_get_xact_blocks_fetched(reltoastrelid))::int
      FROM pg_class WHERE relname IN ('products', 'pages')`);
    expect(rows).toEqual([{ sum: 0 }]);
  });

  it("a connection keeps at most 80 kB for a table's triggers", async () => {
    const tables = Array.from({ length: 60 }, (_, n) => `t${n}`);
    const each = (text) => tables.map((table) => text.replaceAll('@', table)).join(';');
    await app.sql(each('CREATE TABLE @ (id int PRIMARY KEY, code text UNIQUE, note text)'));
    const bytes = async () => {
      const writer = await app.outsider(urlFor('postgres'));
      await writer.query(each("INSERT INTO @ VALUES (1); UPDATE @ SET code = 'a'; DELETE FROM @"));
      return (await writer.query('SELECT sum(total_bytes) FROM pg_backend_memory_contexts')).rows[0]
        .sum;
    };
    const before = await bytes();
    await app.sql(install());
    const shared = 1024 * 1024;
    expect(((await bytes()) - before - shared) / tables.length).toBeLessThan(80 * 1024);
  });

  it("no role's code runs as the owner", async () => {
    await app.sql(`GRANT CREATE ON SCHEMA public TO pool; ${install({ roles: ['pool'] })}`);
    const pool = await app.outsider(urlFor('pool'));
    const trap =
      "LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE 'as %', current_user; RETURN NULL; END $$";
    await pool.query(`SET search_path = public, pg_catalog;
      CREATE TABLE own (id text PRIMARY KEY); SELECT cashe.track('own');
      CREATE TYPE label AS ENUM ('a'); CREATE FUNCTION spell(label) RETURNS text ${trap};
      CREATE CAST (label AS text) WITH FUNCTION spell AS IMPLICIT;
      CREATE FUNCTION sha256(bytea) RETURNS bytea ${trap};
      CREATE FUNCTION pg_is_in_recovery() RETURNS boolean ${trap};
      CREATE TEMPORARY TABLE pg_class (); ALTER TABLE own ALTER id TYPE label USING 'a'`);
    const notices: unknown[] = [];
    const writer = await app.outsider(urlFor('pool'));
    for (const client of [pool, writer]) {
      client.on('notice', ({ message }) => notices.push(message));
      await client.query("INSERT INTO own VALUES ('a'); DELETE FROM own");
      await client.query("SELECT cashe.maintain(true), cashe.describe(), cashe.track('own')");
    }
    expect(notices).toEqual([]);
    await expect(pool.query("SELECT cashe.prepare('products', '{}', '{}')")).rejects.toThrow(
      'owner',
    );
    const unsafe = await app.sql(`SELECT proname FROM pg_proc
      WHERE oid::regproc::text ~ '^cashe' AND proname <> 'keep_flushing' AND (
        has_function_privilege('public', oid, 'EXECUTE')
        OR prosecdef AND proconfig[1] IS DISTINCT FROM 'search_path=pg_catalog, pg_temp')`);
    expect(unsafe).toEqual([]);
  });

  it('a pool gets digests only of the columns that it can read', async () => {
    await app.sql(install({ roles: ['pool'] }));
    await app.sql('SELECT cashe.maintain(true)');
    await app.sql('DELETE FROM products WHERE id = 1');
    for (const [change, digests] of [
      ['GRANT SELECT (id) ON products TO pool', undefined],
      ['GRANT SELECT (code) ON products TO pool', ['id', 'code']],
      ['ALTER TABLE products ENABLE ROW LEVEL SECURITY', undefined],
    ]) {
      await app.sql(change);
      expect([change, await readLog(urlFor('pool'))]).toEqual([change, [digests]]);
    }
  });

  it('roles that could dump the database still can, and can confirm no hidden value', async () => {
    await app.sql(`GRANT SELECT ON products TO backup, pool; ${install({ roles: ['pool'] })}`);
    for (const role of ['backup', 'pool']) await run('pg_dump', urlFor(role));
    await app.sql('ALTER TABLE products ENABLE ROW LEVEL SECURITY');
    await app.sql('SELECT cashe.maintain(true)');
    await app.sql('DELETE FROM products WHERE id = 1');
    const { stdout } = await run('pg_dump', '--enable-row-security', urlFor('pool'));
    const [{ secret, key }] = await app.sql(
      "SELECT cashe.stored_secret() AS secret, cashe.describe()::json ->> 'secret' AS key",
    );
    const hashes = ['secret1', "'secret1'"].map((one) =>
      createHash('sha256').update(one).digest('hex'),
    );
    for (const text of [secret, key, 'secret1', digestOf('secret1', key), ...hashes])
      expect(stdout).not.toContain(text.slice(0, 16));
    await app.sql(`DELETE FROM cashe.log; ${install()} DELETE FROM products WHERE id = 2`);
    expect(await app.sql('SELECT hashes FROM cashe.log', urlFor('pool'))).toEqual([
      { hashes: null },
    ]);
  });

  it('a role that is created after install dumps, and can be dropped', async () => {
    await app.sql(`GRANT SELECT ON products TO backup; ${install()}`);
    await server.query('CREATE ROLE late LOGIN');
    await app.sql('GRANT SELECT ON products TO late');
    await run('pg_dump', urlFor('late'));
    await app.sql(`${install()} REVOKE ALL ON products FROM late`);
    await server.query('DROP ROLE late');
  });

  it('default privileges let no role change the log', async () => {
    await app.sql(`ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO backup;
      ALTER DEFAULT PRIVILEGES GRANT ALL ON SEQUENCES TO backup; ${install()}`);
    const open = `SELECT relname FROM pg_class WHERE relnamespace = 'cashe'::regnamespace
      AND relkind IN ('r', 'm', 'S')
      AND has_table_privilege('backup', oid, 'INSERT, UPDATE, TRIGGER')`;
    expect(await app.sql(open)).toEqual([]);
  });

  it('a migration leaves no setting, and if repeated, neither writes nor locks', async () => {
    await app.sql('GRANT SELECT ON products TO backup');
    const migration = await app.outsider();
    const settings = async () =>
      (await migration.query("SELECT name, setting FROM pg_settings WHERE source = 'session'"))
        .rows;
    for (const own of ['', "SET LOCAL lock_timeout = '1h'"]) {
      await migration.query(`COMMIT; BEGIN; ${own}`);
      const before = await settings();
      await migration.query(migrationSql({ roles: ['pool'], keys: ['products.price'] }));
      expect(await settings()).toEqual(before);
    }
    const { rows } = await migration.query(`SELECT relation::regclass, mode FROM pg_locks
      WHERE pid = pg_backend_pid() AND locktype <> 'virtualxid' AND mode <> 'AccessShareLock'`);
    expect(rows).toEqual([]);
  });

  it('logical replication goes on, with triggers on either side or both', async () => {
    const copy = new Application(await server.createDatabase());
    const [publisher, subscriber] = [app, copy].map(({ url }) => urlFor('postgres', url));
    await copy.sql(PRODUCTS);
    await app.sql('CREATE PUBLICATION everything FOR ALL TABLES', publisher);
    await app.sql("SELECT pg_create_logical_replication_slot('copy', 'pgoutput')", publisher);
    await app.sql(
      `CREATE SUBSCRIPTION copy CONNECTION '${publisher}' PUBLICATION everything
        WITH (create_slot = false, copy_data = false)`,
      subscriber,
    );
    await copy.sql(install());
    const { price } = await copy.instance();
    const steps = [
      () => {},
      () => app.sql(install()).then(() => app.sql('SELECT cashe.maintain(true)')),
      () => copy.sql('DROP SCHEMA cashe CASCADE'),
    ];
    for (const [n, step] of steps.entries()) {
      await price.warm(1);
      await step();
      await app.sql(`UPDATE products SET price = ${n} WHERE id = 1`);
      await eventually(async () => expect(await price(1)).toBe(n));
    }
    await app.sql('DROP SUBSCRIPTION copy', subscriber);
    await copy.close();
  });

  it('a dump is restored over tables and keys that came later', async () => {
    const dump = join(server.directory, 'dump');
    await app.sql(install());
    await app.sql(`CREATE TABLE second (id int PRIMARY KEY); ${install()}`);
    await run('pg_dump', '-Fc', '-f', dump, app.url);
    await app.sql(`CREATE TABLE third (id int PRIMARY KEY);
      CREATE INDEX ON products (price); DELETE FROM products; ${install()}`);
    const writer = await app.outsider();
    await writer.query('INSERT INTO third VALUES (1)');
    await run('pg_restore', '--clean', '--single-transaction', '-d', app.url, dump);
    const { price, rows } = await app.instance();
    const text = 'SELECT id FROM third WHERE id = 2';
    expect([await price.warm(1), await rows.warm(text)]).toEqual([10, []]);
    await writer.query('INSERT INTO third VALUES (2); UPDATE products SET price = 0');
    expect([await price(1), await rows(text)]).toEqual([0, [{ id: 2 }]]);
    await app.sql(`DROP TABLE third, second; ${install()}`);
    expect(await app.sql("SELECT FROM pg_proc WHERE proname ~ '^cashe_'")).toHaveLength(1);
  });

  it('a dump of some schemas restores later and partitioned tables', async () => {
    const dump = join(server.directory, 'dump');
    await app.sql(install());
    await app.sql(`CREATE TABLE later (id int PRIMARY KEY); CREATE SCHEMA shop
      CREATE TABLE orders (id int) CREATE TABLE events (id int) PARTITION BY LIST (id);
      ${install()}`);
    await run('pg_dump', '-Fc', '-n', 'public', '-n', 'shop', '-n', 'cashe', '-f', dump, app.url);
    const url = await server.createDatabase();
    await app.sql('DROP SCHEMA public', url);
    await run('pg_restore', '--exit-on-error', '-Ox', '-d', url, dump);
    expect(await app.sql('TABLE cashe.tracked', url)).toHaveLength(4);
    await app.sql(`${install()} DROP TABLE shop.orders, shop.events; DROP SCHEMA shop`, url);
    const open = `SELECT FROM pg_proc WHERE pronamespace = 'public'::regnamespace
      AND has_function_privilege('public', oid, 'EXECUTE')`;
    expect(await app.sql(open, url)).toEqual([]);
  });

  it('a dump is restored over another database with the same tables', async () => {
    const dump = join(server.directory, 'dump');
    const url = await server.createDatabase();
    await app.sql(PRODUCTS, url);
    for (const one of [app.url, url]) await app.sql(install(), one);
    await run('pg_dump', '-Fc', '-f', dump, app.url);
    await run('pg_restore', '--clean', '--if-exists', '--exit-on-error', '-Ox', '-d', url, dump);
  });

  it.each(['', 'FUNCTIONS', 'TABLES'])(
    'install closes what a restore without privileges has opened (default privileges: %s)',
    async (kind) => {
      const dump = join(server.directory, 'dump');
      await app.sql(install());
      await app.sql(`CREATE TABLE later (id int PRIMARY KEY); ${install()}`);
      await run('pg_dump', '-Fc', '-f', dump, app.url);
      const url = await server.createDatabase();
      if (kind) await app.sql(`ALTER DEFAULT PRIVILEGES GRANT ALL ON ${kind} TO backup`, url);
      await run('pg_restore', '--exit-on-error', '-Ox', '-d', url, dump);
      await app.sql(
        `GRANT SELECT ON products, later TO backup; ${install({ roles: ['pool'] })}`,
        url,
      );
      await run('pg_dump', urlFor('backup', url));
      await app.sql('SELECT cashe.maintain(true), cashe.describe()', urlFor('pool', url));
      // Default privileges for functions count like --role.
      for (const name of ['stored_secret', ...(kind === 'FUNCTIONS' ? [] : ['describe'])])
        await expect(app.sql(`SELECT cashe.${name}()`, urlFor('backup', url))).rejects.toThrow(
          'denied',
        );
      const open = `SELECT proname FROM pg_proc WHERE oid::regproc::text ~ '^cashe'
        AND proname <> 'keep_flushing' AND has_function_privilege('public', oid, 'EXECUTE')`;
      expect(await app.sql(open, url)).toEqual([]);
    },
  );

  it("a table's owner grants all functions of public, after another role's install", async () => {
    await app.sql(install(), urlFor('postgres'));
    await app.sql('CREATE TABLE later (id int PRIMARY KEY)');
    await app.sql(install(), urlFor('postgres'));
    await app.sql('GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA public TO pool');
  });

  it('a table that has left public needs nothing in it', async () => {
    await app.sql(install());
    for (const schema of ['one', 'two']) {
      await app.sql(`CREATE TABLE later (id int PRIMARY KEY); ${install()}`);
      await app.sql(
        `CREATE SCHEMA ${schema}; ALTER TABLE later SET SCHEMA ${schema}; ${install()}`,
      );
    }
    await app.sql('DROP SCHEMA public CASCADE');
    expect(await app.sql('SELECT name FROM cashe.tracked ORDER BY name')).toEqual([
      { name: 'one.later' },
      { name: 'two.later' },
    ]);
  });

  it('a SECURITY DEFINER function tracks a table, whose name another has had', async () => {
    await app.sql(`${install()} ALTER TABLE products RENAME TO earlier;
      CREATE FUNCTION add() RETURNS void SECURITY DEFINER LANGUAGE plpgsql AS $$ BEGIN
        CREATE TABLE products (name text UNIQUE); PERFORM cashe.track('products');
      END $$`);
    await app.sql('SELECT add()', urlFor('pool'));
    expect(await app.sql('SELECT recorded FROM cashe.tracked ORDER BY name')).toEqual([
      { recorded: ['id', 'code'] },
      { recorded: ['name'] },
    ]);
  });

  it('definitions and data are restored one after the other', async () => {
    await app.sql(install());
    await app.sql('SELECT cashe.maintain(true)');
    const copy = new Application(await server.createDatabase());
    for (const part of ['--schema-only', '--data-only']) {
      const dump = join(server.directory, 'dump');
      await run('pg_dump', '-Fc', part, '-f', dump, app.url);
      await run('pg_restore', '--exit-on-error', '-Ox', '-d', copy.url, dump);
    }
    const { price } = await copy.instance();
    await price.warm(1);
    await copy.sql('UPDATE products SET price = 0');
    expect(await price(1)).toBe(0);
    await copy.close();
  });
});
