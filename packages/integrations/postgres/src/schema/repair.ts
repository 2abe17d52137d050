/** Installs, upgrades or repairs the schema. All three bring it to the state of `objects.ts`. */
import { HAS_FORMAT_1 } from './format-1.js';
import { lockAllSql } from './locks.js';
import { damageSql, INSTALLED_REVISION, INSTALLER, objectsSql, REVISION } from './objects.js';
import { rangeSql } from './relations.js';
import { closeNewRelationsSql, ON_SEARCH_PATH, POOL_ROLES } from './rights.js';
import { callerSetting, LOCK_INSTALLATION } from './sql.js';
import { rewriteRecordersSql } from './tracking.js';

/** Leaves the block if there is nothing to do. Otherwise it looks again, under the lock. */
const inspectSql = `
FOR pass IN 1 .. 2 LOOP
  installer := ${INSTALLER};
  revision := CASE WHEN NOT ${HAS_FORMAT_1} THEN ${INSTALLED_REVISION} END;
  IF NOT pg_has_role(installer, 'USAGE') THEN
    IF NOT has_schema_privilege('cashe', 'USAGE') OR revision IS NOT NULL AND EXISTS (
      SELECT FROM pg_proc WHERE pronamespace = to_regnamespace('cashe') AND proname = 'track'
        AND NOT has_function_privilege(oid, 'EXECUTE'))
    THEN
      RAISE insufficient_privilege USING MESSAGE = format(
        'the schema "cashe" belongs to %s, who must run: npx cashe-postgres install --role %s',
        installer::regrole, current_user);
    END IF;
    -- Any revision can track a second owner's tables.
    EXIT schema WHEN revision IS NOT NULL;
    RAISE insufficient_privilege USING MESSAGE = format(
      'the schema "cashe" is outdated: run npx cashe-postgres install as %s first',
      installer::regrole);
  END IF;
  EXIT schema WHEN revision > ${REVISION};
  IF installer IS NOT NULL THEN
    damage := (SELECT jsonb_agg(faults) FROM (${damageSql('installer')}) faults);
  END IF;
  EXIT schema WHEN revision = ${REVISION} AND damage IS NULL;
  ${LOCK_INSTALLATION};
END LOOP;`;

const createSchemaSql = `
IF installer IS NULL THEN
  IF to_regnamespace('cashe') IS NULL THEN
    CREATE SCHEMA cashe;
  ELSIF EXISTS (SELECT FROM pg_depend WHERE refclassid = 'pg_namespace'::regclass
      AND refobjid = to_regnamespace('cashe') AND deptype = 'n') THEN
    RAISE 'the schema "cashe" already holds other objects: rename it first';
  END IF;
  IF 'cashe' = ANY (current_schemas(false)) THEN
    RAISE '${ON_SEARCH_PATH}', quote_ident(current_user);
  END IF;
END IF;`;

const FAULTS = 'jsonb_to_recordset(damage) AS (kind text, oid oid, fault text, object text)';

const restoreRightsSql = `
FOR broken IN SELECT * FROM ${FAULTS}
  WHERE fault IN ('owner', 'rights') ORDER BY kind <> 'SCHEMA', fault
LOOP
  BEGIN
    EXECUTE CASE broken.fault
      WHEN 'owner' THEN format('ALTER %s %s OWNER', broken.kind, broken.object)
      ELSE format('GRANT ALL ON %s %s', regexp_replace(broken.kind, '.*VIEW', ''), broken.object)
    END || ' TO ' || installer::regrole;
  EXCEPTION WHEN insufficient_privilege THEN
    RAISE insufficient_privilege USING MESSAGE = format(
      '%s must belong to %s: change its owner, or run install as a member of both roles',
      broken.object, installer::regrole);
  END;
END LOOP;`;

/**
 * In the order of pools and writers. The tables stay readable, so a running dump is no obstacle.
 * LOCK does not accept the other kinds, but an ALTER that changes nothing does.
 */
