/** Where both of Next.js's caches keep their entries. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { createHash } from 'node:crypto';
import { deserialize, serialize } from 'node:v8';
import type { Cashe } from '../../api/cashe.js';
import { nowMs, Revalidations, type Version } from './revalidations.js';

interface NewEntry {
  readonly data: unknown;
  readonly tags: readonly string[];
  /** A time before the data was computed. Later revalidations apply to the entry. */
  readonly startedMs: number;
  readonly expireSeconds?: number | undefined;
}

interface FoundEntry {
  readonly data: unknown;
  readonly isStale: boolean;
}

/** For how many seconds revalidated entries may be served; without `expire`, indefinitely. */
export interface Durations {
  readonly expire?: number | undefined;
}

/** No method rejects, because a page must render while its cache is down. */
export interface Entries {
  /** `tags` apply in addition to those that the entry was stored with. */
  get(key: string, tags: readonly string[]): Promise<FoundEntry | undefined>;
  set(key: string, entry: NewEntry): Promise<void>;
  revalidate(tags: readonly string[], durations: Durations | undefined): Promise<void>;
}

type StoredEntry = NewEntry & { readonly version: Version };

const BUILD_BYTES_MAX = 64 * 1024 * 1024;

export function sharedEntries(
  client: () => Promise<Cashe>,
  keyPrefix: string,
  ttlMs: number,
  onError: (error: unknown) => void,
): Entries {
  const revalidations = new Revalidations(client, `${keyPrefix}tags`, ttlMs);
  // Inside a render, Next.js would notice the client's use of time and random numbers, and the
  // client's sockets would keep that request in memory.
  const outsideRender = AsyncLocalStorage.snapshot();
  const attempt = <T>(call: () => Promise<T>): Promise<T | undefined> =>
    outsideRender(() => call().catch((error) => void onError(error)));
  // The key of a cached function includes its arguments, so it can be any string.
  const storedKey = (key: string): string =>
    keyPrefix + createHash('sha256').update(key, 'utf16le').digest('base64url');

  function decode(bytes: Uint8Array): StoredEntry | undefined {
    try {
      const entry = deserialize(bytes) as StoredEntry;
      // A restart or restore can extend a TTL beyond the record of a revalidation.
      return nowMs() - entry.startedMs < ttlMs ? entry : undefined;
    } catch (error) {
      onError(error);
      return undefined;
    }
  }

  return {
    get: (key, tags) =>
      attempt(async () => {
        const bytes = await (await client()).get(storedKey(key), { as: 'bytes', failOpen: false });
        const entry = bytes && decode(bytes);
        const found = await revalidations.check(entry?.version, entry?.tags.concat(tags) ?? []);
        return found === 'expired' ? undefined : { data: entry?.data, isStale: found === 'stale' };
      }),
    set: (key, entry) =>
      attempt(async () => {
        const version = revalidations.versionAt(entry.startedMs);
        const lifeMs = Math.min(ttlMs, Math.ceil((entry.expireSeconds ?? Infinity) * 1000));
        if (version === undefined || lifeMs <= 0) return;
        const bytes = serialize({ ...entry, version } satisfies StoredEntry);
        await (await client()).set(storedKey(key), bytes, { ttlMs: lifeMs });
      }),
    revalidate: (tags, durations) =>
      attempt(async () => {
        const staleMs = durations === undefined ? 0 : (durations.expire ?? Infinity) * 1000;
        if (tags.length > 0) await revalidations.record(tags, staleMs);
      }),
  };
}

/** Lets the pages of `next build` share their fetches without a cluster. */
export function buildEntries(): Entries {
  const entries = new Map<string, Buffer>();
  let totalBytes = 0;
  return {
    async get(key) {
      const bytes = entries.get(key);
      return bytes && { data: deserialize(bytes), isStale: false };
    },
    async set(key, { data }) {
      if (totalBytes > BUILD_BYTES_MAX) {
        entries.clear();
        totalBytes = 0;
      }
      const bytes = serialize(data);
      totalBytes += key.length + bytes.length;
      entries.set(key, bytes);
    },
    // Next.js rejects revalidations during a build.
    async revalidate() {},
  };
}
