/** Shows a hook of `trackClients` the requests for a connection, which it cannot see by itself. */
import { watchConnect } from './failures.js';
import type { ClientTracker } from './track-clients.js';
import { TRACKED, type Tracking } from './tracking.js';

/** Completes `trackClients` for Knex, so that results can be stored. Returns the instance. */
export function trackKnex<K extends object>(track: ClientTracker, knex: K): K {
  const client: unknown = Reflect.get(Object(knex), 'client');
  if (!hasMethod(client, 'acquireConnection')) {
    throw new TypeError('the second argument of trackKnex must be a Knex instance');
  }
  watch(trackingOf('trackKnex', track), client, 'acquireConnection');
  return knex;
}

/** Like `trackKnex`, for Sequelize. */
export function trackSequelize<S extends object>(track: ClientTracker, sequelize: S): S {
  const manager: unknown = Reflect.get(Object(sequelize), 'connectionManager');
  if (!hasMethod(manager, 'getConnection') || !hasMethod(manager, 'close')) {
    throw new TypeError('the second argument of trackSequelize must be a Sequelize instance');
  }
  const tracking = trackingOf('trackSequelize', track);
  watch(tracking, manager, 'getConnection');
  const close = manager.close.bind(manager);
  // It replaces `getConnection` with a function that rejects.
  manager.close = () => {
    const closed = close();
    watch(tracking, manager, 'getConnection');
    return closed;
  };
  return sequelize;
}

type Having<Name extends string> = Record<Name, (...args: unknown[]) => Promise<unknown>>;

function hasMethod<Name extends string>(owner: unknown, name: Name): owner is Having<Name> {
  return typeof Reflect.get(Object(owner), name) === 'function';
}

function trackingOf(name: string, track: ClientTracker): Tracking {
  const tracking: Tracking | undefined = Reflect.get(Object(track), TRACKED);
  if (tracking !== undefined) return tracking;
  throw new TypeError(`the first argument of ${name} must be the result of trackClients()`);
}

function watch<Name extends string>(tracking: Tracking, owner: Having<Name>, name: Name): void {
  const plain = owner[name];
  owner[name] = function (this: unknown, ...args) {
    return watchConnect(tracking.attribution, () => plain.apply(this, args));
  };
  tracking.allowStoring?.();
}
