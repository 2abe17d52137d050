/**
 * All objects of the schema, and how a database differs from them. The queries here read only the
 * catalog, so they work whatever has become of those objects.
 */
import { fingerprintSql } from './fingerprint.js';
import { retireFormat1Sql } from './format-1.js';
import { logSql } from './log.js';
import { recordingSql } from './recording.js';
import { relationsSql, TABLES } from './relations.js';
import { rightsSql } from './rights.js';
import { secretSql } from './secret.js';
import { isRecorderSql, literal } from './sql.js';
import { trackingSql, trackingViewsSql } from './tracking.js';

/** Raise this with each release that changes an object, or `install` will not replace it. */
export const REVISION = 4;

/** Creates what is missing, and replaces all views and functions. */
export const objectsSql: string = `${retireFormat1Sql}${relationsSql}${trackingViewsSql}${secretSql}
${recordingSql}${fingerprintSql}${logSql}${trackingSql}${rightsSql}
CREATE OR REPLACE FUNCTION cashe.revision() RETURNS integer LANGUAGE sql RETURN ${REVISION};`;

const DEFINITION = new RegExp(
  'CREATE (?:OR REPLACE |UNLOGGED |UNIQUE )?(TABLE|SEQUENCE|INDEX|VIEW|TRIGGER|FUNCTION) ' +
    // The name, and a function's parameters and options.
    String.raw`(?:cashe\.)?(\w+)(?:\(([^)]*)\)([^$;]*))?`,
  'g',
);

/** A row with the kind, the name and the shape that `FOUND` must show for a definition. */
function expectedRow([, kind, name = '', parameters, options = '']: RegExpExecArray): string {
  const types = (parameters ?? '')
    .split(',')
    .map((parameter) => parameter.trim().split(/\s+/))
    .flatMap(([first, type]) => (first === 'OUT' ? [] : (type ?? [])));
  const columns = TABLES[name]?.map((column) => column.replace(/ DEFAULT .*/, '')).join(', ');
  const row =
    parameters === undefined
      ? [kind, name, columns ?? '']
      : [kind, `${name}(${types.join(', ')})`, String(options.includes('SECURITY DEFINER'))];
  return `(${row.map(literal).join(', ')})`;
}

const EXPECTED = [...objectsSql.matchAll(DEFINITION)].map(expectedRow).join(',\n    ');
const SCHEMA = "to_regnamespace('cashe')";

/** The shape is NULL if anything is attached to a table that could reject or hide a row. */
const FOUND = `
  SELECT tableoid AS catalog, oid, relname::text AS name, relowner AS owner,
    relacl @> (acldefault(CASE relkind WHEN 'S' THEN 's' ELSE 'r' END::"char", relowner))[1]
      AS has_rights,
    CASE WHEN relforcerowsecurity THEN NULL
      WHEN relkind = 'v' OR relname IN ('installation', 'state', 'outbox') THEN ''
      WHEN relkind = 'i' THEN (SELECT '' FROM pg_index WHERE indexrelid = c.oid AND indisvalid
        AND indrelid::regclass::text ~ '^(cashe[.])*log(_marks)*$')
      WHEN relkind = 'S' THEN (SELECT '' FROM pg_sequence
        WHERE seqrelid = c.oid AND relpersistence = 'p'
        AND seqmax = 9223372036854775807 AND (seqmin <= 0 OR relname !~ '^log_'))
      WHEN relkind = 'r' THEN (SELECT string_agg(concat(attname, ' ', atttypid::regtype,
          CASE WHEN attnotnull THEN ' NOT NULL' END), ', ' ORDER BY attnum)
        FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped
          AND relpersistence = 'u' AND relchecks = 0
          AND NOT EXISTS (SELECT FROM pg_rewrite WHERE ev_class = c.oid)
          AND NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND tgname !~ '^guard_')
          AND NOT EXISTS (
            SELECT FROM pg_index WHERE indrelid = c.oid AND indisunique AND indpred IS NULL))
    END AS shape
  FROM pg_class c WHERE relnamespace = ${SCHEMA}
  UNION ALL SELECT tableoid, oid, format('%s(%s)', proname, oidvectortypes(proargtypes)), proowner,
    proacl @> makeaclitem(proowner, proowner, 'EXECUTE', false), prosecdef::text
  FROM pg_proc p WHERE oid >= 16384 AND (pronamespace = ${SCHEMA} OR ${isRecorderSql('p')})
  UNION ALL SELECT t.tableoid, t.oid, tgname, NULL, true, ''
  FROM pg_trigger t JOIN pg_class c ON c.oid = tgrelid
  WHERE relnamespace = ${SCHEMA} AND tgenabled IN ('O', 'A')`;

/**
 * The role to which all objects should belong, or NULL if the schema is not Cashe's. If they have
 * several owners, it is the schema's owner, or else the one that has most of them.
 */
export const INSTALLER: string = `(SELECT owner FROM pg_namespace n, LATERAL (
    SELECT relowner FROM pg_class WHERE relnamespace = n.oid
      AND relname IN ('installation', 'log_marks', 'log_gap', 'log_triggers')
    UNION ALL SELECT proowner FROM pg_proc
    WHERE pronamespace = n.oid AND proname = 'catalog_fingerprint') objects (owner)
  WHERE nspname = 'cashe' GROUP BY owner, nspowner
  ORDER BY owner = nspowner DESC, count(*) DESC, owner LIMIT 1)`;

export const INSTALLED_REVISION: string = `(
  SELECT substring(pg_get_function_sqlbody(oid), '[0-9]+')::integer FROM pg_proc
  WHERE pronamespace = ${SCHEMA} AND proname = 'revision' AND pronargs = 0)`;

/** A row for each fault of an object. `installer` is SQL for that role's oid. */
export const damageSql = (installer: string): string => `
SELECT coalesce(upper(type), kind) AS kind, present.oid, fault,
  coalesce(identity, CASE kind WHEN 'TRIGGER' THEN name ELSE 'cashe.' || name END) AS object
FROM (VALUES ${EXPECTED}
  -- A trigger function that this role cannot take over is replaced when its table is tracked.
  UNION SELECT 'FUNCTION', proname || '()', 'true' FROM pg_proc p
  WHERE oid IN (SELECT tgfoid FROM pg_trigger) AND ${isRecorderSql('p')}
    AND pg_has_role(proowner, 'USAGE')) expected (kind, name, shape)
LEFT JOIN (${FOUND}) present USING (name)
LEFT JOIN pg_identify_object(catalog, present.oid, 0) named (type, home, label, identity) ON true,
unnest(CASE WHEN present.oid IS NULL THEN '{missing}' ELSE ARRAY[
  CASE WHEN owner <> ${installer} AND type <> 'index' THEN 'owner' END,
  CASE WHEN NOT has_rights THEN 'rights' END,
  CASE WHEN expected.shape IS DISTINCT FROM present.shape THEN 'shape' END] END) fault
WHERE fault IS NOT NULL
UNION ALL SELECT 'SCHEMA', oid, 'rights', 'cashe' FROM pg_namespace WHERE nspname = 'cashe'
  AND NOT (has_schema_privilege(${installer}, oid, 'USAGE')
    AND has_schema_privilege(${installer}, oid, 'CREATE'))`;
