/** Which roles may use the schema. See docs/internals/postgres.md#the-schema. */
import { closeOutboxSql, IS_OUTBOX_CLOSED } from './format-1.js';
import { AS_OWNER, LOCK_INSTALLATION, OWNER, SAFE_PATH } from './sql.js';

/** By default, a schema comes first on the search path of the role that has its name. */
export const ON_SEARCH_PATH =
  'the schema "cashe" must not be on the search path: run ALTER ROLE % SET search_path = public';

/** For pools, for owners who track their own tables, and for the pools of format 1. */
const GRANTED_FUNCTIONS = `'{read,maintain,describe,end_epoch,revision,allow,secure,log_size,
  track,untrack,track_keys,tables_to_track,prepare,tidy,recorder_of,recorder_source,keys_of,
  is_up_to_date,poll}'::name[]`;
const VIEWS = ['recorders', 'log_triggers', 'possible_keys', 'tracked', 'trackable'];
/** The views show only the catalog, and the log's digests are masked. */
const READABLE = `'{${VIEWS},
  log,log_marks,log_state,log_rows,log_gap,installation,state,outbox,pending,skipped}'::name[]`;
const FUNCTIONS = "pg_proc WHERE oid >= 16384 AND pronamespace = 'cashe'::regnamespace";
const GRANTEE = "CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END";
const FUNCTION_RIGHTS = "aclexplode(coalesce(proacl, acldefault('f', proowner)))";

/** A restore without privileges makes all functions public, unlike `--role public`. */
const IS_RESTORED = `EXISTS (SELECT FROM ${FUNCTIONS} AND proname = 'stored_secret'
  AND has_function_privilege('public', oid, 'EXECUTE'))`;

/** The roles that have been allowed, in any format. */
export const POOL_ROLES: string = `ARRAY(
  SELECT DISTINCT CASE grantee WHEN 0 THEN 'public' ELSE pg_get_userbyid(grantee) END
  FROM pg_proc, aclexplode(proacl)
  WHERE pronamespace = 'cashe'::regnamespace AND proname IN ('poll', 'read')
    AND grantee <> proowner AND (grantee <> 0 OR NOT ${IS_RESTORED}))`;

/** Default privileges may let a role read a new relation, but not forge the log. */
export const closeNewRelationsSql = (existing: string): string => `
FOR one IN SELECT DISTINCT
    format('REVOKE ALL ON %1$s FROM %2$s; GRANT SELECT ON %1$s TO %2$s', oid::regclass, ${GRANTEE})
  FROM pg_class, aclexplode(relacl)
  WHERE relnamespace = 'cashe'::regnamespace AND oid <> ALL (${existing}) AND grantee <> relowner
  ORDER BY 1
LOOP
  EXECUTE one;
END LOOP;`;

/** A role that would have the schema on its search path if it could use it. */
const NAMESAKE = `(SELECT oid FROM pg_roles
  WHERE rolname = 'cashe' AND coalesce(rolconfig::text, '') !~ 'search_path=')`;

