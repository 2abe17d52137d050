import type { Client, Pool } from 'pg';
import { migrationSql } from '../../src/index.js';
import type { GeneratedQuery } from './queries.js';

/** Replaces whatever an earlier seed has left. */
export async function install(client: Client, statements: readonly string[]): Promise<void> {
  await client.query('DROP SCHEMA IF EXISTS public, cashe CASCADE; CREATE SCHEMA public');
  await client.query([...statements, migrationSql()].join(';'));
}

export async function rowsOf(database: Pool | Client, query: GeneratedQuery): Promise<string> {
  const { rows } = await database.query({ text: query.text, rowMode: 'array' }, query.values);
  return String(rows.map((row) => JSON.stringify(row)).sort());
}

/** A transaction holds a lock on each table that it has read, wherever a query hides it. */
export async function lockedTables(client: Client): Promise<{ name: string; root: string }[]> {
  const { rows } = await client.query(`
    SELECT relname AS name, coalesce(pg_partition_root(oid), oid::regclass)::text AS root
    FROM pg_class WHERE relkind IN ('r', 'p') AND oid = ANY (ARRAY(
      SELECT relation FROM pg_locks WHERE pid = pg_backend_pid() AND relation >= 16384))`);
  return rows;
}
