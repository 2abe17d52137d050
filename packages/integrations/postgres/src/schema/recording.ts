/**
 * The SQL that runs in writers' transactions. See docs/internals/postgres.md#the-schema.
 *
 * Any change must keep these properties:
 * - A writer sees the same `lastval()` and `random()`. So a trigger moves sequences with `setval`,
 *   and does not call `random`.
 * - A writer never waits, deadlocks or fails to serialize because of a trigger. So a trigger takes
 *   no row lock, and reads no row that another transaction writes.
 * - A write succeeds after a column was dropped, renamed or retyped, and after any damage to the
 *   schema `cashe`.
 * - A write takes no subtransaction id for each row. So `append` catches every error except that of
 *   its insert, which it tries and rolls back whenever DDL on the log causes a new plan.
 * - A write does not read a large value that it leaves unchanged.
 *
 * The roles that can create objects in `public` get grants on the trigger functions in that schema,
 * or their `GRANT … ON ALL FUNCTIONS` would fail. A grant to `PUBLIC` would be simpler, but would
 * let every role run the functions as Cashe's owner.
 */
import { headerSql, maskedDigestSql, STORED_BYTES_MAX, VALUE_BYTES_MAX } from './digest.js';
import { keySql, PLANNED_SECRET } from './secret.js';
import { ADVISORY_CLASS, SAFE_PATH, WRITING_WITHOUT_LOG } from './sql.js';

/**
 * After about this many rows of a table, a transaction invalidates the whole table instead. It
 * counts them in the local setting `cashe.rows_OID`, which a rollback to a savepoint resets.
 */
export const ROWS_PER_TABLE_MAX = 500;
/** The log takes about this many rows after its last checkpoint. Further writes are skipped. */
export const UNCHECKED_ROWS_MAX = 200_000;
/** A busy connection counts its rows in steps of this size. */
export const COUNTING_STEP = 32;
/** In a table with more columns that can be large, an update that changes nothing is recorded. */
const SIZED_COLUMNS_MAX = 32;

/**
 * Ends the epoch. Its lock on the sequence delays the next until this transaction has ended. The
 * value has 48 bits, so that monitors do not see a sequence that is running out.
 */
export const END_EPOCH: string = `setval('cashe.log_gap',
  uuid_hash_extended(gen_random_uuid(), 0) & ${2 ** 48 - 1})`;

/** For a writer that cannot end the epoch. The fingerprint shows the damage that is the cause. */
const DELAY_EPOCH = `pg_try_advisory_xact_lock_shared(${ADVISORY_CLASS}, ${WRITING_WITHOUT_LOG})`;
/** This check never fails. No epoch begins while it is true. */
export const CANNOT_APPEND = `(CASE WHEN has_schema_privilege(to_regnamespace('cashe'), 'USAGE')
      THEN has_function_privilege(to_regproc('cashe.append'), 'EXECUTE') END) IS NOT TRUE`;

/**
 * A local setting that is on once the transaction has invalidated a whole table. Its name is
 * secret, and PostgreSQL does not list it, so a writer cannot set it to hide a change.
 */
const flag = (relid: string, source = "'cashe.secret'"): string =>
  `cashe.flag_prefix(${source}) || ${relid}::text`;

/**
 * The body of a table's trigger function, of which each connection keeps a compiled copy. Values
 * only go to functions that accept any type, so no cast runs, whatever has become of a column.
 *
 * The inner block fails if the schema is damaged, or if a column has been dropped, renamed or
 * retyped. `append` then records the whole table. That function does not fail, so the trigger only
 * has to be sure that it can call it. The block writes nothing, so it takes no subtransaction id.
 *
 * It names the key columns, because converting a whole row would read its large values. PL/pgSQL
 * prepares each expression again in each transaction, which is most of a trigger's cost. Hashing
 * here instead of in `append` would save a call and a loop, but take about three times the memory.
 *
 * It refers to `cashe` only by name, because `pg_restore --clean` could not drop a schema on which
 * a trigger function depends.
 */
