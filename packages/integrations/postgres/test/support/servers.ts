/** Temporary database servers, each on a Unix socket in its own directory. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createServer as createTlsServer, type TlsOptions } from 'node:tls';
import { promisify } from 'node:util';
import { Subprocess, waitUntil } from '@cashe/bench';
import { Client } from 'pg';

const run = promisify(execFile);
const nobody = 65_534;
const isRoot = process.getuid?.() === 0;
/** Neither PostgreSQL nor PgBouncer runs as root. */
const unprivileged = [
  'LC_ALL=C',
  ...(isRoot ? ['setpriv', `--reuid=${nobody}`, `--regid=${nobody}`, '--clear-groups'] : []),
];

export class Server {
  readonly directory = mkdtempSync(join(tmpdir(), 'cashe-postgres-'));
  /** Connects as the superuser. */
  readonly url = this.urlOf('postgres');
  /** The folder of PostgreSQL's programs. */
  bin = '';
  #command: string[] = [];
  #process: Subprocess | undefined;
  #databases = 0;

  constructor() {
    if (isRoot) chownSync(this.directory, nobody, nobody);
  }

  urlOf(database: string, user = 'postgres'): string {
    return `postgres:///${database}?user=${user}&port=5432&host=${this.directory}`;
  }

  /** Without a command, starts the server again. */
  async start(command = this.#command): Promise<this> {
    const cwd = this.directory;
    this.#command = command;
    this.#process = new Subprocess('env', command, { cwd, output: { file: join(cwd, 'log') } });
    await waitUntil('the database serves', 300_000, () => this.query('SELECT 1'));
    return this;
  }

  async query(text: string, url = this.url) {
    const client = new Client(url);
    await client.connect();
    return client.query(text).finally(() => client.end());
  }

  /** Returns the URL of a new database, for an owner who is no superuser. Not for PGlite. */
  async createDatabase(): Promise<string> {
    const name = `app${++this.#databases}`;
    await this.query(`CREATE ROLE ${name} LOGIN`);
    await this.query(`CREATE DATABASE ${name} OWNER ${name}`);
    return this.urlOf(name, name);
  }

  /** Ends PostgreSQL's processes without a checkpoint, so that the next start has to recover. */
  async crash(): Promise<void> {
    await this.#process?.kill('SIGQUIT');
  }

  async stop(): Promise<void> {
    await this.#process?.kill(this.bin === '' ? 'SIGKILL' : 'SIGQUIT');
    rmSync(this.directory, { recursive: true, force: true });
  }
}

/** Looks on the PATH, and where Debian installs PostgreSQL. */
async function binOf(major: number): Promise<string> {
  const folders = [...(process.env.PATH ?? '').split(':'), `/usr/lib/postgresql/${major}/bin`];
  for (const folder of folders) {
    const found = await run(join(folder, 'postgres'), ['--version']).catch(() => undefined);
    if (found?.stdout.includes(`) ${major}.`))
      return dirname(realpathSync(join(folder, 'postgres')));
  }
  throw new Error(`PostgreSQL ${major} is not installed: add its bin folder to the PATH`);
}

/** With a `primary`, starts a streaming replica of it. */
export async function startPostgres(major: 15 | 18, primary?: Server): Promise<Server> {
  const bin = await binOf(major);
  const server = Object.assign(new Server(), { bin });
  const cwd = server.directory;
  const create = primary
    ? [join(bin, 'pg_basebackup'), '-R', '-c', 'fast', '-d', primary.url]
    : [join(bin, 'initdb'), '--auth=trust', '-E', 'UTF8', '-U', 'postgres'];
  await run('env', [...unprivileged, ...create, '--no-sync', '-D', 'data'], { cwd });
  const flags = ['-D', 'data', '-p', '5432', '--fsync=off', '--listen_addresses=', '-k', cwd];
  return server.start([
    ...unprivileged,
    join(bin, 'postgres'),
    ...flags,
    '--max_prepared_transactions=1',
    '--wal_level=logical',
    '--wal_retrieve_retry_interval=100',
  ]);
}

/** All connections share one session, and a transaction holds up the others. */
export function startPGlite(): Promise<Server> {
  const server = new Server();
  const program = join(__dirname, '../../../../../node_modules/.bin/pglite-server');
  const flags = [`--path=${server.directory}/.s.PGSQL.5432`, '--max-connections=50'];
  return server.start([process.execPath, '--liftoff-only', program, ...flags]);
}

/**
 * Forwards each new TCP connection to its current `target`, or drops it if there is none. With
 * `tls`, it accepts only encrypted connections.
 */
export async function startProxy(target: Server | undefined, tls?: TlsOptions) {
  function forward(socket: Socket): void {
    if (proxy.target === undefined) return void socket.destroy();
    const upstream = connect(join(proxy.target.directory, '.s.PGSQL.5432'));
    for (const one of [socket, upstream]) one.on('error', () => socket.destroy());
    socket.pipe(upstream).pipe(socket);
  }
  const secure = tls && createTlsServer(tls, forward);
  const listener = createServer((socket) => {
    if (secure === undefined) return forward(socket);
    // A client first asks whether the server supports TLS.
    socket.once('data', () => {
      socket.write('S');
      secure.emit('connection', socket);
    });
  });
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  const address = { host: '127.0.0.1', port: listener.address().port };
  const proxy = { target, address, close: () => listener.close() };
  return proxy;
}

/** Pools by transaction, for the superuser and `user`. */
export function startPgBouncer(target: Server, user: string): Promise<Server> {
  const server = new Server();
  const lines = [
    ...['[databases]', `* = host=${target.directory} port=5432`, '[pgbouncer]'],
    ...[`unix_socket_dir = ${server.directory}`, 'listen_port = 5432', 'pool_mode = transaction'],
    ...['auth_type = trust', 'auth_file = users', 'server_round_robin = 1', 'min_pool_size = 3'],
  ];
  writeFileSync(join(server.directory, 'pgbouncer.ini'), lines.join('\n'));
  writeFileSync(join(server.directory, 'users'), `"postgres" ""\n"${user}" ""\n`);
  const path = `PATH=${process.env.PATH}:/usr/sbin`;
  return server.start([path, ...unprivileged, 'pgbouncer', 'pgbouncer.ini']);
}
