import { parseArgs } from 'node:util';
import pg from 'pg';
import { LOCK_TIMEOUT_MS, migrationSql } from '../schema/migration.js';
import { Commands } from './commands.js';

const CONNECT_TIMEOUT_MS = 30_000;
const usage = `Usage: cashe-postgres COMMAND [TABLE...] [OPTIONS]

Commands:
  install     Add or update the triggers that record changed rows
  check       List the tables, and fail if one lacks its triggers
  uninstall   Remove the triggers of the named tables, or everything with --all
  release     Invalidate every cached result of this database

By default, install and check take every table that the role owns.
Spell names as in SQL: shop.orders '"User"'

Options:
  --url URL              The database (default: DATABASE_URL, or the PG* variables)
  --role NAME            With install: let this role use trackPool and install; can be repeated
  --key TABLE.COLUMN     With install: add a key column, and remember it; can be repeated
  --forget-key T.COLUMN  With install: remove a column that was added with --key
  --print                With install: print a migration, and do not connect
  --all                  With uninstall: remove all triggers and the schema
  --lock-timeout-ms MS   How long to wait for a table's lock (default: ${LOCK_TIMEOUT_MS})
  -h, --help             Show this help`;

/** Names from the database must not control the terminal. */
const printable = (text: string): string => text.replace(/\p{Cc}/gu, '?');

async function main(): Promise<boolean> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      url: { type: 'string' },
      role: { type: 'string', multiple: true },
      key: { type: 'string', multiple: true },
      'forget-key': { type: 'string', multiple: true },
      print: { type: 'boolean' },
      all: { type: 'boolean' },
      'lock-timeout-ms': { type: 'string' },
      help: { type: 'boolean', short: 'h' },
    },
  });
  const [name, ...tables] = positionals;
  if (values.help || name === undefined) {
    console.log(usage);
    return values.help === true;
  }
  // An unset shell variable must not select the default database, or wait for a lock for ever.
  const [empty] = Object.entries(values).find(([, value]) => [value].flat().includes('')) ?? [];
  if (empty !== undefined) throw new Error(`--${empty} must not be empty`);
  if (tables.includes('')) throw new Error("a table's name must not be empty");
  const command = (['install', 'check', 'uninstall', 'release'] as const).find((c) => c === name);
  if (command === undefined) throw new Error(`there is no command "${name}": see --help`);
  if (
    command !== 'install' &&
    (values.print || values.role || values.key || values['forget-key'])
  ) {
    throw new Error('--print, --role, --key and --forget-key are options of install');
  }
  if (command !== 'uninstall' && values.all) throw new Error('--all is an option of uninstall');
  if (command === 'uninstall' && (values.all ?? false) === tables.length > 0) {
    throw new Error('uninstall: either name tables or pass --all');
  }
  if (command === 'release' && tables.length > 0) throw new Error('release takes no tables');
  const options = {
    tables: tables.length > 0 ? tables : undefined,
    roles: values.role,
    keys: values.key,
    forgetKeys: values['forget-key'],
    lockTimeoutMs: Number(values['lock-timeout-ms'] ?? LOCK_TIMEOUT_MS),
  };
  if (values.print) {
    console.log(migrationSql(options));
    return true;
  }
  const connectionString = values.url ?? process.env['DATABASE_URL'];
  if (!connectionString && !process.env['PGDATABASE'] && !process.env['PGHOST']) {
    throw new Error('no database is named: set DATABASE_URL, or pass --url');
  }
  const client = new pg.Client({ connectionString, connectionTimeoutMillis: CONNECT_TIMEOUT_MS });
  client.on('error', () => {}); // The queries reject too.
  try {
    await client.connect().catch(({ message, code }) => {
      throw new Error(`cannot connect to PostgreSQL: ${message || code}`);
    });
    return await new Commands(client, options, (line) => console.log(printable(line)))[command]();
  } finally {
    await client.end();
  }
}

main().then(
  (hasSucceeded) => {
    process.exitCode = hasSucceeded ? 0 : 1;
  },
  (error: Error) => {
    console.error(`cashe-postgres: ${printable(error.message)}`);
    process.exitCode = 1;
  },
);
