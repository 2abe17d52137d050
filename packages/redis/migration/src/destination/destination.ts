/** Where an import or a restore writes its keys. */
import { CasheError } from '@cashe/client';
import {
  type Bytes,
  type CommandUnit,
  errorTextOf,
  isArrayReply,
  type Reply,
  unitOf,
} from '@cashe/codec';
import type { ClusterClient } from '../ports.js';

/** Limit on the attempts for a write that the cluster is too busy to take. */
const ATTEMPTS_MAX = 8;

export interface Destination {
  /** Runs a unit, usually on one key. Resolves to undefined if the request is too large. */
  write(unit: CommandUnit, database: number, key: Bytes): Promise<Reply | undefined>;
  /** Called after the last write of a key. */
  finish(database: number, key: Bytes): void;
  /** Resolves to the reply, if there is one. */
  loadLibrary(code: Bytes, replaces: boolean): Promise<Reply | undefined>;
  /** Whether a key that was written has been evicted or deleted. */
  isMissing(database: number, key: Bytes): Promise<boolean>;
}

export function clusterDestination(cluster: ClusterClient): Destination {
  const run = (unit: CommandUnit, database: number): Promise<Reply> =>
    cluster.callEach((cashe, left) => cashe.commands.runUnit(unit, { ...left, database }));
  return {
    write: (unit, database) =>
      cluster.callEach(async (cashe, left) => {
        for (let attempt = 1; ; attempt++) {
          try {
            return await cashe.commands.runUnit(unit, { ...left, database });
          } catch (error) {
            if (!(error instanceof CasheError) || error.outcome !== 'notCommitted') throw error;
            if (error.code === 'TOO_LARGE') return undefined;
            if (error.code !== 'RESOURCE_EXHAUSTED' || attempt === ATTEMPTS_MAX) throw error;
          }
        }
      }),
    finish: () => undefined,
    loadLibrary: (code, replaces) =>
      run(unitOf(['FUNCTION', 'LOAD', ...(replaces ? ['REPLACE'] : []), code]), 0),
    isMissing: async (database, key) => (await run(unitOf(['EXISTS', key]), database)) === 0,
  };
}

/**
 * A backup of a full cluster may exceed `cache.max_bytes`, because consumers have a reserve.
 * So a write that finds no room is repeated with that reserve.
 */
export function withReserve(destination: Destination): Destination {
  return {
    ...destination,
    write: async (unit, database, key) => {
      const reply = await destination.write(unit, database, key);
      if (!errorTextOf(reply ?? null)?.startsWith('OOM')) return reply;
      // CASHE.SMALLEST, if it is there, must stay the last command.
      const commands = unit.commands.toSpliced(-1, 0, ['CASHE.RESERVE']);
      const second = await destination.write({ ...unit, commands }, database, key);
      return isArrayReply(second ?? null) ? second : reply;
    },
  };
}
