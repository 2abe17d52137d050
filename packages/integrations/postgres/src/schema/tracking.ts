/** The SQL that puts triggers on tables, and that says which tables have them. */
import { NO_PRINTED_PLANS } from './secret.js';
import {
  AS_OWNER,
  CALLER,
  isOwnFunctionSql,
  isRecorderSql,
  LOCK_INSTALLATION,
  OWNER,
  RECORDER_NAMES,
  RECORDER_PREFIX,
  SAFE_PATH,
} from './sql.js';

/** Of the columns of indexes and foreign keys. As many again may be named. */
const COLUMNS_MAX = 16;

const namesIn = (list: string): string =>
  `ARRAY(SELECT jsonb_array_elements_text(header -> '${list}'))`;

export const trackingViewsSql: string = `
-- The trigger functions. One that runs as another role cannot write to the log.
CREATE OR REPLACE VIEW cashe.recorders AS
SELECT p.oid AS function, proname AS name, prosrc AS source,
  CASE WHEN is_working AND starts_with(prosrc, '-- {')
    THEN substr(split_part(prosrc, chr(10), 1), 4)::jsonb END AS header, is_working
FROM pg_proc p, LATERAL (SELECT proowner = ${OWNER} AND prosecdef AS is_working) ownership
WHERE p.oid >= 16384 AND prorettype = 'trigger'::regtype AND ${isOwnFunctionSql('p')};

-- Their triggers, including those of format 1.
CREATE OR REPLACE VIEW cashe.log_triggers AS
SELECT t.oid, t.xmin AS version, tgrelid AS relid, tgname AS name, function, header,
  tgtype & 1 = 1 AS is_row, tgparentid <> 0 AS is_clone, starts_with(r.name, 'record_') AS is_old,
  tgenabled = 'A' AND is_working AND starts_with(source, '-- {') AS is_enabled
FROM pg_trigger t JOIN cashe.recorders r ON function = tgfoid
WHERE r.name ~ ${RECORDER_NAMES};

-- The columns whose equal values have one spelling.
CREATE OR REPLACE VIEW cashe.possible_keys AS
SELECT attrelid AS relid, attnum, attname::text AS name,
  CASE atttypid WHEN 'uuid'::regtype THEN 'uuid' WHEN 'text'::regtype THEN 'text'
    WHEN 'varchar'::regtype THEN 'text' ELSE 'integer' END AS kind
FROM pg_attribute LEFT JOIN pg_collation c ON c.oid = attcollation
WHERE attnum > 0 AND NOT attisdropped AND attgenerated <> 'v' AND collisdeterministic IS NOT FALSE
  AND atttypid = ANY ('{int2,int4,int8,text,varchar,uuid}'::regtype[]);

-- The tables and partitions in which every change is recorded, with their names in tags and their
-- tagged columns. A partition has the name of its root.
CREATE OR REPLACE VIEW cashe.tracked AS
SELECT c.oid AS relid, recorded, named,
  (SELECT nspname || '.' || relname FROM pg_class root JOIN pg_namespace n ON n.oid = relnamespace
    WHERE root.oid = coalesce(pg_partition_root(c.oid)::oid, c.oid)) AS name,
  (SELECT coalesce(jsonb_object_agg(name, kind), '{}') FROM cashe.possible_keys
    WHERE relid = c.oid AND name = ANY (recorded)) AS columns
FROM pg_class c, LATERAL (
  SELECT function, ${namesIn('recorded')} AS recorded, ${namesIn('named')} AS named
  FROM cashe.log_triggers WHERE relid = c.oid AND is_row AND is_enabled ORDER BY oid LIMIT 1) own
WHERE NOT EXISTS (
  SELECT FROM pg_partition_tree(c.oid) part JOIN pg_class leaf ON leaf.oid = part.relid
  WHERE isleaf AND (leaf.relkind <> 'r' OR NOT EXISTS (
    SELECT FROM pg_trigger WHERE tgrelid = leaf.oid AND tgfoid = own.function
      AND tgtype & 1 = 1 AND tgenabled = 'A')));

-- The current role's tables that can have triggers. Those of extensions get them only by name.
CREATE OR REPLACE VIEW cashe.trackable AS
SELECT c.oid::regclass AS relid, nspname !~ '^(pg_|information_schema$)' AND NOT EXISTS (
    SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
  AS is_default, pg_has_role(relowner, 'USAGE') AS is_owned,
  -- pg_restore --clean drops functions by name, so these must be the same in every database.
  '${RECORDER_PREFIX}' || left(encode(sha256(convert_to(
    concat(relkind, nspname, '.', relname), getdatabaseencoding())), 'hex'), 12) AS prefix
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind IN ('r', 'p') AND NOT relispartition AND relpersistence <> 't' AND nspname <> 'cashe';
`;

