/** Which roles may use the schema. See docs/internals/postgres-schema.md. */
import { AS_OWNER, LOCK_INSTALLATION, OWNER, SAFE_PATH } from './sql.js';

/** By default, a schema comes first on the search path of the role that has its name. */
export const ON_SEARCH_PATH =
  'the schema "cashe" must not be on the search path: run ALTER ROLE % SET search_path = public';

/** For pools, for owners who track their own tables, and for the pools of format 1. */
const GRANTED_FUNCTIONS = `'{read,maintain,describe,end_epoch,revision,allow,secure,log_size,
  track,untrack,track_keys,tables_to_track,prepare,tidy,recorder_of,recorder_source,keys_of,
  is_up_to_date,identity,assign,poll,acknowledge,session}'::name[]`;
const GRANTED_VIEWS =
  'cashe.recorders, cashe.log_triggers, cashe.possible_keys, cashe.tracked, cashe.trackable';
const READ = "'cashe.read(pg_snapshot, xid8, oid[], boolean)'::regprocedure";
const canRead = (role: string): string => `(has_schema_privilege(${role}, relnamespace, 'USAGE')
  AND has_table_privilege(${role}, c.oid, 'SELECT'))`;

/** Takes back what default privileges or format 1 have granted. The views show only the catalog. */
export const revokeSql = `
PERFORM cashe.revoke_all('TABLE', oid::regclass::text, relowner, relacl) FROM pg_class
WHERE relnamespace = 'cashe'::regnamespace AND relkind IN ('r', 'm', 'S');
PERFORM cashe.revoke_all('FUNCTION', oid::regprocedure::text, proowner,
  coalesce(proacl, acldefault('f', proowner))) FROM pg_proc
WHERE pronamespace = 'cashe'::regnamespace AND prorettype <> 'trigger'::regtype;
-- For cashe-postgres check.
GRANT EXECUTE ON FUNCTION cashe.is_up_to_date, cashe.keys_of, cashe.log_size TO pg_read_all_data;
`;

