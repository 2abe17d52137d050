/** The SQL that runs in writers' transactions, and the functions that put it on tables. */
import { DIGEST_CHARACTERS } from '../tags.js';

/** A transaction that changes more rows of a table invalidates the whole table instead. */
export const ROWS_PER_TABLE_MAX = 500;
/** The outbox takes this many rows between two drains. Further changes are only counted. */
export const OUTBOX_ROWS_MAX = 100_000;
const COLUMNS_MAX = 16;

/** Keeps the caller's objects out of functions that run with their owner's rights. */
export const SAFE_PATH = 'SET search_path = pg_catalog, pg_temp';

/**
 * The body of a trigger function. It reads no table, so it cannot cause a serialization failure.
 * The block that may fail writes nothing, so it takes no subtransaction id.
 */
const recordChange = `
DECLARE
  counter text := 'cashe.rows_' || TG_RELID;
  recorded integer;
  digests text[];
BEGIN
  IF TG_LEVEL = 'ROW' THEN
    BEGIN
      recorded := coalesce(nullif(current_setting(counter, true), ''), '0')::integer;
      IF recorded > ${ROWS_PER_TABLE_MAX} THEN RETURN NULL; END IF;
      IF TG_OP = 'UPDATE' AND record_image_eq(OLD, NEW) THEN RETURN NULL; END IF;
      IF recorded < ${ROWS_PER_TABLE_MAX} THEN digests := array_remove(ARRAY[%s]::text[], NULL);
      END IF;
    EXCEPTION WHEN OTHERS THEN
      -- A column has been dropped, renamed or given another type.
      recorded := ${ROWS_PER_TABLE_MAX};
    END;
    counter := set_config(counter, (recorded + 1)::text, true);
  END IF;
  IF nextval('cashe.pending') <= ${OUTBOX_ROWS_MAX} THEN
    INSERT INTO cashe.outbox VALUES (pg_current_xact_id(), TG_RELID, digests);
  ELSE
    PERFORM nextval('cashe.skipped');
  END IF;
  RETURN NULL;
END`;

const digestOf = (row: string): string =>
  `left(encode(sha256(convert_to(${row}.%1$I::text, 'UTF8')), 'hex'), ` +
  `${DIGEST_CHARACTERS}) || %1$L`;

