/** The state of a connection on which the results of its queries depend. */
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
  ...Object.keys(required),
];

/** It needs no right and nothing of the schema `cashe`, so it cannot fail where others work. */
const sessionSql = `SELECT pg_catalog.json_build_object(
  'server', ${serverSql}, 'isReplica', pg_catalog.pg_is_in_recovery(),
  'hasTemporary', pg_catalog.pg_my_temp_schema() <> 0 AND EXISTS (SELECT FROM pg_catalog.pg_depend
    WHERE refclassid = 'pg_catalog.pg_namespace'::regclass
      AND refobjid = pg_catalog.pg_my_temp_schema()),
  'settings', pg_catalog.json_build_object('role', current_user,
    ${settings.map((name) => `'${name}', pg_catalog.current_setting('${name}')`).join(', ')})
)::text AS session`;

export async function readSession(query: Query): Promise<Session> {
  const { rows } = await query(sessionSql, []);
  return JSON.parse(String(rows[0]?.['session']));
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
