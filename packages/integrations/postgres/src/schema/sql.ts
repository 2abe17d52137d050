/** Pieces of SQL that the parts of the schema share. */

/** Keeps the caller's objects out of our functions. */
export const SAFE_PATH = 'SET search_path = pg_catalog, pg_temp';
export const AS_OWNER: string = `LANGUAGE plpgsql SECURITY DEFINER ${SAFE_PATH}`;

/** The role that has called a function that runs as its owner. */
export const CALLER = "coalesce(nullif(current_setting('role'), 'none'), session_user)::name";

/** NULL unless the session has set it. `set_config` then restores the default and its source. */
export const callerSetting = (name: string): string =>
  `(SELECT setting FROM pg_settings WHERE name = '${name}' AND source = 'session')`;

/** Our advisory locks have two keys, of which this is the first: "cash" in ASCII. */
export const ADVISORY_CLASS = 1_667_330_920;
/** Held by a transaction that changes the schema or a trigger function. */
const INSTALLING = 1;
export const LOCK_INSTALLATION: string = `PERFORM
  pg_advisory_xact_lock(${ADVISORY_CLASS}, ${INSTALLING})`;
/** Shared by the transactions that have written while the log was missing or damaged. */
export const WRITING_WITHOUT_LOG = 2;

/** The role that owns all of Cashe's objects. */
export const OWNER = "(SELECT relowner FROM pg_class WHERE oid = 'cashe.log'::regclass)";

/** The start of the name of a table's trigger function, which is in `cashe` or in `public`. */
export const RECORDER_PREFIX = 'cashe_log_';
/** Matches the names of the trigger functions, including those of format 1. */
export const RECORDER_NAMES: string = `'^(${RECORDER_PREFIX}|record_)'`;

/** A condition on a row of `pg_proc`, which is true for a table's trigger function. */
export function isRecorderSql(alias: string): string {
  return `(${alias}.prorettype = 'pg_catalog.trigger'::regtype
    AND ${alias}.proname ~ '^${RECORDER_PREFIX}[0-9a-f]{12}_[0-9]+$')`;
}

/** A condition on a row of `pg_proc`, which is true for Cashe's own functions. */
export function isOwnFunctionSql(alias: string): string {
  return `(${alias}.pronamespace IN (
    SELECT own.oid FROM pg_catalog.pg_namespace own WHERE own.nspname = 'cashe')
    OR ${isRecorderSql(alias)})`;
}

/** Quotes text for SQL, under any value of `standard_conforming_strings`. */
export function literal(text: string | undefined): string {
  if (text === undefined) return 'NULL';
  return `${text.includes('\\') ? 'E' : ''}'${text.replace(/['\\]/g, '$&$&')}'`;
}

export function arrayLiteral(texts: readonly string[]): string {
  return `ARRAY[${texts.map(literal).join(', ')}]::text[]`;
}
