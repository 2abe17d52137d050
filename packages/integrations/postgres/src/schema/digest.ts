/**
 * What the triggers write to the log in place of a value, in SQL and in JavaScript.
 *
 * A role that was named with `--role` can unmask only the digests of columns that it can select.
 * Tables with row-level security get no digests.
 */
import { hash } from 'node:crypto';
import { keySql, withSecret } from './secret.js';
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

/*
 * Every role can read the log, and pools have the key of the digests. So `log.hashes` is encrypted,
 * in cipher feedback mode: after a header, each digest is masked with a keyed hash of all bytes
 * before it. The header has the table, the secret's id and a nonce. That consists of random bytes,
 * which are a constant of the connection's plan, and the time, which costs less than more of those.
 */
const LABEL_BYTES = 8;
const HEADER_BYTES = LABEL_BYTES + 16;
const DIGEST_BYTES = DIGEST_CHARACTERS / 2;

const SECRET_ID = withSecret((secret) => `decode(cashe.secret_id(${secret}), 'hex')`);
const keyedHash = (purpose: 'digest' | 'mask', bytes: string): string =>
  `sha256(${withSecret((secret) => `decode(${keySql(purpose, secret)}, 'escape')`)} || ${bytes})`;
const firstBits = (bytes: string): string => `('x' || encode(${bytes}, 'hex'))::bit(64)`;
/** Masking twice restores the digest. */
const masked = (digest: string, before: string): string =>
  `int8send((${firstBits(digest)}\n    # ${firstBits(keyedHash('mask', before))})::bigint)`;

export const headerSql = (relid: string): string =>
  `oidsend(${relid}) || (${SECRET_ID}
    || substr(uuid_send(cashe.random_secret(0)), 9)) || timestamptz_send(clock_timestamp())`;

/** What follows `hashes` for a value that is quoted as by `format('%L')`. */
export const maskedDigestSql = (quoted: string): string =>
  masked(keyedHash('digest', `convert_to(${quoted}, 'UTF8')`), 'hashes');

/** True for a row of the log whose digests are for its table, and have the epoch's secret. */
export const hasDigestsSql = (secretId: string): string => `length(hashes) > ${HEADER_BYTES}
  AND substr(hashes, 1, ${LABEL_BYTES}) = oidsend(relid) || ${SECRET_ID}
  AND ${secretId} = encode(${SECRET_ID}, 'hex')`;

const OFFSET = `${HEADER_BYTES} + ${DIGEST_BYTES} * n`;
/** The digests of such a row, each followed by its column's name. */
export const DIGESTS: string = `ARRAY(SELECT encode(${masked(
  `substr(hashes, ${OFFSET} + 1, ${DIGEST_BYTES})`,
  `substr(hashes, 1, ${OFFSET})`,
)}, 'hex')
    || names[n % cardinality(names) + 1]
  FROM (SELECT generate_series(0, (length(hashes) - ${HEADER_BYTES}) / ${DIGEST_BYTES} - 1))
    positions (n))`;
