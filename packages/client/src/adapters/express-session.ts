/** `@cashe/client/express-session`: a session store, with the keys and values of connect-redis. */
import type { Cashe } from '../api/cashe.js';
import { invalid } from '../options/known-options.js';
import { type ClientSource, checkOptions, clientOf } from './options.js';

export interface SessionStoreOptions {
  /** Precedes every session ID. Default: `sess:`. */
  readonly keyPrefix?: string | undefined;
  /** How long an idle session lives if its cookie has no `maxAge`. Default: one day. */
  readonly ttlMs?: number | undefined;
}

interface Session {
  readonly cookie?: { expires?: Date | string | null; readonly originalMaxAge?: number | null };
}

type Callback = (error: unknown, result?: unknown) => void;
type BaseStore = new () => { createSession(request: unknown, data: Session): Session };

/**
 * Returns a store for express-session. Pass that module as `expressSession`.
 *
 * A session that was destroyed stays destroyed, even if a request that loaded it earlier saves it.
 */
export function createSessionStore<Store extends object>(
  expressSession: { readonly Store: abstract new () => Store },
  client: ClientSource,
  { keyPrefix = 'sess:', ttlMs: defaultTtlMs = 86_400_000 }: SessionStoreOptions = {},
): Store & Required<Store> {
  const Base: unknown = expressSession?.Store;
  if (typeof Base !== 'function')
    throw invalid('the first argument must be the express-session module');
  const connected = clientOf(client);
  checkOptions(keyPrefix, defaultTtlMs);
  /** The session objects of requests that were loaded or saved, with their ID and `maxAge` then. */
  const stored = new WeakMap<Session, { readonly id: unknown; readonly maxAge: unknown }>();

  function markStored(session: Session): void {
    const id: unknown = Reflect.get(session, 'id');
    stored.set(session, { id, maxAge: session.cookie?.originalMaxAge });
  }

  function ttlOf({ cookie }: Session): number {
    return cookie?.expires ? new Date(cookie.expires).getTime() - Date.now() : defaultTtlMs;
  }

  /** Calls back outside the promise chain, so that the callback's exceptions are not caught. */
  function run(done: Callback | undefined, call: (cashe: Cashe) => Promise<unknown>): void {
    connected.then(call).then(
      (result) => done && process.nextTick(done, null, result),
      (error) => (done ? process.nextTick(done, error) : process.emitWarning(error)),
    );
  }

  class CasheStore extends (Base as BaseStore) {
    override createSession(request: unknown, data: Session): Session {
      const session = super.createSession(request, data);
      markStored(session);
      return session;
    }

    get(id: string, done: Callback): void {
      run(done, async (cashe) => {
        // With `failOpen`, an outage would look like a miss and replace the user's cookie.
        const entry = await cashe.getEntry(keyPrefix + id, { as: 'string', failOpen: false });
        if (entry === undefined) return null;
        const session = JSON.parse(entry.value) as Session;
        // `touch` renews only the TTL, so the stored date may be outdated.
        if (session.cookie?.expires && entry.ttlMs) {
          session.cookie.expires = new Date(Date.now() + entry.ttlMs).toISOString();
        }
        return session;
      });
    }

    set(id: string, session: Session, done?: Callback): void {
      run(done, async (cashe) => {
        const options = { ttlMs: ttlOf(session), ifPresent: stored.get(session)?.id === id };
        if (options.ttlMs <= 0) await cashe.delete(keyPrefix + id);
        else await cashe.set(keyPrefix + id, JSON.stringify(session), options);
        markStored(session);
      });
    }

    touch(id: string, session: Session, done?: Callback): void {
      const ttlMs = ttlOf(session);
      const before = stored.get(session);
      // express-session does not save a session in which only the cookie has changed.
      const hasNewMaxAge = before !== undefined && !isSameAge(before.maxAge, session);
      if (ttlMs <= 0 || hasNewMaxAge) this.set(id, session, done);
      else run(done, (cashe) => cashe.touch(keyPrefix + id, { ttlMs }));
    }

    destroy(id: string, done?: Callback): void {
      run(done, (cashe) => cashe.delete(keyPrefix + id));
    }

    length(done: Callback): void {
      run(done, (cashe) => cashe.count({ prefix: keyPrefix }));
    }

    clear(done?: Callback): void {
      run(done, (cashe) => cashe.clear({ prefix: keyPrefix }));
    }

    all(done: Callback): void {
      run(done, async (cashe) => {
        const sessions: object[] = [];
        for await (const { key, value } of cashe.scan({ prefix: keyPrefix, as: 'string' })) {
          sessions.push({ ...JSON.parse(value), id: key.slice(keyPrefix.length) });
        }
        return sessions;
      });
    }
  }
  const store: object = new CasheStore();
  return store as Store & Required<Store>;
}

/** express-session derives the age from two readings of the clock, so it drifts a little. */
function isSameAge(maxAge: unknown, { cookie }: Session): boolean {
  return Math.abs(Number(maxAge ?? 0) - Number(cookie?.originalMaxAge ?? 0)) < 1000;
}
