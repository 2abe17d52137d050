/** The current page is kept in the URL's fragment, which browsers do not send to servers. */
import { useEffect, useState } from 'preact/hooks';
import { DATABASE_COUNT } from '../api/execute.js';
import { type Bytes, escaped, unescaped } from './bytes.js';
import { typedPrefix } from './patterns.js';

export interface Route {
  readonly page: string;
  readonly db: number;
  /** A prefix or a pattern, as it was typed. */
  readonly prefix: string;
  readonly search: string;
  readonly type: string;
  /** The selected key, which can be the empty one. */
  readonly key: Bytes | undefined;
}

export function linkTo({ page, key, ...parameters }: Partial<Route>): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(parameters)) if (value) query.set(name, String(value));
  if (key !== undefined) query.set('key', escaped(key));
  return query.size === 0 ? `#/${page}` : `#/${page}?${query}`;
}

export function goTo(route: Partial<Route>): void {
  location.hash = linkTo(route);
}

/** The route that opens a key within its folder. */
export function routeToKey(db: number, key: Bytes): Partial<Route> {
  return { page: 'keys', db, prefix: typedPrefix(/^.*[:/](?=.)/s.exec(key)?.[0] ?? ''), key };
}

export function useRoute(): Route {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const update = (): void => setHash(location.hash);
    update();
    addEventListener('hashchange', update);
    return () => removeEventListener('hashchange', update);
  }, []);
  const [, page = '', query] = /^#\/(\w*)\??(.*)$/.exec(hash) ?? [];
  const parameters = new URLSearchParams(query);
  const text = (name: string): string => parameters.get(name) ?? '';
  const db = Number(text('db'));
  return {
    page,
    db: Number.isInteger(db) && db > 0 && db < DATABASE_COUNT ? db : 0,
    prefix: text('prefix'),
    search: text('search'),
    type: text('type'),
    key: parameters.has('key') ? unescaped(text('key')) : undefined,
  };
}