const recorderBody = `-- %s
DECLARE keys text;
BEGIN
  BEGIN
    IF cashe.skips('cashe.secret', TG_RELID, %s, %s, record_image_eq(OLD, NEW))
    THEN RETURN OLD; END IF;
    keys := %s;
  EXCEPTION WHEN OTHERS THEN
    IF ${CANNOT_APPEND}
      AND ${DELAY_EPOCH} IS NOT NULL THEN RETURN OLD; END IF;
  END;
  RETURN cashe.append(TG_RELID, TG_OP, %L, keys);
END`;

/** No quoted value contains one of these separators, because quoting doubles each backslash. */
const BETWEEN_VALUES = "(',' || chr(92) || ',')";
const BETWEEN_ROWS = "(';' || chr(92) || ';')";

/** SQL that writes a row's keys as further arguments. A long value is not read. */
const keyArguments = (row: string): string => `string_agg(', ' || format(
      CASE WHEN attname <> ALL (large) THEN '${row}.%1$I'
        ELSE 'CASE WHEN pg_column_size(${row}.%1$I) <= ${STORED_BYTES_MAX} THEN ${row}.%1$I END'
      END, attname), '' ORDER BY n)`;

const OLD_KEYS = `split_part(keys, ${BETWEEN_ROWS}, 1)`;
const RECENT = "pg_stat_get_xact_tuples_inserted('cashe.log'::regclass)";
const ROOT = 'coalesce(pg_partition_root(changed)::oid, changed)';

