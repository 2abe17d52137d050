import { AsyncResource } from 'node:async_hooks';
import type { Client, Pool } from 'pg';
import { Classifier } from '../analysis/statements.js';
import { type CasheClient, Drain, type DrainSettings } from '../drain/drain.js';
import { Outbox } from '../drain/outbox.js';
import { Attribution } from './attribution.js';
import { type Tracking, trackClient } from './client.js';
import { readSession, Sessions } from './sessions.js';
import { watchForStalls } from './stalls.js';

export interface TrackPoolOptions {
  /**
   * How long a commit from outside the tracked pools may go unnoticed. With 0, each call or request
   * scope queries the outbox. The default is 1,000.
   */
  readonly maxLagMs?: number | undefined;
  /**
   * How long a commit waits for its invalidation, and a cached call for a look at the outbox. The
   * default is 1,000.
   */
  readonly waitMs?: number | undefined;
  /** Takes the outbox from another Cashe cluster. For tests, which start a new one each time. */
  readonly takeOver?: boolean | undefined;
  /** Called when invalidations begin to fail. The default emits a process warning. */
  readonly onError?: ((error: Error) => void) | undefined;
}

/** Shared by all copies of this module, which a development server may load repeatedly. */
const TRACKED = Symbol.for('@cashe/postgres');
const TIMER_MS_MAX = 2 ** 31 - 1;

interface Tracked {
  readonly cashe: CasheClient;
  readonly ready: Promise<void>;
  attribution?: Attribution;
}

/**
 * Makes cached functions depend on the rows that they read through this pool, and makes its commits
 * wait for their invalidation. Changes the pool in place and returns it. `pool.end()` ends the
 * tracking too.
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
  const settings = settingsOf(options);
  const tracked: Tracked = Reflect.get(Object(pool), TRACKED) ?? {
    cashe,
    ready: start(cashe, pool, settings).then(
      (attribution) => {
        tracked.attribution = attribution;
      },
      (error) => {
        Reflect.deleteProperty(pool, TRACKED);
        throw error;
      },
    ),
  };
  if (tracked.cashe !== cashe) throw new Error('another Cashe client already tracks this pool');
  Object.defineProperty(pool, TRACKED, { value: tracked, configurable: true });
  await tracked.ready;
  return pool;
}

/**
 * Lets a tracked pool tell which cached function has sent each of Prisma's queries. Results are
 * correct without it, but concurrent loads then share their dependencies. Returns the client.
 */
export function trackPrisma<C extends object>(pool: Pool, prisma: C): C {
  const tracked: Tracked | undefined = Reflect.get(Object(pool), TRACKED);
  if (tracked?.attribution === undefined) {
    throw new TypeError(
      'the first argument of trackPrisma must be the result of await trackPool()',
    );
  }
  if (!tracked.attribution.followPrisma(Object(prisma))) {
    const message = 'trackPrisma does not know this Prisma client. That is safe, but costs hits.';
    process.emitWarning(message, { code: 'CASHE_POSTGRES_PRISMA' });
  }
  return prisma;
}

function settingsOf(options: TrackPoolOptions): DrainSettings {
  const { maxLagMs = 1_000, waitMs = 1_000, takeOver = false, onError = warn, ...rest } = options;
  for (const name of Object.keys(rest)) throw new TypeError(`trackPool has no option "${name}"`);
  for (const [name, value, min] of [
    ['maxLagMs', maxLagMs, 0],
    ['waitMs', waitMs, 1],
  ] as const) {
    if (!Number.isInteger(value) || value < min || value > TIMER_MS_MAX) {
      throw new RangeError(`${name} must be an integer from ${min} to ${TIMER_MS_MAX}`);
    }
  }
  if (typeof takeOver !== 'boolean') throw new TypeError('takeOver must be true or false');
  if (typeof onError !== 'function') throw new TypeError('onError must be a function');
  return { maxLagMs, waitMs, takeOver, onError };
}

function warn({ message }: Error): void {
  const effect = 'cached functions read PostgreSQL until its changes can be invalidated again';
  process.emitWarning(`${effect}: ${message}`, { code: 'CASHE_POSTGRES' });
}

async function start(
  cashe: CasheClient,
  pool: Pool,
  settings: DrainSettings,
): Promise<Attribution> {
  const outbox = new Outbox(pool);
  try {
    const [classifier, identity] = await Promise.all([Classifier.create(), outbox.identity()]);
    const initial = await initialSession(pool);
    const drain = new Drain(cashe, outbox, identity, settings);
    const attribution = new Attribution(() => drain.installation.source);
    intercept(pool, { attribution, classifier, drain, sessions: new Sessions(drain, initial) });
    await drain.wait(true);
    return attribution;
  } catch (error) {
    await outbox.close();
    throw error;
  }
}

async function initialSession(pool: Pool): ReturnType<typeof readSession> {
  const client = await pool.connect();
  client.on('error', () => {}); // The query rejects too.
  try {
    if (!('connection' in client)) throw new TypeError('trackPool does not support pg-native');
    return await readSession((text) => client.query(text));
  } finally {
    // Closed, because it would miss a 'connect' listener that the application adds next.
    client.release(true);
  }
}

function intercept(pool: Pool, tracking: Tracking): void {
  const known = new WeakSet<Client>();
  const track = (client: Client): void => {
    if (!known.has(client)) trackClient(client, tracking);
    known.add(client);
  };
  pool.on('acquire', track);
  // Clients that are checked out already.
  for (const client of Reflect.get(pool, '_clients') ?? []) if (client.release) track(client);
  watchForStalls(pool, () => tracking.attribution.connectingLoads());
  const [connect, end] = [pool.connect.bind(pool), pool.end.bind(pool)];
  Object.assign(pool, {
    // The pool would call back in the context of the call that released the client. Its `query`
    // comes through here too.
    connect: (callback?: () => void) =>
      callback ? connect(AsyncResource.bind(callback)) : connect(),
    end(callback?: (error?: Error) => void) {
      const ended = end().then(() => tracking.drain.close());
      return callback ? void ended.then(() => callback(), callback) : ended;
    },
  });
}
