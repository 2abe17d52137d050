/** The current page is kept in the URL's fragment, which browsers do not send to servers. */
import { useEffect, useState } from 'preact/hooks';

export interface Route {
  readonly page: string;
  readonly prefix: string;
  readonly search: string;
  /** The selected key; empty if there is none. */
  readonly key: string;
}

export function linkTo({ page, ...parameters }: Partial<Route>): string {
  const query = new URLSearchParams(Object.entries(parameters).filter(([, value]) => value));
  return query.size === 0 ? `#/${page}` : `#/${page}?${query}`;
}

export function goTo(route: Partial<Route>): void {
  location.hash = linkTo(route);
}

/** The link that opens a key within its folder. */
export function linkToKey(key: string): string {
  return linkTo({ page: 'keys', prefix: /^.*[:/](?=.)/s.exec(key)?.[0] ?? '', key });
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
  return { page, prefix: text('prefix'), search: text('search'), key: text('key') };
}