/** Only trigger functions and `maintain` call these, and they have set the search path. */
const appendingSql = `
-- Tries the insert of a trigger, and rolls it back.
CREATE OR REPLACE FUNCTION cashe.try_log() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  hashes bytea;
BEGIN
  FOREACH hashes IN ARRAY ARRAY[NULL, 'a', 'a']::bytea[] LOOP
    INSERT INTO cashe.log VALUES (pg_current_xact_id(), 0::oid, NULL, '{a}'::text[], hashes);
    IF NOT FOUND THEN RAISE 'cashe.log discards rows'; END IF;
  END LOOP;
  RAISE SQLSTATE 'CA001';
EXCEPTION WHEN SQLSTATE 'CA001' THEN
END $$;

-- The planner evaluates this call again after any DDL on the log. The index must exist too,
-- because a restore drops that first and creates it last.
CREATE OR REPLACE FUNCTION cashe.accepts_rows(log regclass, log_index regclass) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN
  PERFORM cashe.try_log();
  RETURN true;
END $$;

CREATE OR REPLACE FUNCTION cashe.flag_prefix(source regclass) RETURNS text
LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN
  RETURN concat('cashe.t', left(${keySql('flag', PLANNED_SECRET)}, 16));
END $$;

-- True if the whole table is recorded already, or if an update has changed nothing. Comparing rows
-- reads their large values. The planner inlines this call, so is_equal is evaluated only if all
-- values are small, and no column has been added since.
CREATE OR REPLACE FUNCTION cashe.skips(
  source regclass, relid oid, next_column integer, largest_bytes integer, is_equal boolean
) RETURNS boolean LANGUAGE sql AS $$
  SELECT current_setting(${flag('relid', 'source')}, true) = 'on'
    OR has_column_privilege(relid, next_column::int2, 'SELECT') IS NULL
      AND (largest_bytes > ${STORED_BYTES_MAX}) IS NOT TRUE AND is_equal
$$;

-- The planner evaluates this call. A trigger names append beside it, so that it is planned again
-- when that function is dropped or gets other rights.
CREATE OR REPLACE FUNCTION cashe.template(log_index regclass, count integer) RETURNS text
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
  one_row text := array_to_string(array_fill('%L'::text, ARRAY[count]), ${BETWEEN_VALUES});
BEGIN
  IF ${CANNOT_APPEND} THEN RAISE insufficient_privilege; END IF;
  RETURN one_row || ${BETWEEN_ROWS} || one_row;
END $$;

CREATE OR REPLACE FUNCTION cashe.is_utf8() RETURNS boolean
LANGUAGE sql IMMUTABLE RETURN getdatabaseencoding() = 'UTF8';

-- Replaces long values. Returns NULL if one is not valid in UTF-8.
CREATE OR REPLACE FUNCTION cashe.hashable(keys text) RETURNS text LANGUAGE plpgsql STRICT AS $$
DECLARE
  quoted text;
  result text;
BEGIN
  FOREACH quoted IN ARRAY string_to_array(keys, ${BETWEEN_VALUES}) LOOP
    IF length(convert_to(quoted, 'UTF8')) > ${VALUE_BYTES_MAX} THEN quoted := 'NULL'; END IF;
    result := concat_ws(${BETWEEN_VALUES}, result, quoted);
  END LOOP;
  RETURN result;
EXCEPTION WHEN data_exception OR undefined_function THEN
  RETURN NULL;
END $$;

-- Counts rows, and returns true if the current one needs no row in the log.
CREATE OR REPLACE FUNCTION cashe.is_over_limit(root oid, added integer) RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
  counter text := 'cashe.rows_' || root::text;
  -- One character for each row that this transaction has recorded.
  recorded text := current_setting(counter, true);
BEGIN
  -- Unlike nextval, setval leaves lastval alone. Concurrent writers may lose a count.
  IF setval('cashe.log_rows', coalesce(pg_sequence_last_value('cashe.log_rows'), 0) + added)
    > ${UNCHECKED_ROWS_MAX}
  THEN
    RETURN ${END_EPOCH} IS NOT NULL;
  ELSIF octet_length(recorded) >= ${ROWS_PER_TABLE_MAX} THEN
    -- Another partition may have done this.
    IF current_setting(${flag('root')}, true) = 'on' THEN RETURN true; END IF;
    INSERT INTO cashe.log VALUES (pg_current_xact_id(), root);
    RETURN set_config(${flag('root')}, 'on', true) IS NOT NULL;
  END IF;
  RETURN set_config(counter, concat(recorded, repeat('.', added)), true) IS NULL;
END $$;

-- Takes the quoted keys before and after a change, and returns NULL for the trigger to return.
-- Each transaction prepares each expression that it reaches, so the usual path has few.
CREATE OR REPLACE FUNCTION cashe.append(
  changed oid = NULL, operation text = NULL, names text[] = NULL, keys text = NULL
) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  quoted text := split_part(keys, ${BETWEEN_ROWS}, 2);
  hashes bytea;
BEGIN
  -- All that can fail is in this block. The insert would take a subtransaction id for each row, so
  -- the block only checks that it will succeed. The lock keeps DDL away until then.
  BEGIN
    LOCK ONLY cashe.log IN ROW EXCLUSIVE MODE;
    -- The rows that this connection has added since it last reported statistics, about a second
    -- ago. Over a limit this stands still, so each further partition is checked.
    IF cashe.accepts_rows('cashe.log', 'cashe.log_xid')
      AND greatest(${RECENT}, ${COUNTING_STEP}) % ${COUNTING_STEP} = 0
    THEN
      IF cashe.is_over_limit(${ROOT}, CASE WHEN ${RECENT} < ${COUNTING_STEP}
        THEN 1 ELSE ${COUNTING_STEP} END)
      THEN
        PERFORM set_config(${flag('changed')}, 'on', true);
        RETURN NULL;
      END IF;
    END IF;
    IF operation <> 'UPDATE' OR quoted <> ${OLD_KEYS} THEN
      quoted := CASE operation WHEN 'INSERT' THEN quoted WHEN 'DELETE' THEN ${OLD_KEYS}
        WHEN 'UPDATE' THEN ${OLD_KEYS} || ${BETWEEN_VALUES} || quoted END;
    END IF;
    hashes := CASE WHEN quoted <> '' THEN ${headerSql(ROOT)} END;
    FOREACH quoted IN ARRAY coalesce(string_to_array(
      CASE WHEN cashe.is_utf8() AND octet_length(quoted) <= ${VALUE_BYTES_MAX} THEN quoted
        ELSE cashe.hashable(quoted) END, ${BETWEEN_VALUES}), '{}')
    LOOP
      hashes := hashes || ${maskedDigestSql('quoted')};
    END LOOP;
  EXCEPTION WHEN OTHERS THEN
    PERFORM ${DELAY_EPOCH};
    BEGIN
      PERFORM ${END_EPOCH};
    EXCEPTION WHEN OTHERS THEN
    END;
    RETURN NULL;
  END;
  INSERT INTO cashe.log VALUES (pg_current_xact_id(), ${ROOT}, NULL, names, hashes);
  RETURN NULL;
END $$;
`;

