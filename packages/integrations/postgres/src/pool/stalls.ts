/**
 * Prevents a deadlock that only the cache creates: a load waits for a connection, while the
 * requests that hold the connections wait for that load, instead of querying on their own.
 */
import type { TrackedLoad } from '@cashe/client';
import type { Client, Pool, PoolClient } from 'pg';
import { realTimers } from '../real-timers.js';
import type { Connection } from './connection.js';
import type { Tracking } from './tracking.js';

/** How often the pool is examined while a load waits for a connection. */
const CHECK_MS = 10;
/** If the pool's queue stands for this long, its statements may be waiting for a holder's locks. */
const STANDING_MS = 1_000;
/** Without a view of the queue, a shorter wait could be that for a new connection. */
const INFERRED_MS = 100;

/** The parts of `pg` that show which connections run a statement. They are not a public API. */
interface PoolInternals {
  readonly _clients?: readonly { readonly readyForQuery?: boolean }[];
}

type Callback = (...outcome: unknown[]) => void;

/**
 * A request that waits for a load leaves its connection idle. So a load stays shared while all
 * connections are busy, or while some are and the queue moves.
 *
 * Releasing a waiting call helps only if the function then uses that call's connection. Until a
 * load has done that, the first second of a stall releases only one call for each idle connection.
 * After that it releases all, because any of them could be the one that holds a connection.
 */
export function watchForStalls(pool: Pool, loadsOfCaller: () => readonly TrackedLoad[]): void {
  const queued = new Set<readonly TrackedLoad[]>();
  let standingMs = 0;
  let isChecking = false;
  const connected = new WeakSet<TrackedLoad>();
  const watched = new WeakSet<PoolClient>();
  let loadsBorrow = false;
  pool.on('acquire', (client) => {
    standingMs = 0;
    if (watched.has(client)) return;
    watched.add(client);
    beforeEachQuery(client, () => {
      loadsBorrow ||= loadsOfCaller().some((load) => !connected.has(load));
    });
  });

  function checkLater(): void {
    isChecking = queued.size > 0;
    if (isChecking) realTimers.after(CHECK_MS, check);
  }

  function check(): void {
    standingMs = pool.waitingCount > 0 && queued.size > 0 ? standingMs + CHECK_MS : 0;
    checkLater();
    const clients = (pool as PoolInternals)._clients ?? [];
    const idleCount = clients.filter((client) => client.readyForQuery).length;
    if (standingMs === 0 || idleCount === 0) return;
    // A queue that has moved since the last check is not stalled.
    const isStalled = idleCount === clients.length && standingMs > CHECK_MS;
    if (!isStalled && standingMs < STANDING_MS) return;
    const isLimited = !loadsBorrow && standingMs < STANDING_MS;
    for (const load of [...queued].flat()) {
      if (isLimited && load.releaseSomeWaiters) load.releaseSomeWaiters(idleCount);
      else load.releaseWaiters?.();
    }
  }

  const plain = pool.connect.bind(pool) as (callback?: Callback) => Promise<unknown>;
  function connect(callback?: Callback): unknown {
    const loads = [...loadsOfCaller()];
    if (loads.length === 0) return plain(callback);
    queued.add(loads);
    for (const load of loads) connected.add(load);
    if (!isChecking) checkLater();
    if (callback === undefined) return plain().finally(() => queued.delete(loads));
    return plain((...outcome) => {
      queued.delete(loads);
      callback(...outcome);
    });
  }
  Object.assign(pool, { connect });
}

/**
 * A library's hook shows neither its pool's queue nor its size. So a load counts as queued while it
 * runs no statement, and every open connection is in a transaction or busy.
 *
 * That is wrong if the pool can still grow, so it releases only one call of a key for each idle
 * connection, and twice as many with each second. If the pool was not full, the first query of such
 * a call opens a connection, which ends the suspicion.
 *
 * Returns a function to call whenever a client has finished a statement.
 */
export function inferStalls(
  open: ReadonlyMap<Client, Connection>,
  tracking: Tracking,
): (connection: Connection) => void {
  let standingMs = new Map<TrackedLoad, number>();
  let isChecking = false;

  function check(): void {
    const [connections, earlier] = [[...open.values()], standingMs];
    standingMs = new Map();
    isChecking = connections.some((one) => one.isInTransaction);
    if (isChecking) realTimers.after(CHECK_MS, check);
    const idle = connections.filter((one) => !one.isBusy);
    if (idle.length === 0 || !idle.every((one) => one.isInTransaction)) return;
    const served = new Set(connections.flatMap((one) => one.loads));
    const firstMs = idle.length === connections.length ? INFERRED_MS : STANDING_MS;
    for (const load of tracking.attribution.runningLoads()) {
      if (served.has(load)) continue;
      const ms = (earlier.get(load) ?? 0) + CHECK_MS;
      standingMs.set(load, ms);
      if (ms >= firstMs) load.releaseSomeWaiters?.(idle.length * 2 ** Math.floor(ms / STANDING_MS));
    }
  }

  return ({ isInTransaction }) => {
    // The connection goes back to the pool, so the queue moves.
    if (!isInTransaction) standingMs.clear();
    else if (!isChecking) check();
  };
}

function beforeEachQuery(client: PoolClient, listener: () => void): void {
  const plain = client.query;
  const query = (...args: unknown[]): unknown => {
    listener();
    return Reflect.apply(plain, client, args);
  };
  Object.assign(client, { query });
}
