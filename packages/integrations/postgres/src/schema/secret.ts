/**
 * The secret from which all keys are derived. `pg_dump` must be able to read every table, sequence
 * and function, and scripts refresh or drop every materialized view. So the secret is in the
 * statistics of an empty index, which PostgreSQL shows only to the owner. ANALYZE keeps the
 * statistics of an index without rows, and no query plan reveals those of a partial index.
 *
 * If the secret is lost, as in a restore, the next epoch creates another.
 */
import { createSql } from './relations.js';

/** The planner evaluates this call, and plans again if the secret is replaced. */
export const PLANNED_SECRET = "cashe.planned_secret('cashe.secret')";
/** For functions whose plans hold a key. */
export const NO_PRINTED_PLANS = 'SET debug_print_plan = off';

/** A key for one purpose, as 32 hexadecimal digits. It does not reveal the other keys. */
export const keySql = (purpose: 'digest' | 'mask' | 'flag', secret: string): string =>
  `left(encode(sha256(decode('${purpose}' || ${secret}, 'escape')), 'hex'), 32)`;

/** A constant in the plan, unless the planner's snapshot had no secret yet. */
export const withSecret = (expression: (secret: string) => string): string =>
  `coalesce(${expression(PLANNED_SECRET)},\n    ${expression('cashe.stored_secret()')})`;

const INDEX = 'ON cashe.log_marks (cashe.random_secret(relid)) WHERE relid = 0';

export const secretSql: string = `
CREATE OR REPLACE FUNCTION cashe.random_secret(unused oid) RETURNS uuid
LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN RETURN pg_catalog.gen_random_uuid(); END $$;

-- Searches for unused indexes skip unique ones.
${createSql('UNIQUE INDEX', 'secret', INDEX)}
-- NULL after a restore.
CREATE OR REPLACE FUNCTION cashe.stored_secret() RETURNS text LANGUAGE plpgsql STABLE AS $$ BEGIN
  RETURN (SELECT translate(histogram_bounds::text, '{-,}', '') FROM pg_stats
    WHERE schemaname = 'cashe' AND tablename = 'secret');
END $$;

CREATE OR REPLACE FUNCTION cashe.ensure_secret() RETURNS void LANGUAGE plpgsql AS $$ BEGIN
  IF cashe.stored_secret() IS NOT NULL THEN RETURN; END IF;
  DELETE FROM cashe.log_marks;
  INSERT INTO cashe.log_marks VALUES (0, '0'), (0, '0');
  ANALYZE cashe.log_marks;
  DELETE FROM cashe.log_marks;
  -- This makes all connections plan again after the commit.
  ALTER INDEX cashe.secret RESET (fillfactor);
END $$;

CREATE OR REPLACE FUNCTION cashe.planned_secret(source regclass) RETURNS text
LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN RETURN cashe.stored_secret(); END $$;

CREATE OR REPLACE FUNCTION cashe.secret_id(secret text) RETURNS text
LANGUAGE sql IMMUTABLE RETURN left(encode(sha256(decode(secret, 'hex')), 'hex'), 8);
`;
