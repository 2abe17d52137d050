/** The schema `cashe` as SQL that can be run any number of times. */
import { outboxSql } from './outbox.js';
import { SAFE_PATH, triggersSql } from './triggers.js';

/** Raised when the functions that pools call change incompatibly. */
export const SCHEMA_FORMAT = 1;
/** Below PostgreSQL's default `deadlock_timeout`, so that we give up before a writer has to. */
export const LOCK_TIMEOUT_MS = 500;

export interface MigrationOptions {
  /** Table names as SQL would spell them. The default is every table that the role owns. */
  readonly tables?: readonly string[] | undefined;
  /** Further roles whose pools are tracked. Roles that only write need no rights. */
  readonly roles?: readonly string[] | undefined;
  /** How long to wait for a table's lock, while writes to it queue up. The default is 500. */
  readonly lockTimeoutMs?: number | undefined;
}

const forPools = 'cashe.identity, cashe.assign, cashe.poll, cashe.acknowledge';

/** By default, a schema comes first on the search path of the role that has its name. */
const ON_SEARCH_PATH =
  'the schema "cashe" must not be on the search path: run ALTER ROLE % SET search_path = public';

const schemaSql = `
DO $$ BEGIN
  IF current_setting('server_version_num')::integer < 150000 THEN
    RAISE 'Cashe needs PostgreSQL 15 or later';
  END IF;
  IF to_regclass('cashe.installation') IS NOT NULL THEN RETURN; END IF;
  IF to_regnamespace('cashe') IS NULL THEN
    CREATE SCHEMA cashe;
  ELSIF EXISTS (SELECT FROM pg_depend WHERE refclassid = 'pg_namespace'::regclass
      AND refobjid = to_regnamespace('cashe') AND deptype = 'n') THEN
    RAISE 'the schema "cashe" already holds other objects: rename it first';
  END IF;
  IF 'cashe' = ANY (current_schemas(false)) THEN
    RAISE '${ON_SEARCH_PATH}', quote_ident(current_user);
  END IF;
  CREATE TABLE cashe.installation (
    is_only boolean PRIMARY KEY DEFAULT true CHECK (is_only),
    format integer NOT NULL DEFAULT ${SCHEMA_FORMAT},
    id text NOT NULL DEFAULT right(gen_random_uuid()::text, 8),
    secret text NOT NULL DEFAULT gen_random_uuid()::text || gen_random_uuid()::text,
    cluster text
  );
  -- A crash or a failover empties both unlogged tables, and a new state invalidates everything.
  CREATE UNLOGGED TABLE cashe.state (
    is_only boolean PRIMARY KEY DEFAULT true CHECK (is_only),
    id text NOT NULL,
    epoch uuid NOT NULL DEFAULT gen_random_uuid(),
    is_flushed boolean NOT NULL DEFAULT false,
    fingerprint text,
    skipped bigint NOT NULL DEFAULT 0,
    horizon xid8
  );
  -- Truncation by vacuum would lock out writers.
  CREATE UNLOGGED TABLE cashe.outbox (xid xid8 NOT NULL, relid oid NOT NULL, digests text[])
    WITH (vacuum_truncate = false);
  CREATE INDEX ON cashe.outbox (xid);
  CREATE SEQUENCE cashe.pending;
  CREATE SEQUENCE cashe.skipped;
END $$;
INSERT INTO cashe.installation DEFAULT VALUES ON CONFLICT DO NOTHING;
${triggersSql}${outboxSql}
REVOKE ALL ON FUNCTION ${forPools} FROM PUBLIC;

-- pg_dump fails on a table that it cannot read. So roles that can read all others may read ours.
DO $$
DECLARE
  reader regrole;
BEGIN
  FOR reader IN SELECT r.oid FROM pg_roles r
    WHERE r.oid >= 16384 AND NOT has_schema_privilege(r.oid, 'cashe', 'CREATE') AND (
      SELECT bool_and(has_schema_privilege(r.oid, n.oid, 'USAGE')
        AND has_table_privilege(r.oid, c.oid, 'SELECT'))
      FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
      WHERE relkind IN ('r', 'p') AND nspname !~ '^(pg_|(cashe|information_schema)$)')
    -- The schema would enter the search path of a role with its name.
    AND rolname <> 'cashe' AND NOT pg_has_role(r.oid, 'pg_read_all_data', 'USAGE')
  LOOP
    EXECUTE format('GRANT USAGE ON SCHEMA cashe TO %1$s; GRANT SELECT ON cashe.installation,
      cashe.state, cashe.outbox, cashe.pending, cashe.skipped TO %1$s', reader);
  END LOOP;
END $$;

CREATE OR REPLACE FUNCTION cashe.allow(role_name text) RETURNS void
LANGUAGE plpgsql ${SAFE_PATH} AS $$ BEGIN
  IF role_name = 'cashe' AND NOT EXISTS (
    SELECT FROM pg_roles WHERE rolname = role_name AND rolconfig::text ~ 'search_path=') THEN
    RAISE '${ON_SEARCH_PATH}', role_name;
  END IF;
  EXECUTE format('GRANT USAGE ON SCHEMA cashe TO %1$I;
    GRANT SELECT ON cashe.state, cashe.tables TO %1$I;
    GRANT EXECUTE ON FUNCTION ${forPools},
      cashe.session, cashe.tag_name TO %1$I', role_name);
END $$;
`;

/** Quotes text for SQL, under any value of `standard_conforming_strings`. */
export function literal(text: string | undefined): string {
  if (text === undefined) return 'NULL';
  return `${text.includes('\\') ? 'E' : ''}'${text.replace(/['\\]/g, '$&$&')}'`;
}

export function lockTimeoutSql(lockTimeoutMs: number = LOCK_TIMEOUT_MS): string {
  if (!Number.isInteger(lockTimeoutMs) || lockTimeoutMs < 1) {
    throw new RangeError('the lock timeout must be a positive whole number of milliseconds');
  }
  return `SET LOCAL lock_timeout = ${lockTimeoutMs};`;
}

/** Returns SQL that installs the schema and the triggers. Run it in one transaction. */
export function migrationSql({ tables, roles = [], lockTimeoutMs }: MigrationOptions = {}): string {
  return [
    '-- Records changed rows for @cashe/postgres. Run this in one transaction.',
    lockTimeoutSql(lockTimeoutMs),
    schemaSql,
    ...roles.map((role) => `SELECT cashe.allow(${literal(role)});`),
    ...(tables?.map((table) => `SELECT cashe.track(${literal(table)});`) ?? [
      'SELECT cashe.track(relid) FROM cashe.candidates;',
    ]),
  ].join('\n');
}
