/** Lists and searches keys in bounded steps, so that the size of the cache does not matter. */
import type { Api } from '../api/client.js';

export interface ListedKey {
  readonly key: string;
  readonly is_folder?: boolean;
  readonly type?: string;
  readonly ttl_ms?: number;
}

interface Listing {
  readonly keys: readonly ListedKey[];
  readonly examinedCount: number;
  /** Where the next page starts; undefined at the end. */
  readonly next: string | undefined;
}

interface ListQuery {
  readonly prefix: string;
  /** Only keys that contain this text after the prefix, in any case. A search shows no folders. */
  readonly search: string;
  readonly delimiter: string;
  readonly start: string | undefined;
}

/** The first scan of a shard builds its index, which takes seconds for millions of keys. */
export const SCAN_MS = 60_000;
const PAGE_KEYS = 100;
const SEARCH_STEP_KEYS = 1_024;
/** After this many requests a page ends, however few keys it has. */
const REQUESTS_MAX = 250;

export async function listKeys(
  api: Api,
  { prefix, search, delimiter, start }: ListQuery,
  signal: AbortSignal,
  show: (listing: Listing) => void,
): Promise<Listing> {
  const wanted = search.toLowerCase();
  const matches = ({ key }: ListedKey): boolean =>
    key.slice(prefix.length).toLowerCase().includes(wanted);
  const range =
    search === ''
      ? { limit: PAGE_KEYS, delimiter: delimiter || undefined }
      : { limit: SEARCH_STEP_KEYS };
  let listing: Listing = { keys: [], examinedCount: 0, next: start };
  for (let requests = 1; ; requests++) {
    const query = { prefix, start: listing.next, keys_only: true, timeout: SCAN_MS, ...range };
    const page = await api.json<{ keys: ListedKey[]; cursor?: string }>('keys', { query, signal });
    const keys = [...listing.keys, ...page.keys.filter(matches)];
    listing = {
      keys: keys.slice(0, PAGE_KEYS),
      examinedCount: listing.examinedCount + page.keys.length,
      next: keys[PAGE_KEYS]?.key ?? page.cursor,
    };
    const isFull = keys.length >= PAGE_KEYS || requests === REQUESTS_MAX;
    if (isFull || listing.next === undefined) return listing;
    if (search !== '') show(listing);
  }
}
