// Runs libraries/scenarios.js on the built package. The libraries are installed from
// libraries/package.json, which keeps them out of the root's `npm ci`.
import { execFile } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { migrationSql } from '../../src/index.js';
import { PRODUCTS } from '../support/application.js';
import { type Server, startPgBouncer, startPostgres } from '../support/servers.js';

const run = promisify(execFile);
const cwd = join(__dirname, '../../../../.tsbuild/postgres-libraries');
const servers: Record<string, Server> = {};

beforeAll(async () => {
  cpSync(join(__dirname, 'libraries'), cwd, { recursive: true });
  // Generating a client needs no engine, so Prisma must not download one.
  const script = `
    if ! cmp -s package-lock.json installed; then
      npm ci --prefix . --prefer-offline --engine-strict=false
      cp package-lock.json installed
    fi
    CHECKPOINT_DISABLE=1 PRISMA_SCHEMA_ENGINE_BINARY=/bin/true node_modules/.bin/prisma generate`;
  await run('sh', ['-ec', script], { cwd });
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
  expect(stdout + stderr).toContain('# pass 20\n# fail 0\n');
});
