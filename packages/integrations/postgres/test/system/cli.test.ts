import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from '@jest/globals';
import { escapeIdentifier } from 'pg';
import { Application, PRODUCTS } from '../support/application.js';
import { type Server, startPostgres } from '../support/servers.js';

const program = join(__dirname, '../../bin/cashe-postgres.mjs');
let server: Server;
let app: Application;

beforeAll(async () => {
  server = await startPostgres(15);
});
afterAll(() => server?.stop());
beforeEach(async () => {
  app = new Application(await server.createDatabase());
  await app.sql(`${PRODUCTS} CREATE TABLE notes (body text)`);
});
afterEach(() => app.close());

async function cli(status: number, ...args: string[]): Promise<string> {
  const result = await new Promise((resolve) => {
    const env = { DATABASE_URL: app.url };
    execFile(process.execPath, [program, ...args], { env }, (error, stdout, stderr) =>
      resolve({ status: error?.code ?? 0, output: stdout + stderr }),
    );
  });
  expect(result).toEqual({ status, output: result.output });
  return result.output;
}

it('installs, checks, repairs, releases and uninstalls, without a superuser', async () => {
  expect(await cli(1, 'check')).toContain('no Cashe triggers');
  expect(await cli(0, 'install', 'products')).toBe('products: tracked\n');
  await app.sql('CREATE INDEX ON products (price)');
  expect(await cli(1, 'check')).toMatch(/notes: not tracked.*\nproducts: .*outdated.*\n.*log: 0/);
  await cli(0, 'install');
  const { price } = await app.instance();
  await price.warm(1);
  await cli(0, 'release');
  expect(await price.isHit(1)).toBe(false);
  expect(await cli(0, 'check')).toMatch(/products: tracked by id, price, code\n/);
  for (const rest of [[], ['notes', '--all']]) {
    expect(await cli(1, 'uninstall', ...rest)).toContain('either name tables or pass --all');
  }
  expect(await cli(0, 'uninstall', 'notes')).toBe('notes: untracked\n');
  await cli(0, 'uninstall', '--all');
  const left = `SELECT oid FROM pg_namespace WHERE nspname ~ 'cashe'
    UNION SELECT oid FROM pg_trigger UNION SELECT oid FROM pg_proc WHERE proname ~ 'cashe'`;
  expect(await app.sql(left)).toEqual([]);
});

it('takes no flag for a value, and no empty value for the default', async () => {
  for (const flag of ['--url', '--role', '--key', '--forget-key', '--lock-timeout-ms']) {
    expect(await cli(1, 'install', flag, '--print')).toContain(flag);
    expect(await cli(1, 'install', flag, '')).toContain(`${flag} must not be empty`);
  }
  expect(await cli(1, 'install', '')).toContain('must not be empty');
  expect(await cli(1, 'check')).toContain('no Cashe triggers');
});

it('names damaged objects, and the role that must own them', async () => {
  await cli(0, 'install');
  await app.sql(
    'DROP INDEX cashe.log_xid; ALTER TABLE cashe.log_state OWNER TO postgres',
    app.url.replace(/user=\w+/, 'user=postgres'),
  );
  const report = await cli(1, 'check');
  expect(report).toContain('The index cashe.log_xid is missing.');
  expect(report).toContain('The table cashe.log_state has another owner.');
  expect(await cli(1, 'install')).toMatch(/cashe.log_state must belong to app\d+/);
  await cli(0, 'uninstall', '--all');
});

it('uninstalls the functions that have outlasted their tables and the schema', async () => {
  await cli(0, 'install', 'products');
  await cli(0, 'install', 'notes');
  await app.sql('DROP TABLE notes; DROP SCHEMA cashe CASCADE');
  await cli(0, 'uninstall', '--all');
  expect(await app.sql("SELECT proname FROM pg_proc WHERE proname ~ 'cashe'")).toEqual([]);
});

it("leaves the application's trigger alone, whose function has a similar name", async () => {
  await app.sql(`CREATE FUNCTION cashe_log_note() RETURNS trigger LANGUAGE plpgsql
      AS $$ BEGIN RAISE 'audited'; END $$;
    CREATE TRIGGER audit AFTER INSERT ON notes FOR EACH ROW EXECUTE FUNCTION cashe_log_note()`);
  for (const command of [['install'], ['uninstall', '--all']]) {
    await cli(0, ...command);
    await expect(app.sql("INSERT INTO notes VALUES ('a')")).rejects.toThrow('audited');
  }
});

