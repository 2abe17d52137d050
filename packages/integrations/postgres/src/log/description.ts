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
}

/** Differs between a server and its standby, and between a database and its copy. */
export const serverSql: string = `extract(epoch FROM pg_catalog.pg_postmaster_start_time()) || ' '
  || (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database())`;

export const describeSql: string = `SELECT pg_catalog.json_build_object(
  'log', cashe.describe()::json, 'server', ${serverSql},
  'isSerializable', pg_catalog.current_setting('default_transaction_isolation') = 'serializable',
  'routines', ${routinesSql}, 'volatileNames', ${volatileNamesSql})`;
