/** What the commands of `cashe-postgres` do in the database. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from 'pg';
import { HAS_FORMAT_1 } from '../schema/format-1.js';
import { type KeyChange, keyChangesOf } from '../schema/keys.js';
import {
  blockSql,
  FINISH_SQL,
  type MigrationOptions,
  setUpSql,
  tablesToTrackSql,
  trackSql,
} from '../schema/migration.js';
import { damageSql, INSTALLED_REVISION, INSTALLER, REVISION } from '../schema/objects.js';
import { isOwnFunctionSql, isRecorderSql, literal, RECORDER_NAMES } from '../schema/sql.js';

const LOCK_ATTEMPTS_MAX = 3;
/** Lets the writes through that have queued up behind a failed attempt. */
const LOCK_PAUSE_MS = 500;
const NOT_INSTALLED = 'The database has no Cashe triggers.';
const OUTDATED = 'The database has the triggers of release 0.10.0, which have serious faults.';
const REPAIR = 'To repair this, run: npx cashe-postgres install';
const FAULTS = {
  missing: 'is missing',
  owner: 'has another owner',
  rights: 'lacks rights that its owner needs',
  shape: 'has been altered',
};
/** Found through the catalog alone, so that this works for any format, and without `cashe`. */
const TRIGGERS = `pg_trigger JOIN pg_proc p ON p.oid = tgfoid
  WHERE ${isOwnFunctionSql('p')} AND proname ~ ${RECORDER_NAMES} AND tgparentid = 0`;