export const rightsSql: string = `
CREATE OR REPLACE FUNCTION cashe.revoke_all(kind text, object text, owner oid, acl aclitem[])
RETURNS void LANGUAGE plpgsql ${SAFE_PATH} AS $$
DECLARE
  holder text;
BEGIN
  FOR holder IN SELECT DISTINCT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END
    FROM aclexplode(acl) WHERE grantee <> owner
  LOOP
    EXECUTE format('REVOKE ALL ON %s %s FROM %s CASCADE', kind, object, holder);
  END LOOP;
END $$;

-- A restore without privileges makes all functions public, and any restore applies default
-- privileges. This must run before a role is allowed, because it may revoke all grants.
CREATE OR REPLACE FUNCTION cashe.revoke_restored() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  one text;
BEGIN
  IF has_function_privilege('public', 'cashe.revoke_restored()', 'EXECUTE') THEN
    ${LOCK_INSTALLATION};
    -- Another migration may have held that lock.
    IF (SELECT coalesce(proacl, acldefault('f', proowner)) @> makeaclitem(0, proowner, 'EXECUTE',
      false) FROM pg_proc WHERE oid = 'cashe.revoke_restored'::regproc)
    THEN
      ${revokeSql}
    END IF;
  END IF;
  PERFORM cashe.revoke_all('TABLE', 'cashe.secret', relowner, relacl) FROM pg_class
  WHERE oid = 'cashe.secret'::regclass;
  FOR one IN SELECT function::regprocedure FROM cashe.recorders
    WHERE header ->> 'partitioned' = 'false'
      AND has_function_privilege('public', function, 'EXECUTE')
  LOOP
    EXECUTE format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', one);
  END LOOP;
END $$;

CREATE OR REPLACE FUNCTION cashe.allow(role_name text) RETURNS void
LANGUAGE plpgsql ${SAFE_PATH} AS $$ BEGIN
  IF pg_has_role(${OWNER}, 'USAGE') THEN PERFORM cashe.revoke_restored(); END IF;
  IF role_name = 'cashe' AND NOT EXISTS (
    SELECT FROM pg_roles WHERE rolname = role_name AND rolconfig::text ~ 'search_path=') THEN
    RAISE '${ON_SEARCH_PATH}', role_name;
  END IF;
  IF has_schema_privilege(role_name, 'cashe', 'USAGE') AND EXISTS (
    SELECT FROM pg_proc, aclexplode(proacl) WHERE oid = ${READ}
      AND grantee = CASE role_name WHEN 'public' THEN 0 ELSE to_regrole(quote_ident(role_name)) END)
  THEN
    RETURN;
  END IF;
  IF NOT pg_has_role(${OWNER}, 'USAGE') THEN
    RAISE insufficient_privilege USING MESSAGE =
      format('only the role %s can let %I use the schema "cashe"', ${OWNER}::regrole, role_name);
  END IF;
  EXECUTE format('GRANT USAGE ON SCHEMA cashe TO %1$I; GRANT SELECT ON ${GRANTED_VIEWS} TO %1$I;
    GRANT EXECUTE ON FUNCTION %2$s TO %1$I', role_name, (
      SELECT string_agg(oid::regprocedure::text, ', ') FROM pg_proc
      WHERE pronamespace = 'cashe'::regnamespace AND proname = ANY (${GRANTED_FUNCTIONS})));
  PERFORM cashe.revoke_log();
END $$;

-- Whether the log may get digests of rows that the role cannot read.
CREATE OR REPLACE FUNCTION cashe.has_hidden_rows(role oid) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$ BEGIN
  RETURN EXISTS (
    SELECT FROM cashe.log_triggers JOIN pg_class c ON c.oid = relid
    WHERE is_row AND NOT is_clone AND header ->> 'types' IS NOT NULL AND (NOT ${canRead('role')}
      OR relrowsecurity AND NOT (SELECT rolbypassrls FROM pg_roles WHERE oid = role)
        AND (relforcerowsecurity OR NOT pg_has_role(role, relowner, 'USAGE'))));
END $$;

-- Whether the role could put a trigger on a table that is not temporary.
CREATE OR REPLACE FUNCTION cashe.can_add_triggers(role oid) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$ BEGIN
  RETURN EXISTS (SELECT FROM pg_roles r WHERE CASE WHEN pg_has_role(role, r.oid, 'MEMBER') THEN
    has_database_privilege(r.oid, current_database(), 'CREATE')
    OR EXISTS (SELECT FROM pg_namespace n
      WHERE nspname !~ '^pg_temp_' AND has_schema_privilege(r.oid, n.oid, 'CREATE'))
    OR EXISTS (SELECT FROM pg_class c WHERE relpersistence <> 't'
      AND (relowner = r.oid OR has_table_privilege(r.oid, c.oid, 'TRIGGER'))) END);
END $$;

-- A role could test its guess of a hidden value with the secret, or by writing the value, which it
-- can also do in any table with a trigger of its own. A group's members count too.
CREATE OR REPLACE FUNCTION cashe.revoke_log() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  reader oid;
  tables oid[];
  functions oid[];
  homes oid[];
  partitioned boolean[];
BEGIN
  FOR reader IN SELECT DISTINCT grantee FROM pg_class, aclexplode(relacl)
    WHERE oid = 'cashe.log'::regclass AND grantee NOT IN (0, relowner)
  LOOP
    CONTINUE WHEN NOT cashe.has_hidden_rows(reader);
    tables := ARRAY(SELECT DISTINCT relid FROM cashe.log_triggers);
    SELECT array_agg(function), array_agg(pronamespace),
      array_agg(header ->> 'partitioned' = 'true')
    INTO functions, homes, partitioned
    FROM cashe.recorders JOIN pg_proc p ON p.oid = function WHERE header IS NOT NULL;
    IF EXISTS (SELECT FROM pg_roles r WHERE CASE
      WHEN NOT pg_has_role(r.oid, reader, 'MEMBER') OR pg_has_role(r.oid, ${OWNER}, 'USAGE')
      THEN false
      WHEN has_function_privilege(r.oid, ${READ}, 'EXECUTE')
        OR EXISTS (SELECT FROM unnest(tables) relid
          WHERE has_any_column_privilege(r.oid, relid, 'INSERT, UPDATE'))
        OR EXISTS (
          SELECT FROM unnest(functions, homes, partitioned) one (function, home, skips_temp)
          WHERE has_function_privilege(r.oid, function, 'EXECUTE')
            AND has_schema_privilege(r.oid, home, 'USAGE')
            AND (NOT skips_temp OR cashe.can_add_triggers(r.oid)))
      THEN cashe.has_hidden_rows(r.oid) END)
    THEN
      EXECUTE format('REVOKE SELECT ON cashe.log FROM %s CASCADE', reader::regrole);
    END IF;
  END LOOP;
END $$;

CREATE OR REPLACE FUNCTION cashe.allow_dumps(reader oid) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
  EXECUTE format('GRANT USAGE ON SCHEMA cashe TO %1$s; GRANT SELECT ON %2$s TO %1$s',
    reader::regrole, (SELECT string_agg(oid::regclass::text, ', ') FROM pg_class
      WHERE relnamespace = 'cashe'::regnamespace AND relkind IN ('r', 'S')
        AND relowner = ${OWNER}));
END $$;

CREATE OR REPLACE FUNCTION cashe.secure() RETURNS void ${AS_OWNER} SET jit = off AS $$
DECLARE
  tables oid[] := ARRAY(SELECT c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE relkind IN ('r', 'p') AND nspname !~ '^(pg_|(cashe|information_schema)$)');
  parents oid[] := ARRAY(SELECT DISTINCT roleid FROM pg_auth_members);
  reader oid;
BEGIN
  PERFORM cashe.revoke_restored();
  PERFORM cashe.revoke_log();
  -- pg_dump fails on a table that it cannot read. So roles that can read all others may read ours.
  FOR reader IN SELECT oid FROM pg_roles r
    -- The schema would enter the search path of a role with its name.
    WHERE oid >= 16384 AND rolname <> 'cashe' AND tables <> '{}'
      AND has_table_privilege(oid, tables[1], 'SELECT')
    -- Groups come first. A member's own grant would outlast its membership, and fail DROP ROLE.
    ORDER BY (SELECT count(*) FROM unnest(parents) parent
      WHERE parent <> r.oid AND pg_has_role(r.oid, parent, 'USAGE'))
  LOOP
    CONTINUE WHEN has_table_privilege(reader, 'cashe.log', 'SELECT')
      AND has_schema_privilege(reader, 'cashe', 'USAGE');
    CONTINUE WHEN EXISTS (SELECT FROM pg_class c WHERE oid = ANY (tables)
      AND NOT ${canRead('reader')})
      OR cashe.has_hidden_rows(reader);
    PERFORM cashe.allow_dumps(reader);
  END LOOP;
  -- Writers of format 1 that ran during the migration may have added digests without a key.
  IF EXISTS (TABLE cashe.outbox) THEN
    DELETE FROM cashe.outbox WHERE ctid = ANY (
      ARRAY(SELECT ctid FROM cashe.outbox FOR UPDATE SKIP LOCKED));
  END IF;
END $$;

CREATE OR REPLACE FUNCTION cashe.log_size() RETURNS bigint STABLE ${AS_OWNER} AS $$ BEGIN
  IF pg_is_in_recovery() THEN RETURN 0; END IF;
  RETURN (SELECT count(*) FROM cashe.log);
END $$;
`;
