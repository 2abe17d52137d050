// Runs libraries/scenarios.js on the built package.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { migrationSql } from '../../src/index.js';
import { PRODUCTS } from '../support/application.js';
import { installLibraries } from '../support/libraries.js';
import { type Server, startPgBouncer, startPostgres } from '../support/servers.js';

const run = promisify(execFile);
let cwd: string;
const servers: Record<string, Server> = {};

beforeAll(async () => {
  cwd = await installLibraries('libraries');
  // Generating a client needs no engine, so Prisma must not download one.
  const env = { ...process.env, CHECKPOINT_DISABLE: '1', PRISMA_SCHEMA_ENGINE_BINARY: '/bin/true' };
  await run('node_modules/.bin/prisma', ['generate'], { cwd, env });
  servers.PostgreSQL = await startPostgres(18);
  await servers.PostgreSQL.query(PRODUCTS + migrationSql());
  servers.PgBouncer = await startPgBouncer(servers.PostgreSQL, 'postgres');
});
afterAll(() => Promise.all(Object.values(servers).map((server) => server.stop())));

it.each(['PostgreSQL', 'PgBouncer'])('works with the libraries on %s', async (name) => {
  const env = { ...process.env, DATABASE_URL: servers[name].url };
  const args = ['--test-reporter=tap', 'scenarios.js'];
  const { stdout, stderr } = await run(process.execPath, args, { cwd, env }).catch(
    (error) => error,
  );
  expect(stdout + stderr).toContain('# pass 28\n# fail 0\n');
});
