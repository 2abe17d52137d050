/**
 * The migration from format 1, which release 0.10.0 installed. Every installation has what remains
 * of its objects, so that one repair serves all. They are never dropped: that would wait for
 * running dumps, and stop a subscriber whose publisher still has format 1. If `read` has been
 * dropped, `poll` also shows that the schema is Cashe's, and which roles may use it.
 */
import { createSql } from './relations.js';
import { SAFE_PATH } from './sql.js';

/** True before the migration, and after the migration of format 1 has run again. */
export const HAS_FORMAT_1 = `EXISTS (SELECT FROM pg_proc WHERE proname = 'poll'
  AND pronamespace = to_regnamespace('cashe') AND prosrc LIKE '%cashe.outbox%')`;

const tablesSql = `
${createSql(
  'UNLOGGED TABLE',
  'installation',
  `(
    is_only boolean PRIMARY KEY DEFAULT true CHECK (is_only), format integer NOT NULL DEFAULT 1,
    id text NOT NULL DEFAULT '', secret text NOT NULL DEFAULT '', cluster text)`,
)}
${createSql(
  'UNLOGGED TABLE',
  'state',
  `(
    is_only boolean PRIMARY KEY DEFAULT true CHECK (is_only), id text NOT NULL,
    epoch uuid NOT NULL DEFAULT gen_random_uuid(), is_flushed boolean NOT NULL DEFAULT false,
    fingerprint text, skipped bigint NOT NULL DEFAULT 0, horizon xid8)`,
)}
${createSql(
  'UNLOGGED TABLE',
  'outbox',
  `(xid xid8 NOT NULL, relid oid NOT NULL, digests text[])
    WITH (vacuum_truncate = false)`,
)}
${createSql('SEQUENCE', 'pending', 'MINVALUE 0')}
${createSql('SEQUENCE', 'skipped', 'MINVALUE 0')}
IF (SELECT relpersistence FROM pg_class WHERE oid = 'cashe.installation'::regclass) = 'p' THEN
  -- It is kept, because a publisher of format 1 may still send its changes.
  BEGIN
    ALTER TABLE cashe.installation SET UNLOGGED;
  EXCEPTION WHEN lock_not_available OR object_not_in_prerequisite_state THEN
    RAISE WARNING 'cashe.installation is still a logged table: %', SQLERRM;
  END;
END IF;

-- Keeps the pools of format 1 uncached even if their migration replaces the functions below.
CREATE OR REPLACE FUNCTION cashe.keep_flushing() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  NEW.id := 'retired';
  NEW.is_flushed := false;
  RETURN NEW;
END $$;
CREATE OR REPLACE TRIGGER keep_flushing BEFORE INSERT OR UPDATE ON cashe.state
FOR EACH ROW EXECUTE FUNCTION cashe.keep_flushing();
UPDATE cashe.state SET is_flushed = false WHERE is_only;

CREATE OR REPLACE FUNCTION cashe.discard_row() RETURNS trigger
LANGUAGE plpgsql AS $$ BEGIN RETURN NULL; END $$;
`;

/** The digests of format 1 have no key, so all roles may read its outbox only if it stays empty. */
export const IS_OUTBOX_CLOSED = `EXISTS (SELECT FROM pg_trigger
  WHERE tgrelid = 'cashe.outbox'::regclass AND tgname = 'keep_empty' AND tgenabled IN ('O', 'A'))`;

/** It waits for writers of format 1, so it runs after their triggers have been replaced. */
export const closeOutboxSql: string = `IF NOT ${IS_OUTBOX_CLOSED} THEN
    BEGIN
      CREATE OR REPLACE TRIGGER keep_empty BEFORE INSERT ON cashe.outbox
      FOR EACH ROW EXECUTE FUNCTION cashe.discard_row();
      ALTER TABLE cashe.outbox ENABLE ALWAYS TRIGGER keep_empty;
      DELETE FROM cashe.outbox;
    EXCEPTION WHEN lock_not_available THEN
      RAISE WARNING 'cashe.outbox is still in use: run npx cashe-postgres install again';
    END;
  END IF;`;

/**
 * Statements for a block that has declared `one text`. They empty the old trigger functions before
 * the migration replaces the triggers. Those functions stay, because old dumps of single tables
 * refer to them, and so do the tables, because the migration of 0.10.0 fails without them. `poll`
 * fails, so that a pool of 0.10.0 cannot take the empty outbox for a database without changes.
 */
export const retireFormat1Sql: string = `${tablesSql}
-- This repairs all tables at once, without a lock on any.
FOR one IN SELECT oid::regprocedure FROM pg_proc
  WHERE pronamespace = 'cashe'::regnamespace AND starts_with(proname, 'record_')
LOOP
  EXECUTE format(
    'CREATE OR REPLACE FUNCTION %s RETURNS trigger LANGUAGE plpgsql AS %L',
    one, 'BEGIN RETURN NULL; END');
END LOOP;

CREATE OR REPLACE FUNCTION cashe.poll(
  cluster_id text, checks_schema boolean, last_epoch uuid, last_snapshot pg_snapshot, checked text
) RETURNS json LANGUAGE plpgsql ${SAFE_PATH} AS $$ BEGIN
  RAISE 'the schema "cashe" needs a newer release of @cashe/postgres';
END $$;
`;