/** Those in `public` outlast their tables and the schema `cashe`. */
const DROP_RECORDERS = `EXECUTE coalesce((
  SELECT 'DROP FUNCTION ' || string_agg(oid::regprocedure::text, ', ') FROM pg_proc p
  WHERE ${isRecorderSql('p')} AND pg_has_role(proowner, 'USAGE')), '');`;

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
    const { roles, keys, forgetKeys } = this.#options;
    const changes = new Map<string, KeyChange>();
    for (const { table: spelling, added, removed } of keyChangesOf(keys, forgetKeys)) {
      const [table = spelling] = await this.#tablesIn('unnest($1::regclass[]) relid', [[spelling]]);
      const earlier = changes.get(table) ?? { added: [], removed: [] };
      changes.set(table, {
        table,
        added: [...earlier.added, ...added],
        removed: [...earlier.removed, ...removed],
      });
    }
    const chosen = await this.#chosenTables();
    const source = tablesToTrackSql(chosen && [...chosen, ...changes.keys()]);
    await this.#withLocks(setUpSql(roles));
    const tables = [...new Set([...(await this.#tablesIn(source)), ...changes.keys()])];
    if (tables.length === 0)
      this.#print('This role owns no tables. Run install again when it does.');
    const isComplete = await this.#forEach(tables, 'tracked', (table) =>
      trackSql(changes.get(table) ?? { table, added: [], removed: [] }),
    );
    await this.#withLocks(FINISH_SQL);
    return isComplete;
  }

  async uninstall(): Promise<boolean> {
    const tracked = await this.#tablesIn(`(SELECT tgrelid AS relid FROM ${TRIGGERS}) tracked`);
    const isInstalled = (await this.#format()) !== undefined;
    if (!isInstalled && tracked.length === 0) {
      if (this.#options.tables === undefined) await this.#withLocks(DROP_RECORDERS);
      this.#print(NOT_INSTALLED);
      return true;
    }
    const chosen = await this.#chosenTables();
    // If the schema is too damaged to end the epoch, pools notice the change of the catalog.
    const untrack = (table: string): string => `
      BEGIN
        PERFORM cashe.untrack(${literal(table)});
      EXCEPTION WHEN lock_not_available THEN RAISE; WHEN OTHERS THEN
      END;
      EXECUTE coalesce((SELECT string_agg(format('DROP TRIGGER %I ON %s', tgname,
        tgrelid::regclass), ';') FROM ${TRIGGERS} AND tgrelid = ${literal(table)}::regclass), '');`;
    if (!(await this.#forEach(chosen ?? tracked, 'untracked', untrack))) return false;
    if (chosen !== undefined) return true;
    if (isInstalled) {
      const [foreign] = await this.#tablesIn(`(SELECT oid AS relid FROM pg_class
        WHERE relnamespace = 'cashe'::regnamespace AND relkind IN ('r', 'p') AND relname
          NOT IN ('log', 'log_marks', 'log_state', 'installation', 'state', 'outbox')) others`);
      if (foreign !== undefined) {
        throw new Error(`move ${foreign} to another schema, and try again`);
      }
      await this.#withLocks('DROP SCHEMA cashe CASCADE;');
    }
    await this.#withLocks(DROP_RECORDERS);
    this.#print('Removed the schema "cashe".');
    return true;
  }

  async check(): Promise<boolean> {
    const format = await this.#format();
    if (format !== 2) {
      this.#print(format === undefined ? NOT_INSTALLED : `${OUTDATED} ${REPAIR}`);
      return false;
    }
    if (!(await this.#checkObjects())) return false;
    const tables =
      (await this.#chosenTables()) ??
      (await this.#tablesIn('cashe.trackable WHERE is_owned AND is_default'));
    const { rows } = await this.#client.query<{
      target: string;
      recorded: string[] | null;
      is_current: boolean;
    }>(
      `SELECT target::text, cashe.is_up_to_date(target) AS is_current,
         (SELECT recorded FROM cashe.tracked WHERE relid = target)
       FROM unnest($1::regclass[]) target`,
      [tables],
    );
    for (const { target, recorded, is_current } of rows) {
      if (recorded === null) this.#print(`${target}: not tracked, so its queries are not cached`);
      else if (!is_current) this.#print(`${target}: its triggers are outdated, which costs hits`);
      else this.#print(`${target}: tracked by ${recorded.join(', ') || 'table only'}`);
    }
    const log = await this.#client.query<{ size: string }>('SELECT cashe.log_size() AS size');
    this.#print(`Changes in the log: ${log.rows[0]?.size}.`);
    const isComplete = rows.every(({ is_current }) => is_current);
    if (!isComplete) this.#print(REPAIR);
    return isComplete;
  }

  async release(): Promise<boolean> {
    const format = await this.#format();
    if (format === undefined) {
      this.#print(NOT_INSTALLED);
      return false;
    }
    await this.#client.query(`SELECT cashe.${format === 1 ? 'assign(NULL)' : 'end_epoch()'}`);
    this.#print('All cached results of this database are invalid now.');
    return true;
  }

  /** Other revisions work too. An earlier one has the same relations, but other functions. */
  async #checkObjects(): Promise<boolean> {
    const installed = await this.#client.query<{ revision: number; installer: number }>(
      `SELECT coalesce(${INSTALLED_REVISION}, ${REVISION}) AS revision, ${INSTALLER} AS installer`,
    );
    const { revision, installer } = installed.rows[0]!;
    if (revision < REVISION) {
      this.#print(
        'The schema is from an earlier release. To upgrade it, run: npx cashe-postgres install',
      );
    }
    if (revision > REVISION) return true;
    const { rows } = await this.#client.query<{
      kind: string;
      object: string;
      fault: keyof typeof FAULTS;
    }>(damageSql('$1::oid'), [installer]);
    const faults = rows.filter(
      ({ kind, fault }) =>
        revision === REVISION || (fault !== 'shape' && !['FUNCTION', 'TRIGGER'].includes(kind)),
    );
    for (const { kind, object, fault } of faults) {
      this.#print(`The ${kind.toLowerCase()} ${object} ${FAULTS[fault]}.`);
    }
    if (faults.length > 0) this.#print(REPAIR);
    return faults.length === 0;
  }

  async #format(): Promise<number | undefined> {
    const { rows } = await this.#client.query<{ format: number }>(
      `SELECT CASE WHEN ${HAS_FORMAT_1} THEN 1 ELSE 2 END AS format
       WHERE ${INSTALLER} IS NOT NULL`,
    );
    return rows[0]?.format;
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
  async #forEach(
    tables: readonly string[],
    done: string,
    statementFor: (table: string) => string,
  ): Promise<boolean> {
    let isComplete = true;
    for (const table of tables) {
      try {
        await this.#withLocks(statementFor(table));
        this.#print(`${table}: ${done}`);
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
        return await this.#client.query(blockSql(statement, this.#options.lockTimeoutMs));
      } catch (error) {
        if ((error as { code?: string }).code !== '55P03') throw error;
      }
    }
    throw new Error('another transaction holds a lock. Try again, or raise --lock-timeout-ms');
  }
}
