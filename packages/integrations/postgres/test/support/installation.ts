/** Runs the commands of `cashe-postgres` in this process, and shows what they have installed. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Client } from 'pg';
import { Commands } from '../../src/cli/commands.js';
import type { MigrationOptions } from '../../src/index.js';
import { NEVER_MS } from './application.js';
import type { Server } from './servers.js';

/**
 * What `install --print` printed in release 0.10.0 (format 1), 0.11.0 (format 2), 0.12.0
 * or 0.15.0.
 * Releases 0.13.0 and 0.14.0 printed the same bytes as 0.12.0.
 */
export const releasedMigration = (format: 1 | 2 | '2-0.12.0' | '2-0.15.0'): string =>
  readFileSync(
    join(__dirname, `../../../../../test/fixtures/postgres-format-${format}.sql`),
    'utf8',
  );

export const asRole = (role: string, url: string): string =>
  url.replace(/user=\w+/, `user=${role}`);

export async function command(
  client: Client,
  name: 'install' | 'check' | 'uninstall',
  options: MigrationOptions = {},
): Promise<{ ok: boolean; output: string }> {
  const lines: string[] = [];
  const patient = { lockTimeoutMs: NEVER_MS, ...options };
  const ok = await new Commands(client, patient, (line) => lines.push(line))[name]();
  return { ok, output: lines.join('\n') };
}

export async function runProgram(server: Server, name: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(join(server.bin, name), args)).stdout;
}

/** The lines of a dump of the definitions, without its random key. */
export async function definitions(
  server: Server,
  url: string,
  ...flags: string[]
): Promise<string[]> {
  const dump = await runProgram(server, 'pg_dump', '--schema-only', ...flags, url);
  return dump.split('\n').filter((line) => !line.startsWith('\\'));
}
