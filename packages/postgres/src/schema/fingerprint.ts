/** Notices DDL without an event trigger, which would need a superuser. */
import { SAFE_PATH } from './sql.js';

export const fingerprintSql: string = `
-- Changes with any DDL that could change a result. A catalog row gets a new xmin with each update,
-- so a trigger that was disabled and enabled again counts too.
CREATE OR REPLACE FUNCTION cashe.catalog_fingerprint() RETURNS text
LANGUAGE plpgsql STABLE ${SAFE_PATH} SET jit = off AS $$ BEGIN RETURN (
  WITH triggers AS (SELECT oid, version, relid FROM cashe.log_triggers),
  own AS (
    SELECT oid, xmin AS version, relname, relkind, relispartition, relhassubclass,
      oid IN (SELECT relid FROM triggers) AS is_tracked
    FROM pg_class WHERE oid >= 16384 AND relpersistence <> 't' AND relkind NOT IN ('i', 'I', 't')),
  parents AS MATERIALIZED (
    SELECT DISTINCT ARRAY(SELECT attname FROM pg_attribute
      WHERE attrelid = own.oid AND attnum > 0 AND NOT attisdropped) AS names
    FROM own WHERE is_tracked AND (relhassubclass OR relkind = 'p')),
  -- A table that was a child for a moment keeps the only trace of that, in its own catalog rows.
  possible_children AS (
    SELECT oid FROM own WHERE CASE
      WHEN NOT is_tracked AND NOT relispartition AND relkind IN ('r', 'p', 'f')
        AND EXISTS (TABLE parents)
      THEN EXISTS (SELECT FROM parents WHERE names <@ ARRAY(
        SELECT attname FROM pg_attribute WHERE attrelid = own.oid AND attnum > 0)) END),
  -- An untracked relation also matters if it can hide another of the same name.
  relations AS (SELECT * FROM own
    WHERE relname IN (SELECT relname FROM own WHERE relkind IN ('v', 'c') OR is_tracked)
      OR oid IN (TABLE possible_children) OR oid = 'cashe.secret'::regclass)
  SELECT sum(hashtextextended(version::text, oid::bigint))::text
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
    UNION ALL SELECT oid, xmin FROM pg_enum) versions);
END $$;
`;