const UNUSED_RECORDERS = `SELECT function::regprocedure FROM cashe.recorders
    WHERE starts_with(name, '${RECORDER_PREFIX}') AND is_working
      AND function NOT IN (SELECT tgfoid FROM pg_trigger)
      AND regexp_replace(name, '_[0-9]+$', '') NOT IN (SELECT prefix FROM cashe.trackable)`;
/** Those that a table has left behind in `public`, where its dumps would miss them. */
const STRANDED_RECORDERS = `SELECT DISTINCT ON (name) function::regprocedure
    FROM cashe.recorders JOIN pg_proc p ON p.oid = function
    WHERE is_working AND pronamespace <> 'cashe'::regnamespace
      AND to_regprocedure(format('cashe.%I()', name)) IS NULL
      AND function IN (SELECT tgfoid FROM pg_trigger)
      AND (function, pronamespace) NOT IN (
        SELECT tgfoid, relnamespace FROM pg_trigger JOIN pg_class c ON c.oid = tgrelid)`;

const DEFINITION = `FUNCTION %s RETURNS trigger ${AS_OWNER} ${NO_PRINTED_PLANS} AS %L`;

/** Gives each trigger function in use the current body, with the key columns that it had. */
export const rewriteRecordersSql: string = `
FOR one IN SELECT format('CREATE OR REPLACE ${DEFINITION}', function::regprocedure,
    cashe.recorder_source(target, ARRAY(SELECT name FROM cashe.possible_keys
      WHERE relid = target AND name = ANY (${namesIn('recorded')}) ORDER BY attnum),
      ${namesIn('named')}))
  FROM (SELECT DISTINCT ON (p.oid) p.oid AS function, tgrelid AS target,
      substring(split_part(prosrc, chr(10), 1), '^-- ([{].*)')::jsonb AS header
    FROM pg_proc p JOIN pg_trigger t ON tgfoid = p.oid
    WHERE ${isRecorderSql('p')} AND proowner = ${OWNER} AND tgparentid = 0
    ORDER BY p.oid, t.oid) used
LOOP
  EXECUTE one;
END LOOP;`;

