/**
 * Tracks a pool that a library keeps to itself, through its hook for new `pg` clients.
 *
 * `trackClients` sees neither the pool's configuration nor its queue. So it configures the log's
 * connection like one of the pool's clients. It also infers from the open connections that the pool
 * is full, which could otherwise deadlock a load with the requests that wait for it.
 */
import type { Client, ClientConfig } from 'pg';
import { Classifier } from '../analysis/statements.js';
import type { CasheClient } from '../log/reader.js';
import { trackClient } from './client.js';
import type { Connection } from './connection.js';
import { clientSettingsOf, type TrackClientsOptions } from './options.js';
import type { Session } from './sessions.js';
import { inferStalls } from './stalls.js';
import { TRACKED, Tracking } from './tracking.js';

/** Takes each new client of one pool, after all other setup and before the pool hands it out. */
export interface ClientTracker {
  /** For a hook with a callback, such as Knex's `pool.afterCreate`. */
  <C>(client: C, done: (error: Error | null, client: C) => void): void;
  /** For a hook that awaits a promise, such as Sequelize's `afterConnect`. */
  (client: unknown, config?: unknown): Promise<void>;
  /** Closes the connection to the change log. Call it after you have closed the pool. */
  end(): Promise<void>;
}

const UNSEEN_REQUESTS =
  'the hook of trackClients cannot see a pool timeout: call trackKnex or trackSequelize';

/**
 * Makes cached functions depend on the rows that they read through the clients that the returned
 * hook gets. Tracking begins with the first client, so this needs no database. The Cashe client
 * stores no result until `trackKnex` or `trackSequelize` has been called with the hook.
 */
export function trackClients(cashe: CasheClient, options: TrackClientsOptions = {}): ClientTracker {
  if (typeof cashe?.addSource !== 'function') {
    throw new TypeError('the first argument of trackClients must be a Cashe client');
  }
  const { connection: configOfLog, ...settings } = clientSettingsOf(options);
  const refreshOptions = async (): Promise<void> => {
    pool.options = await configOfLog!();
  };
  const pool = {
    options: {} as ClientConfig,
    Client: undefined as typeof Client | undefined,
    refreshOptions: configOfLog && refreshOptions,
    isCopy: configOfLog === undefined,
    totalCount: 0,
    ending: false,
  };
  let first: Session | undefined;
  const tracking = new Tracking('trackClients', pool, async () => first!);
  const [classifier, open] = [new Classifier(), new Map<Client, Connection>()];
  const onStatementEnd = inferStalls(open, tracking);
  // A run that gets no connection never reaches the hook, and may return a fallback.
  tracking.allowStoring = tracking.watchLoads(cashe).doNotStoreAny(UNSEEN_REQUESTS);

  function intercept(client: Client): Connection {
    const connection = trackClient(client, tracking, classifier, true);
    const plainEnd = client.end;
    // The socket of a discarded client closes only later, if its server still responds.
    const end = (...args: unknown[]): unknown => {
      open.delete(client);
      connection.onClosed();
      return Reflect.apply(plainEnd, client, args);
    };
    Object.defineProperty(Object.assign(client, { end }), TRACKED, { value: tracking });
    open.set(client, connection);
    client.connection.once('end', () => open.delete(client));
    client.connection.on('readyForQuery', () => onStatementEnd(connection));
    return connection;
  }

  async function add(client: Client): Promise<void> {
    if (typeof client?.connection?.on !== 'function') {
      throw new TypeError('the hook of trackClients needs a client of pg, and not of pg-native');
    }
    // Its first query would wait forever.
    if (Reflect.get(client, '_connected') === false) {
      throw new TypeError('the hook of trackClients needs a connected client');
    }
    const owner: Tracking | undefined = Reflect.get(client, TRACKED);
    if (owner === tracking) return;
    if (owner !== undefined) throw new Error('another hook of trackClients has this client');
    const session = await intercept(client).inspect();
    if (first === undefined || !session.isReplica) {
      pool.Client = client.constructor as typeof Client;
      if (pool.isCopy) pool.options = configOf(client);
    }
    first ??= session;
    if (tracking.log === undefined && !pool.ending) await tracking.tryToBegin(cashe, settings);
  }

  async function addOrClose(client: Client): Promise<void> {
    try {
      await add(client);
    } catch (error) {
      // The pool drops the client without closing it, and opens another for its next query.
      client?.end?.(() => {});
      throw error;
    }
  }

  function track(client: Client, done?: unknown): Promise<void> | undefined {
    if (typeof done !== 'function') return addOrClose(client);
    addOrClose(client).then(
      () => done(null, client),
      (error) => done(error, client),
    );
    return undefined;
  }
  const end = (): Promise<void> => {
    pool.ending = true;
    return tracking.end();
  };
  Object.defineProperty(track, TRACKED, { value: tracking });
  return Object.assign(track, { end }) as ClientTracker;
}

/** What a connected client has made of its config, the environment and a password function. */
function configOf(client: Client): ClientConfig {
  const { host, port, database, user, password, ssl } = client;
  const { application_name, options, sslnegotiation } = Reflect.get(client, 'connectionParameters');
  const enableChannelBinding: boolean = Reflect.get(client, 'enableChannelBinding');
  const security = { user, password, ssl, sslnegotiation, enableChannelBinding };
  return { host, port, database, application_name, options, ...security };
}