export const recordingSql: string = `${appendingSql}
-- The source of a table's trigger function. Its first line lists the columns that it records,
-- those that were named as keys, and their types, which are null if it records no digests.
CREATE OR REPLACE FUNCTION cashe.recorder_source(target regclass, recorded text[], named text[])
RETURNS text LANGUAGE plpgsql STABLE ${SAFE_PATH} AS $source$
DECLARE
  -- No result of a table with row-level security is cached.
  has_digests boolean := (SELECT NOT relrowsecurity FROM pg_class WHERE oid = target);
  -- The columns whose values can be large. A B-tree limits a value to a third of a page.
  large name[] := ARRAY(SELECT attname FROM pg_attribute
    WHERE attrelid = target AND attnum > 0 AND NOT attisdropped AND attlen < 0
      AND attgenerated <> 'v'
      AND NOT (atttypid = 'numeric'::regtype AND atttypmod > 0
        OR atttypid IN ('varchar'::regtype, 'bpchar'::regtype)
          AND atttypmod BETWEEN 0 AND ${STORED_BYTES_MAX / 4})
      AND NOT EXISTS (
        SELECT FROM pg_index JOIN pg_class i ON i.oid = indexrelid JOIN pg_am am ON am.oid = relam
        WHERE indrelid = target AND attnum = ANY (indkey) AND indpred IS NULL AND amname = 'btree')
    ORDER BY attnum);
  is_partitioned boolean := (SELECT relkind = 'p' FROM pg_class WHERE oid = target);
  sizes text[] := ARRAY(SELECT format('pg_column_size(OLD.%I)', name) FROM unnest(large) name);
  keys record;
BEGIN
  SELECT format('format(coalesce(cashe.template(''cashe.log_xid'', %s), cashe.append())%s%s)',
    count(*),
    ${keyArguments('OLD')}, ${keyArguments('NEW')}) AS quoted,
    CASE WHEN has_digests THEN coalesce(string_agg(atttypid::text, ' ' ORDER BY n), '') END AS types
  INTO keys FROM unnest(recorded) WITH ORDINALITY one (name, n)
  JOIN pg_attribute ON attrelid = target AND attname = name WHERE has_digests;
  RETURN format($body$${recorderBody}$body$,
    -- A new type needs a new source, because connections keep their plans for the old one.
    jsonb_build_object('recorded', recorded, 'named', named, 'types', keys.types,
      'partitioned', is_partitioned),
    (SELECT relnatts + 1 FROM pg_class WHERE oid = target),
    CASE WHEN cardinality(sizes) > ${SIZED_COLUMNS_MAX} THEN '${STORED_BYTES_MAX + 1}'
      WHEN cardinality(sizes) > 1 THEN format('greatest(%s)', array_to_string(sizes, ', '))
      ELSE coalesce(sizes[1], '0') END,
    keys.quoted, recorded);
END $source$;
`;
