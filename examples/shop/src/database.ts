/** The connections of one instance, to Cashe and to PostgreSQL. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { connect } from '@cashe/client';
import { trackPool } from '@cashe/postgres';
import { Pool, type QueryResultRow } from 'pg';

const { CASHE_URL = 'cashe://localhost:3000', DATABASE_URL } = process.env;

export const cashe = await connect(CASHE_URL, { lazy: true });
const pool = new Pool({ connectionString: DATABASE_URL, connectionTimeoutMillis: 30_000 });
pool.on('error', (error) => console.error(`lost a database connection: ${error.message}`));
await trackPool(cashe, pool);

/** Counts a request's queries, only so that the shop can show which pages were hits. */
export const counters = new AsyncLocalStorage<{ queries: number }>();

export async function query<Row extends QueryResultRow>(
  sql: string,
  values: unknown[] = [],
): Promise<Row[]> {
  const counter = counters.getStore();
  if (counter) counter.queries++;
  return (await pool.query<Row>(sql, values)).rows;
}
