/** The SQL that tracked pools call. See docs/internals/postgres.md for the protocol. */
import { SAFE_PATH } from './triggers.js';

/** A drain that finds more changed values in a table invalidates the whole table instead. */
const DIGESTS_PER_TABLE_MAX = 5_000;

const AS_OWNER = `LANGUAGE plpgsql SECURITY DEFINER ${SAFE_PATH} SET jit = off`;
/** The outbox's statistics say that it is empty, even while it is full of dead rows. */
const BY_INDEX = 'SET enable_seqscan = off SET plan_cache_mode = force_generic_plan';

export const outboxSql: string = `
-- Changes with any DDL that could change a result. A catalog row gets a new xmin with each update,
-- so a trigger that was disabled and enabled again counts too.
CREATE OR REPLACE FUNCTION cashe.fingerprint() RETURNS text
${AS_OWNER} SET enable_seqscan = on AS $$ BEGIN RETURN (
  WITH triggers AS (SELECT oid, version, relid FROM cashe.triggers),
  own AS (SELECT oid, xmin AS version, relname, relkind, relispartition FROM pg_class
    WHERE oid >= 16384 AND relpersistence <> 't' AND relkind NOT IN ('i', 'I', 't')),
  -- An untracked relation matters if it can hide another of the same name.
  relations AS (SELECT * FROM own WHERE relname IN (
    SELECT relname FROM own WHERE relkind IN ('v', 'c') OR oid IN (SELECT relid FROM triggers)))
  SELECT extract(epoch FROM pg_postmaster_start_time()) || ' '
    || sum(hashtextextended(version::text, oid::bigint))
  FROM (SELECT oid, version FROM triggers
    UNION ALL SELECT oid, version FROM relations
    UNION ALL SELECT attrelid, xmin FROM pg_attribute WHERE attnum > 0
      AND attrelid = ANY (ARRAY(SELECT oid FROM relations WHERE NOT relispartition))
    UNION ALL SELECT inhrelid, xmin FROM pg_inherits WHERE inhparent IN (SELECT oid FROM relations)
    UNION ALL SELECT oid, xmin FROM pg_rewrite WHERE ev_class IN (SELECT oid FROM relations)
    UNION ALL SELECT oid, xmin FROM pg_namespace WHERE NOT starts_with(nspname, 'pg_')
    UNION ALL SELECT oid, xmin FROM pg_proc WHERE oid >= 16384
    UNION ALL SELECT oid, xmin FROM pg_operator WHERE oid >= 16384
    UNION ALL SELECT oid, xmin FROM pg_cast WHERE oid >= 16384
    UNION ALL SELECT oid, xmin FROM pg_collation WHERE oid >= 16384
    UNION ALL SELECT oid, xmin FROM pg_type WHERE oid >= 16384 AND typtype IN ('d', 'e')
    UNION ALL SELECT oid, xmin FROM pg_enum
    UNION ALL SELECT tableoid, xmin FROM cashe.installation) versions);
END $$;

CREATE OR REPLACE FUNCTION cashe.identity() RETURNS json ${AS_OWNER} AS $$ BEGIN
  RETURN (SELECT json_build_object('id', id, 'secret', secret, 'format', format,
    'isReplica', pg_is_in_recovery()) FROM cashe.installation);
END $$;

-- Gives the outbox to a cluster. With NULL, the next cluster that drains it gets it.
CREATE OR REPLACE FUNCTION cashe.assign(cluster_id text) RETURNS void ${AS_OWNER} AS $$ BEGIN
  UPDATE cashe.installation SET cluster = cluster_id WHERE cluster IS DISTINCT FROM cluster_id;
  IF FOUND THEN UPDATE cashe.state SET fingerprint = NULL WHERE is_only; END IF;
END $$;

-- Returns the committed changes that were not visible in the snapshot of the caller's last drain.
CREATE OR REPLACE FUNCTION cashe.poll(
  cluster_id text, checks_schema boolean, last_epoch uuid, last_snapshot pg_snapshot, checked text
) RETURNS json ${AS_OWNER} ${BY_INDEX} AS $$
DECLARE
  -- Read before this transaction gets its id, which is then above those of all who have skipped.
  skips bigint := (SELECT last_value + is_called::integer - 1 FROM cashe.skipped);
  installed cashe.installation;
  known cashe.state;
  latest text;
  began text := pg_current_snapshot();
BEGIN
  IF pg_is_in_recovery() THEN RETURN 'null'; END IF;
  SELECT * INTO STRICT installed FROM cashe.installation;
  IF installed.cluster IS NULL THEN
    UPDATE cashe.installation SET cluster = coalesce(cluster, cluster_id) WHERE is_only
    RETURNING * INTO installed;
  END IF;
  IF installed.cluster <> cluster_id THEN
    RAISE 'the outbox belongs to Cashe cluster %, not %. If that cluster is gone, run: %',
      installed.cluster, cluster_id, 'npx cashe-postgres release';
  END IF;
  SELECT * INTO known FROM cashe.state;
  IF NOT FOUND THEN
    -- A prepared transaction survives a crash, but its rows in the outbox do not.
    INSERT INTO cashe.state (id, horizon)
    VALUES (installed.id, (SELECT pg_current_xact_id() FROM pg_prepared_xacts LIMIT 1))
    ON CONFLICT DO NOTHING;
    SELECT * INTO known FROM cashe.state;
  END IF;
  -- The schema cannot have changed if no transaction has ended since the caller's last check.
  IF (checks_schema AND began IS DISTINCT FROM checked) OR known.fingerprint IS NULL
    OR pg_snapshot_xmax(last_snapshot) > pg_snapshot_xmax(pg_current_snapshot())
  THEN
    checked := began;
    latest := cashe.fingerprint();
    UPDATE cashe.state SET id = installed.id, fingerprint = latest,
      epoch = DEFAULT, is_flushed = false
    WHERE fingerprint IS DISTINCT FROM latest;
  END IF;
  IF skips <> known.skipped THEN
    UPDATE cashe.state SET skipped = skips, horizon = greatest(horizon, pg_current_xact_id())
    WHERE is_only;
  ELSIF known.horizon IS NOT NULL THEN
    UPDATE cashe.state SET horizon = NULL, epoch = DEFAULT, is_flushed = false
    WHERE horizon <= pg_snapshot_xmin(pg_current_snapshot())
      -- After a dump was restored, the horizon is a transaction id of another server.
      OR horizon > pg_snapshot_xmax(pg_current_snapshot());
  END IF;
  SELECT * INTO known FROM cashe.state;
  IF known.epoch IS DISTINCT FROM last_epoch THEN last_snapshot := '1:1:'; END IF;
  RETURN (
    WITH changes AS (
      SELECT * FROM cashe.outbox WHERE xid >= pg_snapshot_xmax(last_snapshot)
      UNION ALL
      SELECT * FROM cashe.outbox WHERE xid = ANY (ARRAY(SELECT pg_snapshot_xip(last_snapshot))))
    SELECT json_build_object(
      'id', installed.id, 'epoch', known.epoch, 'snapshot', pg_current_snapshot()::text,
      'checked', checked, 'mustFlush', NOT known.is_flushed OR known.horizon IS NOT NULL,
      'transactions', ARRAY(SELECT DISTINCT xid FROM changes)::text,
      'tables', ARRAY(
        SELECT json_build_object('name', cashe.tag_name(relid), 'digests', CASE
          WHEN bool_and(digests IS NOT NULL) AND count(*) <= ${DIGESTS_PER_TABLE_MAX}
          THEN array_remove(array_agg(digest), NULL) END)
        FROM changes LEFT JOIN unnest(digests) digest ON true GROUP BY relid)));
END $$;

-- Forgets changes that have been invalidated.
CREATE OR REPLACE FUNCTION cashe.acknowledge(
  cluster_id text, seen_epoch uuid, transactions xid8[]
) RETURNS void ${AS_OWNER} ${BY_INDEX} AS $$ BEGIN
  IF NOT EXISTS (SELECT FROM cashe.installation, cashe.state
    WHERE cluster = cluster_id AND epoch = seen_epoch) THEN RETURN; END IF;
  DELETE FROM cashe.outbox WHERE ctid = ANY (ARRAY(
    SELECT ctid FROM cashe.outbox WHERE xid = ANY (transactions) FOR UPDATE SKIP LOCKED));
  UPDATE cashe.state SET is_flushed = true WHERE epoch = seen_epoch AND NOT is_flushed;
  -- setval writes to the WAL, so it is not called every time.
  PERFORM setval('cashe.pending', 1) FROM cashe.pending WHERE last_value > 1000;
  PERFORM set_config('synchronous_commit', 'off', true);
END $$;

-- What a query's result depends on besides its text and the tables. It runs as the caller.
CREATE OR REPLACE FUNCTION cashe.session() RETURNS json LANGUAGE plpgsql STABLE AS $$
DECLARE
  known record;
  has_temporary boolean := false;
BEGIN
  IF pg_is_in_recovery() THEN RETURN 'null'; END IF;
  SELECT id, epoch INTO known FROM cashe.state;
  IF pg_my_temp_schema() <> 0 THEN
    has_temporary := EXISTS (SELECT FROM pg_catalog.pg_depend
      WHERE refclassid = 'pg_catalog.pg_namespace'::regclass AND refobjid = pg_my_temp_schema());
  END IF;
  RETURN json_build_object('id', known.id, 'epoch', known.epoch, 'hasTemporary', has_temporary,
    'settings', json_build_object('role', current_user,
      ${[
        'search_path',
        'TimeZone',
        'DateStyle',
        'IntervalStyle',
        'extra_float_digits',
        'bytea_output',
        'client_encoding',
        'standard_conforming_strings',
        'default_text_search_config',
        'transform_null_equals',
        'array_nulls',
        'lc_monetary',
        'lc_numeric',
        'lc_time',
      ]
        .map((name) => `'${name}', current_setting('${name}')`)
        .join(',\n      ')}));
END $$;
`;
