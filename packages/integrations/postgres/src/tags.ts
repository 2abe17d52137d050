/**
 * The tags that connect cached results to rows. ID names the epoch.
 *
 *     pg:ID:all                   every result
 *     pg:ID:TABLE:all             every result that read the table; affected by bulk changes
 *     pg:ID:TABLE:COLUMN:HASH     the rows in which the column has, or had, one value
 *     pg:ID:TABLE:<cashe-any>     any row of the table
 */
import { createHash } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import { digestOf } from './schema/digest.js';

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

const ANY = '<cashe-any>';
/** Hashing is the main cost of a query's analysis, so the tags of short values are kept. */
const RECENT_TAGS_MAX = 10_000;
const RECENT_VALUE_CHARACTERS_MAX = 64;
const NAME_CHARACTERS_MAX = 80;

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

  constructor(epochId: string, secret: string) {
    this.#prefix = `pg:${epochId}:`;
    this.#secret = secret;
    this.everything = `${this.#prefix}all`;
  }

  /** The tags that a result with this dependency carries. Its values must be canonical. */
  ofDependency(dependency: Dependency): string[] {
    const { table } = dependency;
    if (dependency.column === undefined) return [this.familyOf(table) + ANY];
    const { column, values } = dependency;
    return [
      `${this.familyOf(table)}all`,
      ...values.map((one) => this.#ofValue(table, column, one)),
    ];
  }

  #ofValue(table: string, column: string, value: string): string {
    const key = `${table}\0${column}\0${value}`;
    const known = this.#recent.get(key);
    if (known !== undefined) return known;
    const tag = this.familyOf(table) + rowsKey(column, digestOf(value, this.#secret));
    if (value.length <= RECENT_VALUE_CHARACTERS_MAX) this.#recent.set(key, tag);
    return tag;
  }

  /** The start of all tags of the table. */
  familyOf(table: string): string {
    return `${this.#prefix}${escaped(table)}:`;
  }

  /** The SDK replaces too many tags with wildcards, which count as any row of their table. */
  parse(tag: string): { readonly family: string; readonly rows: 'none' | 'some' | 'any' } {
    const end = tag.indexOf(':', this.#prefix.length) + 1;
    const rows = tag.endsWith(ANY) ? 'any' : tag.includes(':', end) ? 'some' : 'none';
    return { family: tag.slice(0, end), rows };
  }
}

/** The end of a tag, after its family. The digest is keyed, so a tag does not reveal its value. */
export function rowsKey(column: string, valueDigest: string): string {
  return `${escaped(column)}:${valueDigest}`;
}

function escaped(name: string): string {
  const plain = name.replace(/[^\w.]/g, '_').slice(0, NAME_CHARACTERS_MAX);
  if (plain === name) return name;
  return `${plain}-${createHash('sha256').update(name).digest('hex').slice(0, 8)}`;
}
