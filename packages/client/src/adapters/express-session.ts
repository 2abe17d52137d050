/** `@cashe/client/express-session`: a session store, with the keys and values of connect-redis. */
import type { Writable } from 'node:stream';
import type { Cashe } from '../api/cashe.js';
import { invalid } from '../options/known-options.js';
import { type ClientSource, checkOptions, clientOf } from './options.js';
import { hasSameData, load, renew, type Session, type StoredSession } from './stored-sessions.js';

export interface SessionStoreOptions {
  /** Precedes every session ID. Default: `sess:`. */
  readonly keyPrefix?: string | undefined;
  /** How long an idle session lives if its cookie has no `maxAge`. Default: one day. */
  readonly ttlMs?: number | undefined;
  /** Renews a session's expiry only when it is saved, not with each request. Default: false. */
  readonly disableTouch?: boolean | undefined;
}

interface ListsIds {
  ids(done: (error: unknown, ids?: string[]) => void): void;
}

/** An HTTP/2 request has a stream of its own. */
interface Request {
  readonly stream?: Partial<Writable>;
  readonly socket?: Partial<Writable>;
  readonly res?: { readonly headersSent: boolean; readonly writableEnded: boolean };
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
  {
    keyPrefix = 'sess:',
    ttlMs: defaultTtlMs = 86_400_000,
    disableTouch = false,
  }: SessionStoreOptions = {},
): Store & Required<Store> & ListsIds {
  const Base: unknown = expressSession?.Store;
  if (typeof Base !== 'function')
    throw invalid('the first argument must be the express-session module');
  const connected = clientOf(client);
  checkOptions(keyPrefix, defaultTtlMs);
  /** The results of `get`, from which express-session creates the sessions of requests. */
  const loaded = new WeakMap<Session, StoredSession>();
  /** What each session object was when it was last loaded or saved. */
  const stored = new WeakMap<Session, StoredSession>();

  /** Only a request's session has its ID. Any other object is stored as it is given. */
  function storedAs(id: string, session: Session): StoredSession | undefined {
    return Reflect.get(session, 'id') === id ? stored.get(session) : undefined;
  }

  async function save(cashe: Cashe, id: string, session: Session, isTouch: boolean): Promise<void> {
    const key = keyPrefix + id;
    const ttlMs = ttlOf(session);
    const before = storedAs(id, session);
    if (ttlMs <= 0) {
      await cashe.delete(key);
    } else if (before !== undefined && (isTouch || hasSameData(before, session))) {
      if (!(await renew(cashe, key, before, session, ttlMs))) return;
      const value = JSON.stringify({ ...JSON.parse(before.value), cookie: session.cookie });
      stored.set(session, { ...before, value });
    } else if (isTouch) {
      await cashe.touch(key, { ttlMs });
    } else {
      const value = JSON.stringify(session);
      const { applied, revision } = await cashe.set(key, value, {
        ttlMs,
        ifPresent: before !== undefined,
      });
      if (applied && Reflect.get(session, 'id') === id) stored.set(session, { value, revision });
    }
  }

  function ttlOf({ cookie }: Session): number {
    return cookie?.expires ? new Date(cookie.expires).getTime() - Date.now() : defaultTtlMs;
  }

  /** Calls back outside the promise chain, so that the callback's exceptions are not caught. */
  function run(
    done: Callback | undefined,
    call: (cashe: Cashe) => Promise<unknown>,
    onSettled?: (hasFailed: boolean) => void,
  ): void {
    connected.then(call).then(
      (result) => {
        onSettled?.(false);
        if (done) process.nextTick(done, null, result);
      },
      (error) => {
        onSettled?.(true);
        if (done) process.nextTick(done, error);
        else process.emitWarning(error);
      },
    );
  }

  class CasheStore extends (Base as BaseStore) {
    override createSession(request: unknown, data: Session): Session {
      const session = super.createSession(request, data);
      // Data that did not come straight from `get` has a revision that matches no key.
      stored.set(
        session,
        loaded.get(data) ?? { value: JSON.stringify(session), revision: Number.MAX_SAFE_INTEGER },
      );
      return session;
    }

    get(id: string, done: Callback): void {
      run(done, async (cashe) => {
        const entry = await load(cashe, keyPrefix + id);
        if (entry === undefined) return null;
        const session = JSON.parse(entry.value) as Session;
        // `touch` renews only the TTL, so the stored date may be outdated.
        if (session.cookie?.expires && entry.ttlMs) {
          session.cookie.expires = new Date(Date.now() + entry.ttlMs).toISOString();
        }
        loaded.set(session, entry);
        return session;
      });
    }

    set(id: string, session: Session, done?: Callback): void {
      run(done, (cashe) => save(cashe, id, session, false), holdResponse(session));
    }

    touch(id: string, session: Session, done?: Callback): void {
      run(done, async (cashe) => (disableTouch ? undefined : save(cashe, id, session, true)));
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

    ids(done: Callback): void {
      run(done, async (cashe) => {
        const ids: string[] = [];
        for await (const { key } of cashe.scan({ prefix: keyPrefix, keysOnly: true }))
          ids.push(key.slice(keyPrefix.length));
        return ids;
      });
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
  return store as Store & Required<Store> & ListsIds;
}

/**
 * express-session sends the headers while it saves, so a browser could follow a redirect and read
 * the old session. This buffers the output of the session's request until the result is called.
 * If the save has failed, it is too late to change a buffered status, so the response is aborted.
 */
function holdResponse(session: Session): (hasFailed: boolean) => void {
  const request = (session as { req?: Request } | undefined)?.req;
  const output = request?.stream ?? request?.socket;
  output?.cork?.();
  const response = request?.res;
  const hadHeaders = response?.headersSent;
  return (hasFailed) => {
    const holdsHeaders = !hadHeaders && response?.headersSent && !response.writableEnded;
    if (hasFailed && holdsHeaders) output?.destroy?.();
    else output?.uncork?.();
  };
}
