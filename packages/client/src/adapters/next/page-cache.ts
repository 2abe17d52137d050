/** Next.js's `cacheHandler`: pages, route handlers, `fetch` and `unstable_cache`. */
import { join } from 'node:path';
import type { Durations, Entries } from './entries.js';
import { nowMs } from './revalidations.js';

interface ServerContext {
  readonly serverDistDir: string;
  readonly fs: { readFileSync(path: string, encoding: 'utf8'): string };
}

interface CallContext {
  readonly kind?: string;
  readonly tags?: readonly string[];
  /** The tags of the path that is being rendered. */
  readonly softTags?: readonly string[];
  readonly cacheControl?: { readonly revalidate: number | false; readonly expire?: number };
}

interface Value {
  readonly kind: string;
  readonly headers?: Readonly<Record<string, unknown>>;
  readonly pageData?: unknown;
}

interface Cached {
  /** Null for a page that was not found. */
  readonly value: Value | null;
  readonly lastModified: number;
  /** Without it, an instance that has not rendered the page gives it a lifetime of one second. */
  readonly cacheControl: CallContext['cacheControl'];
}

/** Next.js creates one instance per request. */
export type PageCache = new (
  server: ServerContext,
) => {
  get(key: string, context: CallContext): Promise<Cached | null>;
  set(key: string, value: Value | null, context: CallContext): Promise<void>;
  revalidateTag(tags: string | readonly string[], durations?: Durations): Promise<void>;
  resetRequestCache(): void;
};

export function pageCache(entries: Entries): PageCache {
  let buildId: string | undefined;

  return class {
    readonly #server: ServerContext;
    readonly #createdMs = nowMs();
    #firstReadMs: number | undefined;

    constructor(server: ServerContext) {
      this.#server = server;
    }

    async get(
      key: string,
      { kind, tags = [], softTags = [] }: CallContext,
    ): Promise<Cached | null> {
      const found = await entries.get(this.#scoped(key, kind), [...tags, ...softTags]);
      this.#firstReadMs ??= nowMs();
      if (found === undefined) return null;
      return found.isStale ? asStale(found.data as Cached) : (found.data as Cached);
    }

    async set(
      key: string,
      given: Value | null,
      { tags = [], cacheControl }: CallContext,
    ): Promise<void> {
      // Props may hold objects that only JSON can serialize.
      const value = given?.pageData
        ? { ...given, pageData: JSON.parse(JSON.stringify(given.pageData)) }
        : given;
      const header = value?.headers?.['x-next-cache-tags'];
      await entries.set(this.#scoped(key, value?.kind), {
        data: { value, cacheControl, lastModified: Math.floor(nowMs()) } satisfies Cached,
        tags: typeof header === 'string' ? header.split(',') : tags,
        startedMs: this.#firstReadMs ?? this.#createdMs,
        expireSeconds: cacheControl?.expire,
      });
    }

    revalidateTag(tags: string | readonly string[], durations?: Durations): Promise<void> {
      return entries.revalidate([tags].flat(), durations);
    }

    /** Nothing is cached per request. */
    resetRequestCache(): void {}

    /** A page refers to the scripts of its build. Data and images outlive a deployment. */
    #scoped(key: string, kind: string | undefined): string {
      if (kind === 'FETCH' || kind === 'IMAGE') return `${kind} ${key}`;
      const { fs, serverDistDir } = this.#server;
      buildId ??= fs.readFileSync(join(serverDistDir, '..', 'BUILD_ID'), 'utf8');
      return `page ${buildId} ${process.env['NEXT_DEPLOYMENT_ID'] ?? ''} ${key}`;
    }
  };
}

/** Next.js tells a stale entry only by its age. */
function asStale(cached: Cached): Cached {
  if (cached.value?.kind === 'FETCH') return { ...cached, lastModified: Number.MIN_SAFE_INTEGER };
  const lastModified = Math.min(cached.lastModified, nowMs() - 2000);
  return { ...cached, lastModified, cacheControl: { revalidate: 1 } };
}
