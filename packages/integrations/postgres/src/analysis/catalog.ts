// Reads from PostgreSQL's catalog what the names in a query stand for.
import type { Node, RangeVar } from 'libpg-query';
import { LRUCache } from 'lru-cache';
import type { ColumnKind } from '../tags.js';
import { allNodesIn, parseStatements, quoted } from './syntax.js';
import { kindSql, Vocabulary, vocabularySql } from './vocabulary.js';

/** Runs a query that is not tracked. */
export type Query = (
  text: string,
  values: unknown[],
) => Promise<{ readonly rows: readonly Record<string, unknown>[] }>;

export interface TableColumn {
  readonly name: string;
  /** Set if two values are equal only when their texts are. */
  readonly kind?: ColumnKind;
  readonly isTagged: boolean;
  readonly isEnum: boolean;
  readonly isTemporal: boolean;
  /** A view can read columns that our role cannot. */
  readonly isReadable: boolean;
  readonly isCheapToSearch: boolean;
  readonly rowsPerValue: number;
}

export interface Relation {
  readonly schema: string;
  readonly name: string;
  readonly columns: readonly TableColumn[];
  /** The names in the tags of its rows. With inheritance, each child has its own. */
  readonly taggedAs: readonly string[];
  readonly view: Node | undefined;
  /** Why a query that reads it cannot be cached. */
  readonly obstacle: string | undefined;
}

interface RelationData extends Omit<Relation, 'view' | 'obstacle'> {
  readonly definition?: string;
  readonly isTable: boolean;
  readonly hasPolicies: boolean;
  readonly untracked?: string;
}

const relationsMax = 10_000;
/** A table of up to 2 MiB may be searched for join keys without an index. */
const unindexedPagesMax = 256;
const rowsPerValueGuess = 10;

// Unlike to_regclass, this finds a name without failing on a schema that only a view may use.
const relationSql = `
WITH RECURSIVE own AS (
  SELECT c.*, nspname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE relname = $2 AND coalesce(nspname = $1, pg_table_is_visible(c.oid)) LIMIT 1),
descendants AS (
  SELECT oid FROM own UNION SELECT inhrelid FROM pg_inherits JOIN descendants ON inhparent = oid),
family AS (SELECT oid, relpages, relispartition FROM pg_class
  WHERE oid = ANY (ARRAY(TABLE descendants))),
members AS MATERIALIZED (
  SELECT oid, name, columns FROM family
  LEFT JOIN LATERAL (SELECT * FROM cashe.tracked WHERE relid = family.oid LIMIT 1) tracked ON true
  WHERE NOT relispartition OR oid = (SELECT oid FROM own)),
indexes AS (
  SELECT indkey[0] AS first, indisunique AND indnkeyatts = 1 AS is_unique
  FROM pg_index JOIN pg_class i ON i.oid = indexrelid JOIN pg_am am ON am.oid = relam
  WHERE indrelid = (SELECT oid FROM own) AND indisvalid AND indpred IS NULL
    AND amname IN ('btree', 'hash'))
SELECT json_strip_nulls(json_build_object(
  'schema', nspname, 'name', relname, 'hasPolicies', relrowsecurity,
  'isTable', relkind IN ('r', 'p') AND own.oid >= 16384,
  'definition', CASE WHEN relkind = 'v' AND own.oid >= 16384 THEN pg_get_viewdef(own.oid) END,
  'taggedAs', ARRAY(SELECT name FROM members),
  'untracked', (SELECT min(relname) FROM members JOIN pg_class USING (oid) WHERE name IS NULL),
  'columns', ARRAY(
    SELECT json_build_object(
      'name', attname,
      'kind', CASE WHEN collisdeterministic IS NOT FALSE THEN ${kindSql} END,
      'isTagged', (SELECT bool_and(columns ? attname) IS TRUE FROM members),
      'isTemporal', typcategory = 'D', 'isEnum', typtype = 'e',
      'isReadable', has_schema_privilege(relnamespace, 'USAGE')
        AND has_column_privilege(own.oid, attnum, 'SELECT'),
      'isCheapToSearch', attnum IN (SELECT first FROM indexes)
        OR (SELECT sum(relpages) FROM family) <= ${unindexedPagesMax},
      'rowsPerValue', CASE WHEN attnum IN (SELECT first FROM indexes WHERE is_unique) THEN 1
        ELSE coalesce((
          SELECT max(greatest(1.1,
            CASE WHEN n_distinct < 0 THEN -1 ELSE reltuples END / n_distinct))
          FROM pg_stats s WHERE (schemaname, tablename, s.attname) = (nspname, relname, a.attname)
            AND n_distinct <> 0), ${rowsPerValueGuess}) END)
    FROM pg_attribute a JOIN pg_type t ON t.oid = atttypid
    LEFT JOIN pg_collation c ON c.oid = attcollation
    WHERE attrelid = own.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum)
))::text AS json FROM own`;

/** Keeps results but shares no query, whose connection and transaction belong to one caller. */
export class Catalog {
  readonly #relations = new LRUCache<string, { relation?: Relation }>({ max: relationsMax });
  #vocabulary: Vocabulary | undefined;

  async vocabulary(query: Query): Promise<Vocabulary> {
    if (this.#vocabulary) return this.#vocabulary;
    const { rows } = await query(vocabularySql, []);
    this.#vocabulary = new Vocabulary(JSON.parse(String(rows[0]?.['json'])));
    return this.#vocabulary;
  }

  /** Looks up all names that may be tables, also those in the views that the statements use. */
  async relations(
    statements: readonly Node[],
    query: Query,
  ): Promise<(name: RangeVar) => Relation | undefined> {
    const found = new Map<string, Relation | undefined>();
    const mentions = mentionsIn(statements);
    for (const mention of mentions) {
      const key = keyOf(mention);
      if (found.has(key)) continue;
      const entry = this.#relations.get(key) ?? (await readRelation(mention, query));
      this.#relations.set(key, entry);
      found.set(key, entry.relation);
      mentions.push(...mentionsIn(entry.relation?.view));
    }
    return (name) => found.get(keyOf(name));
  }
}

function mentionsIn(tree: unknown): RangeVar[] {
  return allNodesIn(tree).flatMap((node) => ('RangeVar' in node ? node.RangeVar : []));
}

function keyOf({ schemaname = '', relname }: RangeVar): string {
  return `${schemaname}\0${relname}`;
}

async function readRelation(name: RangeVar, query: Query): Promise<{ relation?: Relation }> {
  const [row] = (await query(relationSql, [name.schemaname ?? null, name.relname])).rows;
  if (row === undefined) return {};
  const data: RelationData = JSON.parse(String(row['json']));
  const [view] = parseStatements(data.definition ?? '');
  return { relation: { ...data, view, obstacle: view ? undefined : obstacleOf(data) } };
}

function obstacleOf({ name, isTable, hasPolicies, untracked }: RelationData): string | undefined {
  if (!isTable) return `${quoted(name)} is not a table whose changes triggers can record`;
  if (hasPolicies) return `the table ${quoted(name)} has row-level security`;
  if (untracked === undefined) return undefined;
  return `the table ${quoted(untracked)} is not tracked: run "npx cashe-postgres install"`;
}