const recordersSql = `
-- A table's trigger function, which may have been prepared and not be in use yet.
CREATE OR REPLACE FUNCTION cashe.recorder_of(target regclass) RETURNS oid
LANGUAGE plpgsql STABLE ${SAFE_PATH} SET jit = off AS $$
DECLARE
  first name := (SELECT prefix FROM cashe.trackable WHERE relid = target);
BEGIN
  RETURN (SELECT function FROM cashe.recorders r
    WHERE function = ANY (ARRAY(SELECT tgfoid FROM pg_trigger WHERE tgrelid = target)
        || ARRAY(SELECT oid FROM pg_proc
          WHERE proname BETWEEN first AND (first || 'g')::name))
      AND is_working AND starts_with(name, '${RECORDER_PREFIX}') AND NOT EXISTS (
        SELECT FROM pg_depend JOIN pg_trigger t ON classid = t.tableoid AND objid = t.oid
        WHERE refclassid = 'pg_proc'::regclass AND refobjid = function AND tgrelid <> target
          AND tgparentid = 0)
    ORDER BY EXISTS (SELECT FROM pg_trigger WHERE tgrelid = target AND tgfoid = function) DESC, 1
    LIMIT 1);
END $$;

-- Creates a table's trigger function if it has none. With columns, also writes its body.
CREATE OR REPLACE FUNCTION cashe.write_recorder(target regclass, recorded text[], named text[])
RETURNS regproc ${AS_OWNER} AS $$
DECLARE
  definition text := '${DEFINITION}';
  wanted text := CASE WHEN recorded IS NOT NULL
    THEN cashe.recorder_source(target, recorded, named) END;
  recorder regproc;
  is_partitioned boolean;
  home text;
  suffix integer := 1;
BEGIN
  ${LOCK_INSTALLATION};
  recorder := cashe.recorder_of(target);
  IF recorder IS NULL THEN
    -- pg_restore --clean drops the schema cashe, and fails if a later table's trigger needs it.
    -- It leaves public alone, and each dump of a table in public has that schema's functions.
    -- In any other schema, a function would keep the application from dropping that schema.
    -- A partitioned table's function is for all roles, so it stays out of their search paths.
    SELECT relkind = 'p', concat(CASE WHEN relkind = 'r' AND nspname = 'public'
        AND has_schema_privilege(n.oid, 'CREATE')
      THEN 'public.' ELSE 'cashe.' END, prefix, '_')
    INTO STRICT is_partitioned, home
    FROM cashe.trackable JOIN pg_class c ON c.oid = relid
    JOIN pg_namespace n ON n.oid = relnamespace WHERE relid = target;
    -- A table that was renamed keeps its function, and with it the name. tidy may move it to cashe.
    WHILE EXISTS (SELECT FROM pg_proc WHERE proname = (split_part(home, '.', 2) || suffix)::name)
    LOOP suffix := suffix + 1; END LOOP;
    home := home || suffix || '()';
    EXECUTE format('CREATE ' || definition, home, 'BEGIN RETURN NULL; END');
    recorder := home::regprocedure::oid;
    EXECUTE format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', home);
    -- Whichever role adds a partition needs this right.
    IF is_partitioned THEN
      EXECUTE format('GRANT EXECUTE ON FUNCTION %s() TO PUBLIC', recorder);
    ELSIF starts_with(home, 'public.') THEN
      -- GRANT ON ALL FUNCTIONS IN SCHEMA public fails for a role with no right to one of them.
      EXECUTE format('GRANT EXECUTE ON FUNCTION %s() TO %s', recorder, (
        SELECT string_agg(owner::regrole::text, ', ' ORDER BY owner::regrole::text) FROM (
          SELECT relowner FROM pg_class WHERE oid = target
          UNION SELECT proowner FROM pg_proc JOIN pg_roles r ON r.oid = proowner
          WHERE pg_proc.oid >= 16384 AND pronamespace = 'public'::regnamespace AND NOT rolsuper
          UNION SELECT grantee FROM pg_namespace, aclexplode(nspacl)
            JOIN pg_roles r ON r.oid = grantee
          WHERE nspname = 'public' AND privilege_type = 'CREATE' AND NOT rolsuper
        ) owners (owner)));
    END IF;
  END IF;
  IF wanted <> (SELECT prosrc FROM pg_proc WHERE oid = recorder) THEN
    EXECUTE format('CREATE OR REPLACE ' || definition, recorder::oid::regprocedure, wanted);
  END IF;
  RETURN recorder;
END $$;

-- The same for a second owner, who also needs rights to create the triggers.
CREATE OR REPLACE FUNCTION cashe.prepare(target regclass, recorded text[], named text[])
RETURNS regproc ${AS_OWNER} AS $$
DECLARE
  owner regrole := (SELECT relowner FROM pg_class
    WHERE oid = target AND oid IN (SELECT relid FROM cashe.trackable));
  recorder regproc;
BEGIN
  IF pg_has_role(session_user, owner::oid, 'MEMBER') IS NOT TRUE
    AND NOT pg_has_role(session_user, current_user, 'MEMBER') OR owner IS NULL
  THEN
    RAISE insufficient_privilege USING MESSAGE = format('must be owner of table %s', target);
  END IF;
  recorder := cashe.write_recorder(target, recorded, named);
  IF NOT pg_has_role(${CALLER}, current_user, 'USAGE')
    AND NOT has_function_privilege(owner::oid, recorder::oid, 'EXECUTE')
  THEN
    EXECUTE format('GRANT EXECUTE ON FUNCTION %s() TO %s', recorder, owner);
  END IF;
  RETURN recorder;
END $$;

-- Drops the unused functions of tables that are gone, and moves stranded ones.
CREATE OR REPLACE FUNCTION cashe.tidy() RETURNS void ${AS_OWNER} SET jit = off AS $$
DECLARE
  one text;
BEGIN
  IF NOT EXISTS (${UNUSED_RECORDERS}) AND NOT EXISTS (${STRANDED_RECORDERS}) THEN RETURN; END IF;
  -- A new table may be about to take over the function of an earlier one with its name.
  ${LOCK_INSTALLATION};
  FOR one IN ${UNUSED_RECORDERS} LOOP
    EXECUTE format('DROP FUNCTION IF EXISTS %s', one);
  END LOOP;
  FOR one IN ${STRANDED_RECORDERS} LOOP
    EXECUTE format('ALTER FUNCTION %s SET SCHEMA cashe', one);
  END LOOP;
END $$;
`;

