/** A temporary PostgreSQL server. */
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { chownSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Subprocess } from '@cashe/server/runtime';
import { Client, type QueryResult } from 'pg';
import { freePorts } from '../cluster/free-ports.js';
import { waitUntil } from '../cluster/wait-until.js';
import { startForeign } from '../compare/foreign-process.js';

const NOBODY = 65_534;
const START_MS_MAX = 120_000;
const run = promisify(execFile);

export class Postgres {
  endpoint = '';
  version = '';
  readonly #directory = mkdtempSync(join(tmpdir(), 'cashe-blog-'));
  readonly #password = randomUUID();
  #process: Subprocess | undefined;

  async start(connections: number): Promise<void> {
    const { stdout } = await run('postgres', ['--version']).catch((cause) => {
      throw new Error("add PostgreSQL's bin folder to the PATH", { cause });
    });
    this.version = stdout.trim();
    const cwd = this.#directory;
    const prefix = ['LC_ALL=C', `PGDATA=${cwd}/data`];
    // PostgreSQL does not run as root.
    if (process.getuid?.() === 0) {
      chownSync(cwd, NOBODY, NOBODY);
      prefix.push('setpriv', `--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups');
    }
    writeFileSync(join(cwd, 'password'), this.#password);
    const login = ['--auth=password', '--pwfile=password', '--username=postgres'];
    await run('env', [...prefix, 'initdb', '--no-sync', '--encoding=UTF8', ...login], { cwd });
    const [port] = await freePorts(1);
    this.endpoint = `127.0.0.1:${port}`;
    const flags = ['-h', '127.0.0.1', '-p', `${port}`, '-k', cwd, '-N', `${connections}`];
    const program = { command: 'env', debianPackage: 'coreutils' };
    this.#process = await startForeign(program, [...prefix, 'postgres', ...flags], `${cwd}/log`);
    await waitUntil('PostgreSQL serves', START_MS_MAX, () => this.query('postgres', 'SELECT'));
  }

  urlOf(database: string, endpoint: string = this.endpoint): string {
    return `postgres://postgres:${this.#password}@${endpoint}/${database}`;
  }

  async withClient<T>(database: string, use: (client: Client) => Promise<T>): Promise<T> {
    const client = new Client(this.urlOf(database));
    await client.connect();
    return use(client).finally(() => client.end());
  }

  query(database: string, text: string): Promise<QueryResult> {
    return this.withClient(database, (client) => client.query(text));
  }

  /** Returns the transactions per second. */
  async pgbench(database: string, script: string, flags: readonly string[]): Promise<number> {
    const file = join(this.#directory, 'script.sql');
    writeFileSync(file, script);
    const { stdout } = await run('pgbench', ['-n', '-f', file, ...flags, this.urlOf(database)]);
    const rate = /^tps = ([\d.]+)/m.exec(stdout)?.[1];
    if (rate === undefined) throw new Error(`pgbench printed no rate: ${stdout}`);
    return Number(rate);
  }

  async stop(): Promise<void> {
    await this.#process?.kill('SIGQUIT');
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
