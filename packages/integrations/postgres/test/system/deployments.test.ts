// Deployments and backups go on: a role that could dump still can, and learns no hidden value.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { SeededRandom } from '@cashe/simulator';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { migrationSql } from '../../src/index.js';
import { digestOf } from '../../src/schema/digest.js';
import { seeds } from '../differential/play.js';
import { Application, eventually, NEVER_MS, PRODUCTS } from '../support/application.js';
import {
  asRole,
  command,
  definitions,
  releasedMigration,
  runProgram,
} from '../support/installation.js';
import { type Server, startPostgres } from '../support/servers.js';

const install = (options = {}) => migrationSql({ lockTimeoutMs: NEVER_MS, ...options });

describe.each([15, 18] as const)('on PostgreSQL %i', (major) => {
  let server: Server;
  let app: Application;
  const dumpAs = (role: string, ...flags: string[]) =>
    runProgram(server, 'pg_dump', ...flags, asRole(role, app.url));

  beforeAll(async () => {
    server = await startPostgres(major);
    await server.query('CREATE ROLE pool LOGIN; CREATE ROLE backup LOGIN');
  });
  afterAll(() => server?.stop());
  beforeEach(async () => {
    app = new Application(await server.createDatabase());
  });
  afterEach(() => app.close());

  it.each(seeds(major))('dumps do not depend on when install ran, with seed %i', async (seed) => {
    const random = new SeededRandom(seed);
    const history = ['CREATE SCHEMA shop; GRANT USAGE ON SCHEMA shop TO PUBLIC'];
    await app.sql(history[0]);
    for (let n = 0; n < 5; n++) {
      const table = `${random.pick(['public', 'public', 'shop'])}.t${n}`;
      const role = random.pick(['pool', 'backup']);
      const steps = [
        `CREATE TABLE ${table} (id int PRIMARY KEY, code text)
          ${random.pick(['', '', 'PARTITION BY LIST (id)'])}`,
        random.pick([`CREATE INDEX ON ${table} (code)`, `DROP TABLE ${table}`, '']),
        `GRANT ${random.pick(['SELECT', 'ALL'])} ON ALL TABLES IN SCHEMA public, shop TO ${role}`,
      ];
      history.push(...steps);
      steps.splice(random.below(4), 0, install({ roles: ['pool'] }), 'SELECT cashe.maintain(true)');
      for (const step of steps) await app.sql(step);
      await dumpAs(role);
    }
    await command(await app.outsider(), 'install');
    const staging = await server.createDatabase();
    await app.sql([...history, install({ roles: ['pool'] })].join(';'), staging);
    expect(await definitions(server, staging, '-O')).toEqual(
      await definitions(server, app.url, '-O'),
    );
  });

  it('a role that has the key of digests and writes its guess finds no match', async () => {
    await app.sql(`CREATE TABLE hidden (a text, b text); CREATE TABLE known (a text, b text);
      GRANT INSERT, DELETE ON hidden TO pool; GRANT SELECT ON known TO pool;
      ${install({ roles: ['pool'], keys: ['hidden.a', 'hidden.b'] })}`);
    await app.sql('SELECT cashe.maintain(true)');
    const insert = "INSERT INTO hidden VALUES ('pin', 'pin')";
    await app.sql(insert);
    const pool = await app.outsider(asRole('pool', app.url));
    const value = async (text: string) => (await pool.query(`SELECT ${text} AS it`)).rows[0]?.it;
    await pool.query(`${insert}; DELETE FROM hidden`);
    const digest = digestOf('pin', JSON.parse(await value('cashe.describe()')).secret);
    const read = "cashe.read('1:1:', NULL, NULL, false)";
    expect((await app.sql(`SELECT ${read}`))[0].read).toContain(digest);
    const stored = await value(
      "(SELECT string_agg(right(encode(hashes, 'hex'), 32), '') FROM cashe.log)",
    );
    expect(new Set(stored.match(/.{16}/g)).size).toBe(8);
    expect(await dumpAs('pool', '-T', 'hidden')).not.toContain(digest);
    await app.sql(
      "INSERT INTO cashe.log SELECT xid, 'known'::regclass, NULL, names, hashes FROM cashe.log",
    );
    expect(await value(read)).not.toContain(digest);
    const statistics = "SELECT FROM pg_stats WHERE tablename = 'secret'";
    expect([await app.sql(statistics), (await pool.query(statistics)).rows]).toEqual([[{}], []]);
  });

  it.each([1, 2] as const)('no role finds the digests of format %i', async (format) => {
    const write = 'UPDATE products SET price = price + 1;';
    await app.sql(PRODUCTS + releasedMigration(format) + write);
    await app.sql(install());
    await app.sql(releasedMigration(1) + write);
    const left = 'SELECT xid FROM cashe.outbox UNION SELECT xid FROM cashe.log';
    expect(await app.sql(left, asRole('backup', app.url))).toEqual([]);
  });

  it('default privileges let a pool cache', async () => {
    await app.sql(`ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO pool;
      ALTER DEFAULT PRIVILEGES GRANT EXECUTE ON FUNCTIONS TO pool; ${install()}`);
    await app.sql(`${PRODUCTS} SELECT cashe.track('products')`);
    await (await app.instance({}, { connectionString: asRole('pool', app.url) })).price.warm(1);
  });

  it('a role that owns functions but no table can grant all functions in public', async () => {
    const create = `CREATE FUNCTION one() RETURNS int LANGUAGE sql RETURN 1;
      ALTER FUNCTION one OWNER TO backup; REVOKE ALL ON FUNCTION one FROM PUBLIC`;
    await app.sql(create, asRole('postgres', app.url));
    await app.sql(PRODUCTS + install());
    const grant = 'GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA public TO pool';
    await app.sql(grant, asRole('backup', app.url));
    const allowed = `SELECT proname FROM pg_proc WHERE pronamespace = 'public'::regnamespace
      AND has_function_privilege('pool', oid, 'EXECUTE')`;
    expect(await app.sql(allowed)).toEqual([{ proname: 'one' }]);
  });

  it('a role that creates its first function later can grant all functions in public', async () => {
    await app.sql('GRANT CREATE ON SCHEMA public TO backup', asRole('postgres', app.url));
    await app.sql(PRODUCTS + install());
    const migration = `CREATE FUNCTION one() RETURNS int LANGUAGE sql RETURN 1;
      REVOKE ALL ON FUNCTION one FROM PUBLIC;
      GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA public TO pool`;
    await app.sql(migration, asRole('backup', app.url));
    expect(await app.sql('SELECT one()', asRole('pool', app.url))).toEqual([{ one: 1 }]);
  });

  it("scripts over roles and public's functions work after the upgrade page's SQL", async () => {
    const page = readFileSync(
      join(__dirname, '../../../../../docs/operating/upgrading.md'),
      'utf8',
    );
    const [, move] = /## Trigger functions in public.*?```sql(.*?)```/s.exec(page);
    const admin = asRole('postgres', app.url);
    const forAll = (statement: string) => `DO $$ DECLARE f regprocedure; BEGIN
      FOR f IN SELECT oid FROM pg_proc WHERE pronamespace = 'public'::regnamespace
      LOOP EXECUTE format('${statement}', f); END LOOP; END $$`;
    await app.sql('CREATE ROLE contractor; GRANT ALL ON SCHEMA public TO contractor', admin);
    await app.sql(PRODUCTS + install() + move);
    await app.sql(install());
    for (const script of [
      'REVOKE ALL ON SCHEMA public FROM contractor; DROP ROLE contractor',
      `GRANT CREATE ON SCHEMA public TO backup; SET ROLE backup;
        CREATE FUNCTION one() RETURNS int RETURN 1;
        GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA public TO pool`,
      forAll('ALTER FUNCTION %s OWNER TO pool'),
      forAll('DROP FUNCTION %s'),
    ]) {
      await app.sql(script, admin);
    }
    expect(await command(await app.outsider(), 'check')).toMatchObject({ ok: true });
    const { price } = await app.instance();
    await price.warm(1);
    await app.sql('UPDATE products SET price = 0');
    expect(await price(1)).toBe(0);
  });

  it('a role named cashe keeps its search path, and others their dumps', async () => {
    await server.query('CREATE ROLE cashe LOGIN');
    await app.sql(`${PRODUCTS} GRANT SELECT ON products TO backup, cashe; ${install()}`);
    const found = await app.sql('SELECT current_schema', asRole('cashe', app.url));
    await server.query('ALTER ROLE cashe RENAME TO other');
    expect(found).toEqual([{ current_schema: 'public' }]);
    await dumpAs('backup');
  });

  it('install takes the schema off the search path of a later role named cashe', async () => {
    await app.sql(`${PRODUCTS} GRANT SELECT ON products TO backup, pool;
      ALTER DEFAULT PRIVILEGES GRANT EXECUTE ON FUNCTIONS TO pool; ${install()}`);
    await server.query('CREATE ROLE cashe LOGIN');
    await app.sql(install());
    const found = await app.sql('SELECT current_schema', asRole('cashe', app.url));
    try {
      expect(found).toEqual([{ current_schema: 'public' }]);
      await dumpAs('backup');
      await (await app.instance({}, { connectionString: asRole('pool', app.url) })).price.warm(1);
    } finally {
      await server.query('DROP ROLE cashe');
    }
  });

  it.each([1, 2] as const)("a table's dump of format %i restores after install", async (format) => {
    const file = join(server.directory, 'dump');
    await app.sql(PRODUCTS + releasedMigration(format));
    await dumpAs('postgres', '-Fc', '-t', 'products', '-f', file);
    await app.sql(install());
    await runProgram(server, 'pg_restore', '--clean', '-1', '-d', app.url, file);
    const { price } = await app.instance();
    await price(1);
    await app.sql('UPDATE products SET price = 0');
    expect(await price(1)).toBe(0);
  });

  it.each([
    ['a', 'b'],
    ['b', 'a'],
  ])('the migration lets a transaction write to %s and then to %s', async (first, second) => {
    await app.sql('CREATE TABLE a (); CREATE TABLE b ()');
    const writer = await app.outsider();
    await writer.query(`BEGIN; INSERT INTO ${first} DEFAULT VALUES`);
    const migration = app.sql(install());
    const waiting = 'SELECT FROM pg_locks WHERE NOT granted';
    await eventually(async () => expect((await writer.query(waiting)).rowCount).toBe(1));
    await Promise.all([writer.query(`INSERT INTO ${second} DEFAULT VALUES; COMMIT`), migration]);
    expect(await app.sql('TABLE cashe.tracked')).toHaveLength(2);
  });

  it('sequences are logged, so that standbys have them, and far from their limits', async () => {
    await app.sql(PRODUCTS + releasedMigration(2) + install());
    const monitor = await app.outsider();
    for (let n = 0; n < 20; n++) {
      const [, { rows }] = await monitor.query(`SELECT cashe.end_epoch();
        SELECT sequencename FROM pg_sequences JOIN pg_class ON relname = sequencename
        WHERE relpersistence <> 'p' OR last_value NOT BETWEEN 0 AND max_value / 100`);
      expect(rows).toEqual([]);
    }
  });

  it.each(['', 'PARTITION BY HASH (id)'])(
    'a bulk write takes few calls and transaction ids (%#)',
    async (partitioning) => {
      const partitions = [0, 1].map(
        (n) => `CREATE TABLE t${n} PARTITION OF t FOR VALUES WITH (MODULUS 2, REMAINDER ${n});`,
      );
      await app.sql(`CREATE TABLE t (id int PRIMARY KEY) ${partitioning};
        ${partitioning && partitions.join('')} ${install()}`);
      const writer = await app.outsider(asRole('postgres', app.url));
      const [, , { rows }] = await writer.query(`SET track_functions = 'all';
        INSERT INTO t SELECT generate_series(1, 5000);
        SELECT max(calls)::int AS calls, (SELECT count(DISTINCT xmin::text)::int FROM cashe.log) ids
        FROM pg_stat_xact_user_functions WHERE funcname !~ '^cashe_log_'`);
      expect(rows[0].calls).toBeLessThan(600);
      expect(rows[0].ids).toBeLessThan(3);
    },
  );
});