const triggersSql = `
-- The columns that are worth a tag: those of indexes and foreign keys, and those that were named.
CREATE OR REPLACE FUNCTION cashe.keys_of(target regclass, named text[]) RETURNS text[]
LANGUAGE plpgsql STABLE ${SAFE_PATH} AS $$ BEGIN
  RETURN ARRAY(SELECT name FROM cashe.possible_keys WHERE relid = target AND (
    name = ANY (named) OR attnum IN (
      SELECT attnum FROM cashe.possible_keys WHERE relid = target AND (
        EXISTS (SELECT FROM pg_index WHERE indrelid = target AND attnum = ANY (indkey)) OR
        EXISTS (SELECT FROM pg_constraint
          WHERE contype = 'f' AND conrelid = target AND attnum = ANY (conkey)))
      ORDER BY attnum LIMIT ${COLUMNS_MAX}))
    ORDER BY attnum);
END $$;

CREATE OR REPLACE FUNCTION cashe.is_up_to_date(target regclass) RETURNS boolean
LANGUAGE plpgsql STABLE ${SAFE_PATH} SET jit = off AS $$ BEGIN
  RETURN EXISTS (SELECT FROM cashe.tracked
      WHERE relid = target AND recorded = cashe.keys_of(target, named))
    AND EXISTS (SELECT FROM cashe.log_triggers WHERE relid = target AND NOT is_row AND is_enabled);
END $$;

-- Tracks a table, and adds to or removes from the key columns that were named for it.
CREATE OR REPLACE FUNCTION cashe.track_keys(target regclass, added text[], removed text[])
RETURNS void LANGUAGE plpgsql ${SAFE_PATH} SET jit = off AS $$
DECLARE
  recorder regproc := cashe.recorder_of(target);
  header jsonb := (SELECT header FROM cashe.recorders WHERE function = recorder);
  named text[] := ARRAY(SELECT name FROM cashe.possible_keys WHERE relid = target
    AND name = ANY (${namesIn('named')} || added) AND name <> ALL (removed) ORDER BY attnum);
  recorded text[] := cashe.keys_of(target, named);
  keeps_triggers boolean;
  for_rows boolean;
  one text;
BEGIN
  IF NOT EXISTS (SELECT FROM cashe.trackable WHERE relid = target) THEN
    RAISE '% cannot be tracked: name an ordinary table, or the root of a partitioned one', target;
  END IF;
  FOREACH one IN ARRAY added LOOP
    CONTINUE WHEN one = ANY (named || removed);
    RAISE '%.% cannot be a key: %', target, quote_ident(one), CASE
      WHEN EXISTS (SELECT FROM pg_attribute WHERE attrelid = target AND attname = one
        AND attnum > 0)
      THEN 'it must be a stored integer, uuid, text or varchar, with a deterministic collation'
      ELSE 'the table has no such column' END;
  END LOOP;
  IF cardinality(named) > ${COLUMNS_MAX} THEN
    RAISE 'at most ${COLUMNS_MAX} key columns can be named for %', target;
  END IF;
  -- If running writers record the same columns, they need not be waited for.
  keeps_triggers := recorded = ${namesIn('recorded')} AND cashe.is_up_to_date(target)
    AND NOT EXISTS (SELECT FROM cashe.log_triggers WHERE relid = target AND function <> recorder);
  IF keeps_triggers IS NOT TRUE THEN
    EXECUTE format('LOCK %s %s IN SHARE ROW EXCLUSIVE MODE',
      (SELECT CASE relkind WHEN 'r' THEN 'ONLY' END FROM pg_class WHERE oid = target), target);
  ELSIF cashe.recorder_source(target, recorded, named)
    = (SELECT prosrc FROM pg_proc WHERE oid = recorder)
  THEN
    RETURN;
  END IF;
  -- prepare sees only the session's role, and not that of a calling SECURITY DEFINER function.
  IF pg_has_role(${OWNER}, 'USAGE') THEN
    recorder := cashe.write_recorder(target, recorded, named);
  ELSE
    recorder := cashe.prepare(target, recorded, named);
  END IF;
  IF keeps_triggers THEN RETURN; END IF;
  FOREACH for_rows IN ARRAY ARRAY[true, false] LOOP
    -- The names differ between tables, so that one can be attached to another as a partition.
    -- They are the same in every database, so that dumps can be compared.
    FOREACH one IN ARRAY coalesce(
      (SELECT array_agg(name::text) FROM cashe.log_triggers WHERE relid = target
        AND is_row = for_rows),
      ARRAY[CASE WHEN for_rows THEN 'cashe_rows_' ELSE 'cashe_truncate_' END
        || split_part(recorder::text, '${RECORDER_PREFIX}', -1)])
    LOOP
      -- The migration of format 1 expects an array as the argument.
      EXECUTE format(
        'CREATE OR REPLACE TRIGGER %I AFTER %s ON %s FOR EACH %s EXECUTE FUNCTION %s(''{}'')',
        one, CASE WHEN for_rows THEN 'INSERT OR UPDATE OR DELETE' ELSE 'TRUNCATE' END,
        target, CASE WHEN for_rows THEN 'ROW' ELSE 'STATEMENT' END, recorder);
      -- Without ALWAYS, logical replication would skip the trigger.
      EXECUTE format('ALTER TABLE %s ENABLE ALWAYS TRIGGER %I', target, one);
    END LOOP;
  END LOOP;
  PERFORM cashe.end_epoch();
END $$;

CREATE OR REPLACE FUNCTION cashe.track(target regclass) RETURNS void
LANGUAGE plpgsql ${SAFE_PATH} AS $$ BEGIN
  PERFORM cashe.track_keys(target, '{}', '{}');
END $$;

CREATE OR REPLACE FUNCTION cashe.untrack(target regclass) RETURNS void
LANGUAGE plpgsql ${SAFE_PATH} AS $$
DECLARE
  trigger_name text;
BEGIN
  FOR trigger_name IN SELECT name FROM cashe.log_triggers WHERE relid = target AND NOT is_clone LOOP
    EXECUTE format('DROP TRIGGER %I ON %s', trigger_name, target);
  END LOOP;
  IF FOUND THEN PERFORM cashe.end_epoch(); END IF;
END $$;

-- The chosen tables or the default ones, and those that still have the triggers of format 1.
CREATE OR REPLACE FUNCTION cashe.tables_to_track(chosen regclass[]) RETURNS SETOF regclass
LANGUAGE plpgsql STABLE ${SAFE_PATH} SET jit = off AS $$ BEGIN
  RETURN QUERY SELECT unnest(chosen) UNION
    SELECT relid FROM cashe.trackable WHERE is_owned AND (is_default AND chosen IS NULL
      OR relid IN (SELECT relid FROM cashe.log_triggers WHERE is_old)) ORDER BY 1;
END $$;
`;

export const trackingSql: string = recordersSql + triggersSql;
