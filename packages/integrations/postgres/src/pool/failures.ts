/**
 * Keeps a result that has met a failure of the database from being stored. The function may catch
 * the error and return a fallback, which would depend on no row and so last for its whole TTL.
 */
import type { TrackedLoad } from '@cashe/client';
import { realTimers } from '../real-timers.js';
import type { Attribution } from './attribution.js';
import { doNotStore } from './tracking.js';

/** A run that ends after a shorter wait has only left a query in the background. */
const TIMEOUT_MS_MIN = 100;

/**
 * Notes that the loads wait for the database, until the returned function is called. A
 * timeout above the pool, such as Prisma's `maxWait`, shows only as a run that ends before that.
 */
export function beginWait(loads: readonly TrackedLoad[]): () => void {
  if (loads.length === 0) return ignore;
  let end = realTimers.after(TIMEOUT_MS_MIN, () => {
    end = doNotStoreYet(loads, 'it stopped waiting for the database');
  });
  return () => end();
}

/** Notes a request for a connection. The returned function takes its outcome. */
export function beginConnect(attribution: Attribution): (hasFailed: boolean) => void {
  const loads = attribution.possibleRequesters();
  const endWait = beginWait(attribution.connectingLoads());
  return (hasFailed) => {
    endWait();
    // The waiting calls share the outcome, or each would queue for the same full pool.
    if (hasFailed) doNotStore(loads, 'it got no connection to the database', true);
  };
}

export function watchConnect<C>(attribution: Attribution, connect: () => Promise<C>): Promise<C> {
  const end = beginConnect(attribution);
  const fail = (error: unknown): never => {
    end(true);
    throw error;
  };
  try {
    return connect().then((connection) => {
      end(false);
      return connection;
    }, fail);
  } catch (error) {
    return fail(error);
  }
}

/** The loads are not stored if they end before the returned function is called. */
function doNotStoreYet(loads: readonly TrackedLoad[], reason: string): () => void {
  const ends = loads.map((load) => load.doNotStoreYet?.(reason));
  return () => {
    for (const end of ends) end?.();
  };
}

function ignore(): void {}
