/** What a process needs to know about a database for the length of an epoch. */
import { type Routine, routinesSql, volatileNamesSql } from '../analysis/routines.js';

export interface Description {
  readonly log: {
    readonly format: number;
    readonly epoch: string | null;
    readonly secret: string;
    readonly tables: readonly (readonly [relid: number, name: string])[];
  };
  readonly server: string;
  readonly isSerializable: boolean;
  readonly routines: readonly Routine[];
  readonly volatileNames: readonly string[];
  /** The id of format 1, if `install` has replaced that format recently. */
  readonly format1Id: string | null;
}

/** An instance of 0.10.0 notices `install` within its `maxLagMs`, which is taken to be less. */
const RECENT_SECONDS = 3_600;

/** Differs between a server and its standby, and between a database and its copy. */
export const serverSql: string = `extract(epoch FROM pg_catalog.pg_postmaster_start_time()) || ' '
  || (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database())`;

export const describeSql: string = `SELECT pg_catalog.json_build_object(
  'log', cashe.describe()::json, 'server', ${serverSql},
  'isSerializable', pg_catalog.current_setting('default_transaction_isolation') = 'serializable',
  'format1Id', (SELECT old ->> 'id' FROM cashe.identity() old
    WHERE (old ->> 'retiredAt')::numeric + ${RECENT_SECONDS} > extract(epoch FROM now())),
  'routines', ${routinesSql}, 'volatileNames', ${volatileNamesSql})`;