const OWN_LOCKS = `ARRAY(SELECT format(CASE relkind
      WHEN 'r' THEN 'LOCK cashe.%I IN SHARE ROW EXCLUSIVE MODE'
      ELSE 'ALTER TABLE cashe.%I OWNER TO %s' END, relname, relowner::regrole)
    FROM unnest('{log_state,log_gap,log_rows,log,log_marks,secret,tracked,log_triggers,recorders,
      possible_keys,trackable}'::name[]) WITH ORDINALITY wanted (relname, n)
    JOIN pg_class USING (relname)
    WHERE relnamespace = 'cashe'::regnamespace AND relkind <> 'i' ORDER BY n)`;

const dropAlteredSql = `
FOR broken IN SELECT * FROM ${FAULTS}
  WHERE fault = 'shape' AND kind <> 'FUNCTION'
LOOP
  IF broken.kind = 'SEQUENCE' THEN
    -- Waiting writers of an earlier release need the same sequence afterwards.
    BEGIN
      EXECUTE format('ALTER SEQUENCE %1$s AS bigint %2$s NO MAXVALUE RESTART;
        ALTER SEQUENCE %1$s SET LOGGED', broken.object, ${rangeSql('broken.object')});
      CONTINUE;
    EXCEPTION WHEN internal_error THEN
      -- The promotion of a standby has left it unreadable.
    END;
  ELSIF broken.kind = 'TABLE' AND NOT EXISTS (
    SELECT FROM pg_class c JOIN pg_attribute ON attrelid = c.oid
    WHERE c.oid = broken.oid AND (relpersistence = 'u' OR atttypid = 'xid8'::regtype))
  THEN
    RAISE 'move % to another schema, and try again', broken.object;
  END IF;
  EXECUTE format('DROP %s IF EXISTS %s CASCADE', broken.kind, broken.object);
END LOOP;
-- Functions of earlier releases.
FOR one IN SELECT oid::regprocedure FROM pg_proc WHERE pronamespace = 'cashe'::regnamespace
  AND proname IN ('covers_table', 'revoke_restored', 'has_hidden_rows', 'can_add_triggers',
    'revoke_log', 'revoke_all', 'allow_dumps', 'identity', 'session', 'assign', 'acknowledge')
LOOP
  EXECUTE 'DROP FUNCTION ' || one;
END LOOP;`;

/**
 * `tableLocks` is SQL for the locks that the rest of the transaction needs. They cannot be taken
 * later, when writers hold those tables and wait for the log.
 */
export const repairSql = (tableLocks: string): string => `
IF current_setting('server_version_num')::integer < 150000 THEN
  RAISE 'Cashe needs PostgreSQL 15 or later';
END IF;
<<schema>> DECLARE
  caller_path text := ${callerSetting('search_path')};
  caller_role text := current_setting('role');
  installer oid;
  revision integer;
  damage jsonb;
  broken record;
  table_locks text[];
  allowed text[];
  existing oid[];
  one text;
BEGIN
${inspectSql}${createSchemaSql}${restoreRightsSql}
BEGIN
  table_locks := ${tableLocks};
EXCEPTION WHEN undefined_function OR undefined_table THEN
  -- The schema is too incomplete to say which tables need triggers.
END;
PERFORM set_config('search_path', 'pg_catalog, pg_temp', true);
${lockAllSql(`table_locks || ${OWN_LOCKS}`)}
-- All objects have one owner, no matter which role upgrades them.
IF pg_get_userbyid(installer) <> current_user THEN
  PERFORM set_config('role', pg_get_userbyid(installer), true);
END IF;
allowed := ${POOL_ROLES};
${dropAlteredSql}
existing := ARRAY(SELECT oid FROM pg_class WHERE relnamespace = 'cashe'::regnamespace);
${objectsSql}
${rewriteRecordersSql}
-- This ends the epoch, and removes the digests of release 0.11.0, which are not masked.
DELETE FROM cashe.log;
${closeNewRelationsSql('existing')}
PERFORM cashe.ensure_secret(), cashe.set_rights(true);
PERFORM cashe.allow(name) FROM unnest(allowed) name;
PERFORM set_config('search_path', caller_path, true);
IF current_setting('role') <> caller_role THEN
  PERFORM set_config('role', caller_role, true);
END IF;
END schema;
`;