export const triggersSql: string = `
CREATE OR REPLACE VIEW cashe.triggers AS
SELECT t.oid, t.xmin AS version, tgrelid AS relid, tgname AS name, tgfoid AS function,
  tgtype & 1 = 1 AS is_row, tgenabled = 'A' AS is_enabled, tgparentid <> 0 AS is_clone, tgargs
FROM pg_trigger t JOIN pg_proc p ON p.oid = tgfoid
WHERE p.oid >= 16384 AND pronamespace = 'cashe'::regnamespace;

-- A table's name in tags. A partition has that of its root.
CREATE OR REPLACE FUNCTION cashe.tag_name(relid oid) RETURNS text
LANGUAGE plpgsql STABLE AS $$ BEGIN
  RETURN (SELECT nspname || '.' || relname
    FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
    WHERE c.oid = coalesce(pg_catalog.pg_partition_root(relid)::oid, relid));
END $$;

-- The columns whose equal values have one spelling.
CREATE OR REPLACE VIEW cashe.columns AS
SELECT attrelid AS relid, attnum, attname::text AS name,
  CASE atttypid WHEN 'uuid'::regtype THEN 'uuid' WHEN 'text'::regtype THEN 'text'
    WHEN 'varchar'::regtype THEN 'text' ELSE 'integer' END AS kind
FROM pg_attribute LEFT JOIN pg_collation c ON c.oid = attcollation
WHERE attnum > 0 AND NOT attisdropped AND attgenerated <> 'v' AND collisdeterministic IS NOT FALSE
  AND atttypid = ANY ('{int2,int4,int8,text,varchar,uuid}'::regtype[]);

-- The tables and partitions in which every change is recorded, and their tagged columns.
CREATE OR REPLACE VIEW cashe.tables AS
SELECT c.oid AS relid, cashe.tag_name(c.oid) AS name, recorded,
  (SELECT coalesce(jsonb_object_agg(name, kind), '{}') FROM cashe.columns
    WHERE relid = c.oid AND name = ANY (recorded)) AS columns
FROM pg_class c, LATERAL (
  SELECT function,
    convert_from(btrim(tgargs, decode('00', 'hex')), getdatabaseencoding())::text[] AS recorded
  FROM cashe.triggers WHERE relid = c.oid AND is_row AND is_enabled ORDER BY oid LIMIT 1) own
WHERE NOT EXISTS (
  SELECT FROM pg_partition_tree(c.oid) part JOIN pg_class leaf ON leaf.oid = part.relid
  WHERE isleaf AND (leaf.relkind <> 'r' OR NOT EXISTS (
    SELECT FROM cashe.triggers WHERE relid = leaf.oid AND function = own.function
      AND is_row AND is_enabled)));

-- The columns that are worth a tag: those of indexes and foreign keys.
CREATE OR REPLACE FUNCTION cashe.key_columns(target regclass) RETURNS text[]
LANGUAGE sql STABLE ${SAFE_PATH} AS $$
  SELECT ARRAY(SELECT name FROM cashe.columns WHERE relid = target AND (
    EXISTS (SELECT FROM pg_index WHERE indrelid = target AND attnum = ANY (indkey)) OR
    EXISTS (SELECT FROM pg_constraint
      WHERE contype = 'f' AND conrelid = target AND attnum = ANY (conkey)))
    ORDER BY attnum LIMIT ${COLUMNS_MAX})
$$;

CREATE OR REPLACE FUNCTION cashe.is_current(target regclass) RETURNS boolean
LANGUAGE sql STABLE ${SAFE_PATH} SET jit = off AS $$
  SELECT EXISTS (SELECT FROM cashe.tables
      WHERE relid = target AND recorded = cashe.key_columns(target))
    AND EXISTS (SELECT FROM cashe.triggers WHERE relid = target AND NOT is_row AND is_enabled)
$$;

CREATE OR REPLACE FUNCTION cashe.track(target regclass) RETURNS void
LANGUAGE plpgsql ${SAFE_PATH} AS $track$
DECLARE
  columns text[] := cashe.key_columns(target);
  body text := format($body$${recordChange}$body$, (
    SELECT string_agg(format($digests$
      ${digestOf('OLD')},
      CASE WHEN NEW.%1$I::text COLLATE "C" IS DISTINCT FROM OLD.%1$I::text THEN
        ${digestOf('NEW')} END$digests$, name), ',')
    FROM unnest(columns) name));
  recorder text := 'record_' || left(encode(sha256(convert_to(body, 'UTF8')), 'hex'), 16);
  for_rows boolean;
  trigger_name text;
BEGIN
  IF NOT EXISTS (SELECT FROM pg_class WHERE oid = target AND relkind IN ('r', 'p')
      AND NOT relispartition AND relpersistence <> 't' AND relnamespace <> 'cashe'::regnamespace)
  THEN
    RAISE '% cannot be tracked: name an ordinary table, or the root of a partitioned one', target;
  END IF;
  IF to_regproc('cashe.' || recorder) IS NULL THEN
    EXECUTE format('CREATE FUNCTION cashe.%I() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
      ${SAFE_PATH} AS %L', recorder, body);
    -- The function must be able to write to the outbox, no matter which role has created it.
    EXECUTE format('ALTER FUNCTION cashe.%I() OWNER TO %s', recorder,
      (SELECT relowner::regrole FROM pg_class WHERE oid = 'cashe.outbox'::regclass));
    -- A role that adds a partition needs this right.
    EXECUTE format('GRANT EXECUTE ON FUNCTION cashe.%I() TO PUBLIC', recorder);
  ELSIF cashe.is_current(target) THEN
    RETURN;
  END IF;
  FOREACH for_rows IN ARRAY ARRAY[true, false] LOOP
    -- The names differ between tables, so that one can be attached to another as a partition.
    trigger_name := coalesce(
      (SELECT min(name) FROM cashe.triggers WHERE relid = target AND is_row = for_rows),
      CASE WHEN for_rows THEN 'cashe_rows_' ELSE 'cashe_truncate_' END || target::oid);
    EXECUTE format(
      'CREATE OR REPLACE TRIGGER %I AFTER %s ON %s FOR EACH %s EXECUTE FUNCTION cashe.%I(%L)',
      trigger_name, CASE WHEN for_rows THEN 'INSERT OR UPDATE OR DELETE' ELSE 'TRUNCATE' END,
      target, CASE WHEN for_rows THEN 'ROW' ELSE 'STATEMENT' END, recorder, columns);
    -- Without ALWAYS, logical replication would skip the trigger.
    EXECUTE format('ALTER TABLE %s ENABLE ALWAYS TRIGGER %I', target, trigger_name);
  END LOOP;
  -- Changes the fingerprint, even if the table is untracked again before the next drain.
  UPDATE cashe.installation SET id = id WHERE is_only;
END $track$;

CREATE OR REPLACE FUNCTION cashe.untrack(target regclass) RETURNS void
LANGUAGE plpgsql ${SAFE_PATH} AS $$
DECLARE
  trigger_name text;
BEGIN
  FOR trigger_name IN SELECT name FROM cashe.triggers WHERE relid = target AND NOT is_clone LOOP
    EXECUTE format('DROP TRIGGER %I ON %s', trigger_name, target);
  END LOOP;
END $$;

-- The tables that are tracked unless some are chosen: the current role's, except extensions'.
CREATE OR REPLACE VIEW cashe.candidates AS
SELECT c.oid::regclass AS relid FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind IN ('r', 'p') AND NOT relispartition AND pg_has_role(relowner, 'USAGE')
  AND nspname !~ '^(pg_|(cashe|information_schema)$)'
  AND NOT EXISTS (SELECT FROM pg_depend
    WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e');
`;
