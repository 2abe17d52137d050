/**
 * The tags that connect cached results to rows.
 *
 *     pg:ID:all                   every result; invalidated after DDL, a restart or an overflow
 *     pg:ID:TABLE:all             every result that read the table; invalidated by bulk changes
 *     pg:ID:TABLE:COLUMN:HASH     the rows in which the column has, or had, one value
 *     pg:ID:TABLE:<cashe-any>     any row of the table
 */
import { createHash, createHmac } from 'node:crypto';
import { LRUCache } from 'lru-cache';

/** What a query read: the rows whose `column` has one of `values`, or else the whole table. */
export type Dependency =
  | {
      readonly table: string;
      readonly column?: undefined;
      /** The columns that would have narrowed this dependency if they were key columns. */
      readonly wouldNarrow?: readonly string[];
    }
  | { readonly table: string; readonly column: string; readonly values: readonly string[] };

/** The types in which equal values have one spelling. */
export type ColumnKind = 'integer' | 'text' | 'uuid';

/** In the outbox, a column's name follows this many characters of its value's digest. */
export const DIGEST_CHARACTERS = 16;
/** Hashing is the main cost of a query's analysis, so the tags of short values are kept. */
const RECENT_TAGS_MAX = 10_000;
const RECENT_VALUE_CHARACTERS_MAX = 64;
const NAME_CHARACTERS_MAX = 80;
/** A collision only invalidates too much. */
const HASH_CHARACTERS = 12;

/**
 * Returns what PostgreSQL prints for a column that equals this parameter or literal, or undefined
 * if that is not certain.
 */
export function canonicalValue(kind: ColumnKind, value: unknown): string | undefined {
  if (!['string', 'number', 'bigint'].includes(typeof value)) return undefined;
  const text = String(value);
  if (kind === 'text') return text;
  if (kind === 'integer') return /^[+-]?\d{1,30}$/.test(text) ? String(BigInt(text)) : undefined;
  return /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(text) ? text.toLowerCase() : undefined;
}

export class Tags {
  readonly everything: string;
  readonly #prefix: string;
  readonly #secret: string;
  readonly #recent = new LRUCache<string, string>({ max: RECENT_TAGS_MAX });

  constructor(installationId: string, secret: string) {
    this.#prefix = `pg:${installationId}:`;
    this.#secret = secret;
    this.everything = `${this.#prefix}all`;
  }

  /** The tags that a result with this dependency carries. Its values must be canonical. */
  ofDependency(dependency: Dependency): string[] {
    const { table } = dependency;
    if (dependency.column === undefined) return [`${this.#prefix}${escaped(table)}:<cashe-any>`];
    const { column, values } = dependency;
    return [this.ofTable(table), ...values.map((one) => this.#ofValue(table, column, one))];
  }

  #ofValue(table: string, column: string, value: string): string {
    const key = `${table}\0${column}\0${value}`;
    const tag = this.#recent.get(key) ?? this.ofRows(table, column, digest(value));
    if (value.length <= RECENT_VALUE_CHARACTERS_MAX) this.#recent.set(key, tag);
    return tag;
  }

  ofTable(table: string): string {
    return `${this.#prefix}${escaped(table)}:all`;
  }

  /** The hash is keyed, so that someone who can read tags cannot test guesses of a value. */
  ofRows(table: string, column: string, valueDigest: string): string {
    const family = `${this.#prefix}${escaped(table)}:${escaped(column)}:`;
    const hash = createHmac('sha256', this.#secret).update(family + valueDigest);
    return family + hash.digest('base64url').slice(0, HASH_CHARACTERS);
  }
}

/** What the triggers write to the outbox in place of a value. */
function digest(value: string): string {
  return createHash('sha256').update(value).digest('hex').slice(0, DIGEST_CHARACTERS);
}

function escaped(name: string): string {
  const plain = name.replace(/[^\w.]/g, '_').slice(0, NAME_CHARACTERS_MAX);
  return plain === name ? name : `${plain}-${digest(name).slice(0, 8)}`;
}
