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
  await app.sql("CREATE INDEX ON products (price); SELECT cashe.assign('old')");
  expect(await cli(1, 'check')).toMatch(/notes: not tracked.*\nproducts: .*outdated.*\n.*: old/);
  await cli(0, 'install');
  await cli(0, 'release');
  expect(await cli(0, 'check')).toMatch(/products: tracked by id, price, code\n.*none yet/);
  expect(await cli(0, 'uninstall', 'notes')).toBe('notes: untracked\n');
  await cli(0, 'uninstall');
  const left = "SELECT to_regnamespace('cashe') AS schema, count(*)::int FROM pg_trigger";
  expect(await app.sql(left)).toEqual([{ schema: null, count: 0 }]);
});

it('gives up on a busy table, and needs no lock on one that is up to date', async () => {
  await cli(0, 'install', 'products');
  await (await app.outsider()).query('BEGIN; DELETE FROM notes; DELETE FROM products');
  const output = await cli(1, 'install', '--lock-timeout-ms', '100');
  expect(output).toMatch(/notes: failed: another transaction holds a lock.*\nproducts: tracked/);
});

it('prints a migration in which odd names stay names', async () => {
  const odd = escapeIdentifier('é\'"\\ $$ $body$ %s; --:\u001b');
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
  await expect(app.sql('TABLE cashe.installation', urlFor('guest'))).rejects.toThrow('denied');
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
  expect(await cli(1, 'uninstall')).toContain('move cashe.mine');
});
