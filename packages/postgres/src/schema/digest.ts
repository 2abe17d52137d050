/** What the triggers write to the log in place of a value, in SQL and in JavaScript. */
import { createHash } from 'node:crypto';
import { literal, SAFE_PATH } from './sql.js';

/** In the log, a column's name follows this many characters of its value's digest. */
export const DIGEST_CHARACTERS = 16;
/** All values that take more bytes, quoted and in UTF-8, have one digest. */
export const VALUE_BYTES_MAX = 1_000;
/** A value that is stored in more bytes is that long in any encoding, so a trigger need not read it. */
export const STORED_BYTES_MAX = 2_100;

/** `value` is the text that PostgreSQL prints, and `secret` is from `cashe.describe()`. */
export function digestOf(value: string, secret: string): string {
  const quoted = literal(value);
  return createHash('sha256')
    .update(Buffer.byteLength(quoted) > VALUE_BYTES_MAX ? secret : secret + quoted)
    .digest('hex')
    .slice(0, DIGEST_CHARACTERS);
}

/**
 * The planner evaluates these calls, and plans again when a relation that they name changes. They
 * fail unless the log has its index, which a restore creates last and drops first.
 */
const SECRET = "cashe.current_secret('cashe.secret'::regclass, 'cashe.log_xid'::regclass)";

export const digestSql: string = `
-- NULL after only the definitions were restored.
CREATE OR REPLACE FUNCTION cashe.current_secret(source regclass, log_index regclass) RETURNS text
LANGUAGE plpgsql IMMUTABLE ${SAFE_PATH} AS $$ BEGIN
  IF pg_relation_size(source) = 0 THEN RETURN NULL; END IF;
  RETURN (SELECT secret FROM cashe.secret);
END $$;

CREATE OR REPLACE FUNCTION cashe.secret_id(secret text) RETURNS text
LANGUAGE sql IMMUTABLE RETURN left(encode(sha256(decode(secret, 'hex')), 'hex'), 8);

-- Takes each column's old and new value, quoted, or '' for a long one. Returns the id of the secret
-- and the digests. Only trigger functions call it, and they have set the search path.
CREATE OR REPLACE FUNCTION cashe.digests(names text[], quoted text[]) RETURNS text[]
LANGUAGE plpgsql STABLE SET debug_print_plan = off AS $$
DECLARE
  digests text[] := ARRAY[cashe.secret_id(${SECRET})];
  bytes bytea;
BEGIN
  FOR n IN 1 .. cardinality(quoted) LOOP
    CONTINUE WHEN quoted[n] = 'NULL' OR n % 2 = 0 AND quoted[n] = quoted[n - 1];
    bytes := convert_to(quoted[n], 'UTF8');
    digests := digests || (left(encode(sha256(decode(${SECRET}, 'escape')
        || CASE WHEN length(bytes) > ${VALUE_BYTES_MAX} THEN '' ELSE bytes END), 'hex'),
      ${DIGEST_CHARACTERS}) || names[(n + 1) / 2]);
  END LOOP;
  RETURN digests;
END $$;
`;
