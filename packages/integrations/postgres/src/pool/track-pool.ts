import type { Client, Pool, PoolClient } from 'pg';
import { Classifier } from '../analysis/statements.js';
import type { CasheClient } from '../log/reader.js';
import { inCallersContext, trackClient } from './client.js';
import type { Connection } from './connection.js';
import { beginConnect, watchConnect } from './failures.js';
import { poolSettingsOf, type TrackPoolOptions } from './options.js';
import type { Session } from './sessions.js';
import { watchForStalls } from './stalls.js';
import { TRACKED, Tracking, Untrackable } from './tracking.js';

/**
 * Makes cached functions depend on the rows that they read through this pool. Changes the pool in
 * place and returns it. `pool.end()` ends the tracking too.
 */
export async function trackPool<P extends Pool>(
  cashe: CasheClient,
  pool: P,
  options: TrackPoolOptions = {},
): Promise<P> {
  if (typeof cashe?.addSource !== 'function') {
    throw new TypeError('the first argument of trackPool must be a Cashe client');
  }
  if (typeof pool?.totalCount !== 'number') {
    throw new TypeError('the second argument of trackPool must be a Pool of the package pg');
  }
  const settings = poolSettingsOf(options);
  const tracking: Tracking = Reflect.get(Object(pool), TRACKED) ?? intercept(pool);
  Object.defineProperty(pool, TRACKED, { value: tracking, configurable: true });
  if (settings.requireDatabase) await tracking.begin(cashe, settings);
  else await tracking.tryToBegin(cashe, settings);
  return pool;
}

/**
 * Lets a tracked pool tell which cached function has sent each of Prisma's queries. Results are
 * correct without it, but concurrent loads then share their dependencies. Returns the client.
 */
export function trackPrisma<C extends object>(pool: Pool, prisma: C): C {
  const tracking: Tracking | undefined = Reflect.get(Object(pool), TRACKED);
  if (!tracking?.isOn) {
    throw new TypeError(
      'the first argument of trackPrisma must be the result of await trackPool()',
    );
  }
  if (!tracking.attribution.followPrisma(Object(prisma))) {
    const message = 'trackPrisma does not know this Prisma client. That is safe, but costs hits.';
    process.emitWarning(message, { code: 'CASHE_POSTGRES_PRISMA' });
  }
  return prisma;
}

/** It is synchronous, so that no query can slip past while the tracking begins. */
function intercept(pool: Pool): Tracking {
  const classifier = new Classifier();
  const tracking = new Tracking('trackPool', pool, initialSession);
  const known = new WeakMap<object, Connection>();
  const track = (client: Client, isNew = true): void => {
    if (known.has(client) || !('connection' in client)) return;
    known.set(client, trackClient(client, tracking, classifier, isNew));
  };
  async function initialSession(): Promise<Session> {
    const client = await connect();
    client.on('error', ignore); // The query rejects too.
    try {
      if (!known.has(client)) throw new Untrackable('trackPool does not support pg-native');
      return await known.get(client)!.inspect();
    } finally {
      // Closed, because it would miss a 'connect' listener that the application adds next.
      client.release(true);
    }
  }
  // This cannot wait for the first statement, which pg sends at once: the application may then
  // reuse its parameters, or close its cursor.
  const prepare = (client: PoolClient): Promise<PoolClient> | undefined => {
    const reported = known.get(client)?.reportServer();
    if (reported === undefined) return undefined;
    client.on('error', ignore);
    return reported.then(() => client.off('error', ignore));
  };
  pool.on('acquire', track);
  // The socket of a discarded client closes only later, if its server still responds.
  pool.on('release', (isDiscarded, client) => isDiscarded && known.get(client)?.onClosed());
  // These may be checked out, and in a transaction.
  for (const client of Reflect.get(pool, '_clients') ?? [])
    if (client.release) track(client, false);
  watchForStalls(pool, () => tracking.attribution.connectingLoads());
  const [connect, end] = [pool.connect.bind(pool), pool.end.bind(pool)];
  Object.assign(pool, {
    // The pool's `query` comes through here too.
    connect(callback?: (...outcome: unknown[]) => void) {
      const { attribution } = tracking;
      if (!callback) {
        return watchConnect(attribution, () => connect().then((one) => prepare(one) ?? one));
      }
      const endConnect = beginConnect(attribution);
      // The pool would call back in the context of the call that released the client.
      const deliver = inCallersContext((...outcome) => {
        endConnect(Boolean(outcome[0]));
        callback(...outcome);
      });
      try {
        return connect((...outcome) => {
          const prepared = outcome[1] && prepare(outcome[1]);
          if (prepared === undefined) deliver(...outcome);
          else void prepared.then(() => process.nextTick(deliver, ...outcome));
        });
      } catch (error) {
        // pg throws at once if it cannot read a certificate that the URL names.
        endConnect(true);
        throw error;
      }
    },
    end(callback?: (error?: Error) => void) {
      const ended = end().then(() => tracking.end());
      return callback ? void ended.then(() => callback(), callback) : ended;
    },
  });
  return tracking;
}

function ignore(): void {}
