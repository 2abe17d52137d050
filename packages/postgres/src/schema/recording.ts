/** The SQL that runs in writers' transactions. See docs/internals/postgres-schema.md. */
import { STORED_BYTES_MAX } from './digest.js';
import { ADVISORY_CLASS, SAFE_PATH, WRITING_WITHOUT_LOG } from './sql.js';

/** A transaction that changes more rows of a table invalidates the whole table instead. */
export const ROWS_PER_TABLE_MAX = 500;
/** The log takes about this many rows after its last checkpoint. Further writes are skipped. */
export const UNCHECKED_ROWS_MAX = 200_000;
/** In a table with more columns that can be large, an update that changes nothing is recorded. */
const SIZED_COLUMNS_MAX = 32;

/** Ends the epoch. Its lock on the sequence delays the next one until this transaction has ended. */
export const END_EPOCH = "setval('cashe.log_gap', uuid_hash_extended(gen_random_uuid(), 0))";

/**
 * The body of a table's trigger function, of which each connection keeps a compiled copy. The block
 * that may fail writes nothing, so it takes no subtransaction id. Values only go to functions that
 * accept any type, so no cast runs, whatever has become of a column.
 */
const recorderBody = `-- %s
DECLARE
  digests text[];
BEGIN
  BEGIN
    digests := cashe.digests(%L, ARRAY[%s]::text[]);
    IF %s THEN RETURN NULL; END IF;
  EXCEPTION WHEN OTHERS THEN
    -- A column has been dropped, renamed or given another type, or the log is gone.
    BEGIN
      PERFORM cashe.digests(NULL, '{}');
    EXCEPTION WHEN invalid_schema_name OR syntax_error_or_access_rule_violation THEN
      PERFORM pg_try_advisory_xact_lock_shared(${ADVISORY_CLASS}, ${WRITING_WITHOUT_LOG});
      RETURN NULL;
    END;
  END;
  digests := cashe.append(TG_RELID, digests);
  RETURN NULL;
END`;

const quotedValue = (row: string): string => `format(CASE WHEN attlen > 0
  THEN 'format(''%%L'', ${row}.%1$I)'
  ELSE 'CASE WHEN pg_column_size(${row}.%1$I) > ${STORED_BYTES_MAX} THEN '''' '
    'ELSE format(''%%L'', ${row}.%1$I) END' END, attname)`;

export const recordingSql: string = `
-- Reading a row of its own by its address takes no predicate lock.
CREATE OR REPLACE FUNCTION cashe.covers_table(address tid, root oid) RETURNS boolean
LANGUAGE plpgsql SET enable_seqscan = off SET enable_indexscan = off SET enable_bitmapscan = off
SET enable_tidscan = on AS $$ BEGIN
  PERFORM FROM cashe.log
  WHERE ctid = address AND xid = pg_current_xact_id() AND relid = root AND digests IS NULL;
  RETURN FOUND;
END $$;

-- Only trigger functions call this, and they have set the search path. It returns nothing of use,
-- but an assignment is faster than PERFORM.
CREATE OR REPLACE FUNCTION cashe.append(changed oid, digests text[]) RETURNS text[]
LANGUAGE plpgsql AS $$
DECLARE
  root oid := coalesce(pg_partition_root(changed)::oid, changed);
  counter text := 'cashe.rows_' || root::text;
  -- One character for each row that this transaction has recorded, and after too many the address
  -- of a row for the whole table. The writer can set it too, so that address is checked.
  recorded text := current_setting(counter, true);
  address tid;
BEGIN
  IF recorded LIKE '(%' THEN
    IF recorded ~ '^[(][0-9]{1,9},[0-9]{1,4}[)]$' THEN
      IF cashe.covers_table(recorded::tid, root) THEN RETURN NULL; END IF;
    END IF;
    recorded := NULL;
  END IF;
  -- Unlike nextval, setval leaves lastval alone. Concurrent writers may lose a count.
  IF setval('cashe.log_rows', coalesce(pg_sequence_last_value('cashe.log_rows'), 0) + 1)
    > ${UNCHECKED_ROWS_MAX}
  THEN
    root := ${END_EPOCH} & 0;
  ELSIF octet_length(recorded) >= ${ROWS_PER_TABLE_MAX} THEN
    INSERT INTO cashe.log VALUES (pg_current_xact_id(), root, NULL) RETURNING ctid INTO address;
    recorded := set_config(counter, address::text, true);
  ELSE
    INSERT INTO cashe.log VALUES (pg_current_xact_id(), root, digests);
    recorded := set_config(counter, concat(recorded, '.'), true);
  END IF;
  RETURN NULL;
END $$;

-- The source of a table's trigger function. Its first line lists the columns that it records, and
-- those that were named as keys.
CREATE OR REPLACE FUNCTION cashe.recorder_source(target regclass, recorded text[], named text[])
RETURNS text LANGUAGE plpgsql STABLE ${SAFE_PATH} AS $source$
DECLARE
  keys record;
  sizes text[] := ARRAY(SELECT format('pg_column_size(OLD.%I)', attname) FROM pg_attribute
    WHERE attrelid = target AND attnum > 0 AND NOT attisdropped AND attlen < 0 AND attgenerated <> 'v'
      AND NOT (atttypid IN ('varchar'::regtype, 'bpchar'::regtype, 'numeric'::regtype)
        AND (atttypmod BETWEEN 0 AND 516 OR atttypid = 'numeric'::regtype))
    ORDER BY attnum);
BEGIN
  SELECT string_agg(${quotedValue('OLD')} || ', ' || ${quotedValue('NEW')}, ', ' ORDER BY n) AS quoted,
    json_agg(atttypid::regtype ORDER BY n) AS types
  INTO keys FROM unnest(recorded) WITH ORDINALITY one (name, n)
  JOIN pg_attribute ON attrelid = target AND attname = name;
  RETURN format($body$${recorderBody}$body$,
    jsonb_build_object('recorded', recorded, 'named', named, 'types', keys.types),
    recorded, keys.quoted,
    -- Comparing rows reads their large values. So it is done only if all values are small, and no
    -- column has been added since.
    CASE WHEN cardinality(sizes) > ${SIZED_COLUMNS_MAX} THEN 'false' ELSE format(
      'TG_OP = ''UPDATE'' AND has_column_privilege(TG_RELID, %s::int2, ''SELECT'') IS NULL'
        '%s AND record_image_eq(OLD, NEW)',
      (SELECT relnatts + 1 FROM pg_class WHERE oid = target),
      ' AND greatest(0, ' || nullif(array_to_string(sizes, ', '), '') || ') <= ${STORED_BYTES_MAX}')
    END);
END $source$;
`;
