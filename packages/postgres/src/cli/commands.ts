/** What the commands of `cashe-postgres` do in the database. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from 'pg';
import {
  literal,
  lockTimeoutSql,
  type MigrationOptions,
  migrationSql,
} from '../schema/migration.js';

const LOCK_ATTEMPTS_MAX = 3;
/** Lets the writes through that have queued up behind a failed attempt. */
const LOCK_PAUSE_MS = 500;

/** Each command resolves to whether all went well. */
export class Commands {
  readonly #client: Client;
  readonly #options: MigrationOptions;
  readonly #print: (line: string) => void;

  constructor(client: Client, options: MigrationOptions, print: (line: string) => void) {
    this.#client = client;
    this.#options = options;
    this.#print = print;
  }

  async install(): Promise<boolean> {
    const chosen = await this.#chosenTables();
    await this.#client.query(migrationSql({ ...this.#options, tables: [] }));
    const tables = chosen ?? (await this.#tablesIn('cashe.candidates'));
    if (tables.length === 0)
      this.#print('This role owns no tables. Run install again when it does.');
    return this.#forEach(tables, 'track');
  }

  async uninstall(): Promise<boolean> {
    if (!(await this.#isInstalled())) return true;
    const chosen = await this.#chosenTables();
    const tables = chosen ?? (await this.#tablesIn('cashe.triggers WHERE NOT is_clone'));
    if (!(await this.#forEach(tables, 'untrack'))) return false;
    if (chosen !== undefined) return true;
    const [foreign] = await this.#tablesIn(`(SELECT oid AS relid FROM pg_class
      WHERE relnamespace = 'cashe'::regnamespace AND relkind IN ('r', 'p')
        AND relname NOT IN ('installation', 'state', 'outbox')) others`);
    if (foreign !== undefined) throw new Error(`move ${foreign} to another schema, and try again`);
    await this.#withLocks('DROP SCHEMA cashe CASCADE');
    this.#print('Removed the schema "cashe".');
    return true;
  }

  async check(): Promise<boolean> {
    if (!(await this.#isInstalled())) return false;
    const tables = (await this.#chosenTables()) ?? (await this.#tablesIn('cashe.candidates'));
    const { rows } = await this.#client.query<{
      target: string;
      recorded: string[] | null;
      is_current: boolean;
    }>(
      `SELECT target::text, cashe.is_current(target),
         (SELECT recorded FROM cashe.tables WHERE relid = target)
       FROM unnest($1::regclass[]) target`,
      [tables],
    );
    for (const { target, recorded, is_current } of rows) {
      if (recorded === null) this.#print(`${target}: not tracked, so its queries are not cached`);
      else if (!is_current) this.#print(`${target}: its triggers are outdated, which costs hits`);
      else this.#print(`${target}: tracked by ${recorded.join(', ') || 'table only'}`);
    }
    const state = await this.#client.query<{ cluster: string | null; count: string }>(
      'SELECT cluster, (SELECT count(*) FROM cashe.outbox) FROM cashe.installation',
    );
    for (const { cluster, count } of state.rows) {
      this.#print(`Cashe cluster: ${cluster ?? 'none yet'}. Changes in the outbox: ${count}.`);
    }
    if (state.rows.length === 0) this.#print('The table cashe.installation is empty.');
    const isComplete = state.rows.length > 0 && rows.every(({ is_current }) => is_current);
    if (!isComplete) this.#print('To repair this, run: npx cashe-postgres install');
    return isComplete;
  }

  async release(): Promise<boolean> {
    if (!(await this.#isInstalled())) return false;
    await this.#client.query('SELECT cashe.assign(NULL)');
    this.#print('The next Cashe cluster that reads the outbox gets it, and drops its old results.');
    return true;
  }

  async #isInstalled(): Promise<boolean> {
    const { rowCount } = await this.#client.query(
      "SELECT WHERE to_regclass('cashe.installation') IS NOT NULL",
    );
    if (rowCount === 0) this.#print('The database has no Cashe triggers.');
    return rowCount !== 0;
  }

  /** Rejects an unknown name before anything is changed. */
  async #chosenTables(): Promise<string[] | undefined> {
    const { tables } = this.#options;
    return tables && this.#tablesIn('unnest($1::regclass[]) relid', [tables]);
  }

  async #tablesIn(source: string, values: unknown[] = []): Promise<string[]> {
    const text = `SELECT DISTINCT relid::regclass::text AS name FROM ${source} ORDER BY 1`;
    const { rows } = await this.#client.query<{ name: string }>(text, values);
    return rows.map(({ name }) => name);
  }

  /** One transaction per table, so that no table stays locked while another is awaited. */
  async #forEach(tables: readonly string[], action: 'track' | 'untrack'): Promise<boolean> {
    let isComplete = true;
    for (const table of tables) {
      try {
        await this.#withLocks(`SELECT cashe.${action}(${literal(table)})`);
        this.#print(`${table}: ${action}ed`);
      } catch (error) {
        this.#print(`${table}: failed: ${(error as Error).message}`);
        isComplete = false;
      }
    }
    return isComplete;
  }

  async #withLocks(statement: string): Promise<unknown> {
    for (let attempt = 1; attempt <= LOCK_ATTEMPTS_MAX; attempt++) {
      if (attempt > 1) await sleep(LOCK_PAUSE_MS);
      try {
        return await this.#client.query(lockTimeoutSql(this.#options.lockTimeoutMs) + statement);
      } catch (error) {
        if ((error as { code?: string }).code !== '55P03') throw error;
      }
    }
    throw new Error('another transaction holds a lock. Try again, or raise --lock-timeout-ms');
  }
}
