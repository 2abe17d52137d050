/**
 * Prevents a deadlock that only the cache creates: a load waits for a connection, while the
 * requests that hold the connections wait for that load, instead of querying on their own.
 */
import type { TrackedLoad } from '@cashe/client';
import type { Pool } from 'pg';

/** How often the pool is examined while a load waits for a connection. */
const CHECK_MS = 10;
/** If the pool's queue stands for this long, its statements may be waiting for a holder's locks. */
const STANDING_MS = 1_000;

/** The parts of `pg` that show which connections run a statement. They are not a public API. */
interface PoolInternals {
  readonly _clients?: readonly { readonly readyForQuery?: boolean }[];
}

type Callback = (...outcome: unknown[]) => void;

/**
 * A request that waits for a load leaves its connection idle. So a load stays shared while all
 * connections are busy, or while some are and the queue moves.
 */
export function watchForStalls(pool: Pool, loadsOfCaller: () => readonly TrackedLoad[]): void {
  const queued = new Set<readonly TrackedLoad[]>();
  let standingMs = 0;
  let timer: NodeJS.Timeout | undefined;
  pool.on('acquire', () => {
    standingMs = 0;
  });

  function check(): void {
    standingMs = pool.waitingCount > 0 && queued.size > 0 ? standingMs + CHECK_MS : 0;
    timer = queued.size > 0 ? timer?.refresh() : undefined;
    const clients = (pool as PoolInternals)._clients ?? [];
    const idleCount = clients.filter((client) => client.readyForQuery).length;
    if (standingMs === 0 || idleCount === 0) return;
    // A queue that has moved since the last check is not stalled.
    const isStalled = idleCount === clients.length && standingMs > CHECK_MS;
    if (!isStalled && standingMs < STANDING_MS) return;
    for (const loads of queued) for (const load of loads) load.releaseWaiters?.();
  }

  const plain = pool.connect.bind(pool) as (callback?: Callback) => Promise<unknown>;
  function connect(callback?: Callback): unknown {
    const loads = [...loadsOfCaller()];
    if (loads.length === 0) return plain(callback);
    queued.add(loads);
    timer ??= setTimeout(check, CHECK_MS).unref();
    if (callback === undefined) return plain().finally(() => queued.delete(loads));
    return plain((...outcome) => {
      queued.delete(loads);
      callback(...outcome);
    });
  }
  Object.assign(pool, { connect });
}
