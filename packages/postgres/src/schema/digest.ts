/** What the triggers write to the log in place of a value, in SQL and in JavaScript. */
import { hash } from 'node:crypto';
import { literal } from './sql.js';

/** In the log, a column's name follows this many characters of its value's digest. */
export const DIGEST_CHARACTERS = 16;
/** All values that take more bytes, quoted and in UTF-8, have the digest of NULL. */
export const VALUE_BYTES_MAX = 1_000;
/** A value that is stored in more bytes is that long in any encoding, and need not be read. */
export const STORED_BYTES_MAX = 2_100;

/** `value` is the text that PostgreSQL prints, and `secret` is from `cashe.describe()`. */
export function digestOf(value: string, secret: string): string {
  const quoted = literal(value);
  const text = secret + (Buffer.byteLength(quoted) > VALUE_BYTES_MAX ? 'NULL' : quoted);
  return hash('sha256', text, 'hex').slice(0, DIGEST_CHARACTERS);
}

/** The planner evaluates this call, and plans again if the secret is replaced. */
const SECRET = "cashe.planned_secret('cashe.secret')";
export const SECRET_ID: string = `cashe.secret_id(${SECRET})`;

/** The hash of a value that is quoted as by `format('%L')`. Its start is the digest. */
export const hashSql = (quoted: string): string =>
  `sha256(decode(${SECRET}, 'escape') || convert_to(${quoted}, 'UTF8'))`;
export const HASH_BYTES = 32;

export const secretSql: string = `
-- NULL after only the definitions were restored.
CREATE OR REPLACE FUNCTION cashe.stored_secret() RETURNS text LANGUAGE plpgsql STABLE AS $$ BEGIN
  IF pg_relation_size('cashe.secret') = 0 THEN RETURN NULL; END IF;
  RETURN (SELECT secret FROM cashe.secret);
END $$;

CREATE OR REPLACE FUNCTION cashe.planned_secret(source regclass) RETURNS text
LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN RETURN cashe.stored_secret(); END $$;

CREATE OR REPLACE FUNCTION cashe.secret_id(secret text) RETURNS text
LANGUAGE sql IMMUTABLE RETURN left(encode(sha256(decode(secret, 'hex')), 'hex'), 8);
`;
