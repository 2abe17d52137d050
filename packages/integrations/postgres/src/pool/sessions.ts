/**
 * The state of a connection on which the results of its queries depend.
 *
 * If a connection of the pool reaches another server, the log's connection reconnects, unless that
 * server is a replica behind the same load balancer as the primary. Connections to such a replica
 * are inspected after each statement that may have committed. PgBouncer can move open connections
 * to another server, so once the log's connection has moved, all connections are inspected again.
 *
 * The log's connection abandons a query after eight seconds, and sets a `lock_timeout` for its
 * retries.
 */
import { createHash } from 'node:crypto';
import { serverSql } from '../log/description.js';

export type Query = (
  text: string,
  values: unknown[],
) => Promise<{ rows: Record<string, unknown>[] }>;

/** What a query's result depends on besides its text and the tables. */
export interface Session {
  readonly server: string;
  readonly isReplica: boolean;
  readonly hasTemporary: boolean;
  readonly settings: Readonly<Record<string, string>>;
}

const ID_CHARACTERS = 16;
/** The analysis reads a query as PostgreSQL does only with these values. */
const required = {
  standard_conforming_strings: 'on',
  transform_null_equals: 'off',
  array_nulls: 'on',
};
const settings = [
  'search_path',
  'TimeZone',
  'DateStyle',
  'IntervalStyle',
  'extra_float_digits',
  'bytea_output',
  'xmlbinary',
  'timezone_abbreviations',
  'quote_all_identifiers',
  'client_encoding',
  'default_text_search_config',
  'lc_monetary',
  'lc_numeric',
  'lc_time',
  'xmloption',
  'gin_fuzzy_search_limit',
  ...Object.keys(required),
];
/**
 * The settings of pg_trgm and pgvector, with their defaults. PostgreSQL loads an extension at its
 * first use, and until then knows only the text to which a setting was set.
 */
const extensionDefaults = {
  'pg_trgm.similarity_threshold': '0.3',
  'pg_trgm.word_similarity_threshold': '0.6',
  'pg_trgm.strict_word_similarity_threshold': '0.5',
  'hnsw.ef_search': '40',
  'hnsw.iterative_scan': 'off',
  'ivfflat.probes': '1',
  'ivfflat.iterative_scan': 'off',
};
const settingsSql = [...settings, ...Object.keys(extensionDefaults)]
  .map((name) => `'${name}', pg_catalog.current_setting('${name}', true)`)
  .join(', ');

/** It needs no right and nothing of the schema `cashe`, so it cannot fail where others work. */
const sessionSql = `SELECT pg_catalog.json_build_object(
  'server', ${serverSql}, 'isReplica', pg_catalog.pg_is_in_recovery(),
  'hasTemporary', pg_catalog.pg_my_temp_schema() <> 0 AND EXISTS (SELECT FROM pg_catalog.pg_depend
    WHERE refclassid = 'pg_catalog.pg_namespace'::regclass
      AND refobjid = pg_catalog.pg_my_temp_schema()),
  'settings', pg_catalog.json_build_object('role', current_user, ${settingsSql})
)::text AS session`;

export async function readSession(query: Query): Promise<Session> {
  const { rows } = await query(sessionSql, []);
  const session = JSON.parse(String(rows[0]?.['session']));
  for (const [name, fallback] of Object.entries(extensionDefaults)) {
    const text: string = session.settings[name] || fallback;
    session.settings[name] = String(Number(text) || text);
  }
  return session;
}

/** Equal for two sessions with the same role and settings, which may share their results. */
export function idOf(session: Session): string {
  const hash = createHash('sha256').update(JSON.stringify(session.settings));
  return hash.digest('base64url').slice(0, ID_CHARACTERS);
}

/** Why what this connection reads must not be cached, if there is a reason. */
export function obstacleIn(session: Session, initial: Session): string | undefined {
  if (session.isReplica) return 'it reads from a replica';
  if (session.hasTemporary) return 'its connection has temporary tables';
  for (const [name, value] of Object.entries(initial.settings)) {
    if (session.settings[name] !== value) return `its connection has a changed ${name}`;
  }
  for (const [name, value] of Object.entries(required)) {
    if (session.settings[name] !== value) return `its connection needs ${name} = ${value}`;
  }
  return undefined;
}