export const rightsSql: string = `
-- The statements that correct the rights. A new function is public until they have run.
CREATE OR REPLACE FUNCTION cashe.corrections(has_new_functions boolean) RETURNS SETOF text
LANGUAGE plpgsql ${SAFE_PATH} SET jit = off AS $$
DECLARE
  namesake oid := ${NAMESAKE};
BEGIN
  RETURN QUERY
  SELECT format('REVOKE ALL ON FUNCTION %s FROM %s CASCADE', oid::regprocedure, ${GRANTEE})
  FROM pg_proc, ${FUNCTION_RIGHTS}
  WHERE oid >= 16384 AND grantee <> proowner AND proowner = ${OWNER} AND CASE
    WHEN prorettype = 'trigger'::regtype AND proname NOT IN ('guard', 'discard_row')
    THEN grantee = 0
      AND oid IN (SELECT function FROM cashe.recorders WHERE header ->> 'partitioned' = 'false')
    ELSE pronamespace = 'cashe'::regnamespace AND (proname <> ALL (${GRANTED_FUNCTIONS})
      OR grantee = 0 AND (has_new_functions OR ${IS_RESTORED})) END;
  -- For cashe-postgres check.
  RETURN QUERY SELECT format('GRANT EXECUTE ON FUNCTION %s TO pg_read_all_data', oid::regprocedure)
  FROM ${FUNCTIONS} AND proname IN ('is_up_to_date', 'keys_of', 'log_size')
    AND 'pg_read_all_data'::regrole NOT IN (SELECT grantee FROM aclexplode(proacl));
  -- pg_dump fails on a table that it cannot read.
  RETURN QUERY SELECT format('GRANT SELECT ON %s TO PUBLIC', oid::regclass) FROM pg_class
  WHERE relnamespace = 'cashe'::regnamespace AND relname = ANY (${READABLE})
    AND NOT has_table_privilege('public', oid, 'SELECT')
    AND (relname <> 'outbox' OR ${IS_OUTBOX_CLOSED});
  IF NOT has_schema_privilege('cashe', 'USAGE WITH GRANT OPTION') THEN RETURN; END IF;
  IF has_schema_privilege('public', 'cashe', 'USAGE') THEN
    -- The namesake was created later. It keeps the schema if its pools may be using it.
    IF NOT has_new_functions
      AND NOT has_function_privilege(namesake, to_regproc('cashe.read'), 'EXECUTE')
    THEN
      RETURN NEXT 'REVOKE USAGE ON SCHEMA cashe FROM PUBLIC';
    END IF;
  ELSIF namesake IS NULL THEN
    RETURN NEXT 'GRANT USAGE ON SCHEMA cashe TO PUBLIC';
  ELSE
    RETURN QUERY SELECT format('GRANT USAGE ON SCHEMA cashe TO %I', rolname) FROM pg_roles
    WHERE oid >= 16384 AND NOT has_schema_privilege(oid, 'cashe', 'USAGE')
      AND (NOT pg_has_role(namesake, oid, 'USAGE')
        OR has_schema_privilege(namesake, 'cashe', 'USAGE'))
      AND oid IN (SELECT grantee
        FROM pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner))) WHERE relkind = 'r'
        UNION ALL SELECT (aclexplode(proacl)).grantee FROM ${FUNCTIONS} AND proname = 'read')
    ORDER BY rolname;
  END IF;
END $$;

CREATE OR REPLACE FUNCTION cashe.set_rights(has_new_functions boolean) RETURNS void
LANGUAGE plpgsql AS $$ BEGIN
  IF NOT EXISTS (SELECT FROM cashe.corrections(has_new_functions)) THEN RETURN; END IF;
  -- Another migration may hold this lock, and make the same corrections.
  ${LOCK_INSTALLATION};
  EXECUTE array_to_string(ARRAY(SELECT cashe.corrections(has_new_functions)), ';');
  -- If PUBLIC has just lost the schema, single roles need it instead.
  EXECUTE array_to_string(ARRAY(SELECT cashe.corrections(false)), ';');
END $$;

CREATE OR REPLACE FUNCTION cashe.allow(role_name text) RETURNS void
LANGUAGE plpgsql ${SAFE_PATH} AS $$
DECLARE
  role oid := CASE role_name WHEN 'public' THEN 0 ELSE quote_ident(role_name)::regrole::oid END;
BEGIN
  -- This comes first, because it may revoke the grants to PUBLIC.
  IF pg_has_role(${OWNER}, 'USAGE') THEN PERFORM cashe.set_rights(false); END IF;
  IF role = ${NAMESAKE} THEN RAISE '${ON_SEARCH_PATH}', role_name; END IF;
  IF has_schema_privilege(role_name, 'cashe', 'USAGE') AND NOT EXISTS (
    SELECT FROM ${FUNCTIONS} AND proname = ANY (${GRANTED_FUNCTIONS})
      AND role NOT IN (SELECT grantee FROM aclexplode(proacl)))
  THEN
    RETURN;
  END IF;
  IF NOT pg_has_role(${OWNER}, 'USAGE') THEN
    RAISE insufficient_privilege USING MESSAGE =
      format('only the role %s can let %I use the schema "cashe"', ${OWNER}::regrole, role_name);
  END IF;
  EXECUTE format('GRANT USAGE ON SCHEMA cashe TO %1$I;
    GRANT SELECT ON ${VIEWS.map((name) => `cashe.${name}`).join(', ')} TO %1$I;
    GRANT EXECUTE ON FUNCTION %2$s TO %1$I', role_name, (
      SELECT string_agg(oid::regprocedure::text, ', ')
      FROM ${FUNCTIONS} AND proname = ANY (${GRANTED_FUNCTIONS})));
END $$;

CREATE OR REPLACE FUNCTION cashe.secure() RETURNS void ${AS_OWNER} AS $$ BEGIN
  ${closeOutboxSql}
  PERFORM cashe.set_rights(false);
END $$;

CREATE OR REPLACE FUNCTION cashe.log_size() RETURNS bigint STABLE ${AS_OWNER} AS $$ BEGIN
  IF pg_is_in_recovery() THEN RETURN 0; END IF;
  RETURN (SELECT count(*) FROM cashe.log);
END $$;
`;
