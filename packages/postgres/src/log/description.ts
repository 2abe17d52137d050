/** What a process needs to know about a database for the length of an epoch. */
import { isOwnFunctionSql } from '../schema/sql.js';

export interface Description {
  readonly log: {
    readonly format: number;
    readonly epoch: string | null;
    readonly secret: string;
    readonly tables: readonly (readonly [relid: number, name: string])[];
  };
  readonly server: string;
  readonly isSerializable: boolean;
  /** Whether a function, and so any statement, might change the schema or its session. */
  readonly hasActiveCode: boolean;
  /** The id of format 1, if `install` has replaced that format recently. */
  readonly format1Id: string | null;
}

/** An instance of 0.10.0 notices `install` within its `maxLagMs`, which is taken to be less. */
const RECENT_SECONDS = 3_600;

/** Differs between a server and its standby, and between a database and its copy. */
export const serverSql: string = `extract(epoch FROM pg_catalog.pg_postmaster_start_time()) || ' '
  || (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database())`;

/** SQL and PL/pgSQL can do neither without one of these words. A match only costs checks. */
const activeWords = [
  'create|alter|drop|truncate|execute|do|set_config|reset|discard|cashe',
  // SET is also part of UPDATE, so it counts only before the settings that matter.
  'set[[:space:]]+"?(session|local|role|schema|names|time|search_path|timezone|[a-z]+style' +
    '|lc_[a-z]+|extra_float_digits|bytea_output|client_encoding|standard_conforming_strings' +
    '|default_text_search_config|transform_null_equals|array_nulls)',
].join('|');

export const describeSql: string = `SELECT pg_catalog.json_build_object(
  'log', cashe.describe()::json, 'server', ${serverSql},
  'isSerializable', pg_catalog.current_setting('default_transaction_isolation') = 'serializable',
  'format1Id', (SELECT old ->> 'id' FROM cashe.identity() old
    WHERE (old ->> 'retiredAt')::numeric + ${RECENT_SECONDS} > extract(epoch FROM now())),
  'hasActiveCode', EXISTS (
    SELECT FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_language l ON l.oid = prolang
    WHERE p.oid >= 16384 AND lanname NOT IN ('c', 'internal') AND NOT (${isOwnFunctionSql('p')})
      AND (lanname NOT IN ('sql', 'plpgsql') OR coalesce(pg_catalog.pg_get_function_sqlbody(p.oid),
        prosrc) ~* '[[:<:]](${activeWords})[[:>:]]')))`;