it('remembers further key columns until it is told to forget them', async () => {
  await app.sql('ALTER TABLE notes ADD "a.""B" int, ADD written date');
  await cli(0, 'install', '--key', 'notes.Body', '--key', 'public.notes."a.""B"');
  await app.sql(await cli(0, 'install', '--print', '--key', 'products.price'));
  await cli(0, 'install');
  expect(await cli(0, 'check')).toMatch(/by body, a."B\nproducts: tracked by id, price, code\n/);
  const { rows, pool } = await app.instance();
  const text = "SELECT body FROM notes WHERE body = 'mine'";
  await rows.warm(text);
  await pool.query("INSERT INTO notes VALUES ('other')");
  expect(await rows.isHit(text)).toBe(true);
  await pool.query("UPDATE notes SET body = 'mine'");
  expect(await rows(text)).toEqual([{ body: 'mine' }]);
  await cli(0, 'install', '--forget-key', 'notes.body');
  expect(await cli(0, 'check', 'notes')).toContain('tracked by a."B\n');
  expect(await cli(1, 'install', '--key', 'body')).toContain('TABLE.COLUMN');
  expect(await cli(1, 'install', '--key', 'notes.title')).toContain('no such column');
  expect(await cli(1, 'install', '--key', 'notes.written')).toContain('integer, uuid, text');
});

it('lets a second owner install, once the first has named it', async () => {
  await server.query('CREATE ROLE billing LOGIN');
  const url = app.url.replace(/user=\w+/, 'user=billing');
  await app.sql(
    'CREATE SCHEMA billing AUTHORIZATION billing CREATE TABLE bills (id int PRIMARY KEY)',
    app.url.replace(/user=\w+/, 'user=postgres'),
  );
  await cli(0, 'install');
  expect(await cli(1, 'install', '--url', url)).toContain('install --role billing');
  await cli(0, 'install', '--role', 'billing');
  expect(await cli(0, 'install', '--url', url, '--role', 'billing')).toBe('bills: tracked\n');
  await cli(0, 'check', '--url', url);
  const { rows } = await app.instance({}, { connectionString: url });
  await rows.warm('TABLE bills');
  await app.sql('INSERT INTO bills VALUES (1)', url);
  expect(await rows('TABLE bills')).toEqual([{ id: 1 }]);
  await cli(0, 'uninstall', 'bills', '--url', url);
  await cli(0, 'uninstall', '--all');
});

it('gives up on a busy table, and needs no lock on one that is up to date', async () => {
  await cli(0, 'install', 'products');
  await (await app.outsider()).query('BEGIN; DELETE FROM notes; DELETE FROM products');
  const output = await cli(1, 'install', '--lock-timeout-ms', '100');
  expect(output).toMatch(/notes: failed: another transaction holds a lock.*\nproducts: tracked/);
});

it('prints a migration in which odd names stay names', async () => {
  const odd = escapeIdentifier('é\'"\\ $$ $body$ $cashe$ %s; --:\u001b');
  await app.sql(`CREATE TABLE ${odd} (${odd} text PRIMARY KEY)`);
  await app.sql(await cli(0, 'install', '--print', odd));
  expect(await cli(0, 'check', odd)).not.toContain('\u001b');
  const { rows, pool } = await app.instance();
  const text = `SELECT 1 AS found FROM ${odd} WHERE ${odd} = 'ü'`;
  await rows.warm(text);
  await pool.query(`INSERT INTO ${odd} VALUES ('other')`);
  expect(await rows.isHit(text)).toBe(true);
  await pool.query(`INSERT INTO ${odd} VALUES ('ü')`);
  expect(await rows(text)).toEqual([{ found: 1 }]);
});

it('keeps pg_dump working for a role that reads all tables, and tells no other', async () => {
  await server.query('CREATE ROLE backup LOGIN; CREATE ROLE guest LOGIN');
  await app.sql('GRANT SELECT ON products, notes TO backup; GRANT SELECT ON notes TO guest');
  await cli(0, 'install');
  const urlFor = (role) => app.url.replace(/user=\w+/, `user=${role}`);
  await promisify(execFile)(join(server.bin, 'pg_dump'), [urlFor('backup')]);
  await expect(
    app.sql("SELECT cashe.read('1:1:', NULL, NULL, false)", urlFor('guest')),
  ).rejects.toThrow('denied');
});

it('lets a role with pg_read_all_data check', async () => {
  await server.query('CREATE ROLE monitor LOGIN IN ROLE pg_read_all_data');
  await cli(0, 'install');
  await cli(0, 'check', 'products', '--url', app.url.replace(/user=\w+/, 'user=monitor'));
});

it('prints nothing that Knex, Flyway or SQLAlchemy would take for a placeholder', async () => {
  expect((await cli(0, 'install', '--print')).match(/\?|\$\{|(?<![:\w]):\w+/g)).toBeNull();
});

it('names the cause of a mistake', async () => {
  expect(await cli(1, 'install', 'missing')).toContain('"missing" does not exist');
  expect(await cli(1, 'install', '--lock-timeout-ms=soon')).toContain('lock timeout must be');
  expect(await cli(1, 'uninstall', '--print')).toContain('options of install');
  await app.sql('CREATE SCHEMA cashe; CREATE TABLE cashe.mine ()');
  expect(await cli(1, 'install')).toContain('already holds other objects');
});

it("neither attracts nor drops the application's tables", async () => {
  await server.query('CREATE ROLE cashe LOGIN SUPERUSER');
  const url = app.url.replace(/user=\w+/, 'user=cashe');
  expect(await cli(1, 'install', '--url', url)).toContain('ALTER ROLE cashe SET search_path');
  expect(await cli(1, 'install', '--role', 'cashe')).toContain('ALTER ROLE cashe SET search_path');
  await cli(0, 'install');
  await app.sql('CREATE TABLE cashe.mine ()');
  expect(await cli(1, 'uninstall', '--all')).toContain('move cashe.mine');
});
