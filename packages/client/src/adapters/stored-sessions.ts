/** Reads and writes sessions, so that a request which changed nothing undoes nothing. */
import type { Cashe } from '../api/cashe.js';
import { CasheError } from '../core/error.js';

export interface Session {
  readonly cookie?: { expires?: Date | string | null; readonly originalMaxAge?: number | null };
}

export interface StoredSession {
  readonly value: string;
  readonly revision: number;
}

/** With `failOpen`, an outage would look like a miss and replace the user's cookie. */
const READ_TEXT = { as: 'string', failOpen: false } as const;
/** An attempt is repeated only if another request has just saved the session, and so renewed it. */
const RENEW_ATTEMPTS_MAX = 16;

/** After a miss, it looks again behind the writes in flight, one of which may be the login. */
export async function load(
  cashe: Cashe,
  key: string,
): Promise<(StoredSession & { readonly ttlMs?: number | null | undefined }) | undefined> {
  const entry = await cashe.getEntry(key, READ_TEXT);
  if (entry !== undefined) return entry;
  try {
    // No key has this revision, so the write only waits for its turn in the log.
    await cashe.delete(key, { ifRevision: Number.MAX_SAFE_INTEGER });
  } catch (error) {
    if (!(error instanceof CasheError && error.code === 'PERMISSION_DENIED')) throw error;
  }
  return cashe.getEntry(key, READ_TEXT);
}

/**
 * Renews the session that a request has loaded, and stores its cookie if the request changed that.
 * It keeps the data, and any lifetime, that other requests have saved meanwhile. Returns whether it
 * has stored the cookie.
 */
export async function renew(
  cashe: Cashe,
  key: string,
  loaded: StoredSession,
  { cookie }: Session,
  ttlMs: number,
): Promise<boolean> {
  const before = JSON.parse(loaded.value) as Session;
  const hasNewCookie = !isSameCookie(before.cookie, cookie);
  let current: StoredSession | undefined = loaded;
  for (let attempts = 0; current !== undefined && attempts < RENEW_ATTEMPTS_MAX; attempts++) {
    const session = current === loaded ? before : (JSON.parse(current.value) as Session);
    if (!hasNewCookie && !isSameCookie(session.cookie, cookie)) break;
    const step = hasNewCookie
      ? { set: key, value: JSON.stringify({ ...session, cookie }), ttlMs }
      : { touch: key, ttlMs };
    const { succeeded } = await cashe.transaction({
      if: [{ key, revision: current.revision }],
      then: [step],
    });
    if (succeeded) return hasNewCookie;
    current = await cashe.getEntry(key, READ_TEXT);
  }
  return false;
}

export function hasSameData({ value }: StoredSession, session: Session): boolean {
  const dataOf = (one: Session): string => JSON.stringify({ ...one, cookie: undefined });
  return dataOf(JSON.parse(value)) === dataOf(session);
}

/** express-session derives the age from two readings of the clock, so it drifts a little. */
function isSameCookie(one: Session['cookie'], other: Session['cookie']): boolean {
  const driftMs = Math.abs((one?.originalMaxAge ?? 0) - (other?.originalMaxAge ?? 0));
  return driftMs < 1000 && attributesOf(one) === attributesOf(other);
}

function attributesOf(cookie: Session['cookie']): string {
  return JSON.stringify(cookie, (name, value) =>
    name === 'expires' || name === 'originalMaxAge' ? undefined : value,
  );
}
