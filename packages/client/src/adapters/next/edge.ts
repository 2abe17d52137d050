/**
 * `@cashe/client/next` in the Edge runtime, which has no sockets. Next.js bundles the cache handler
 * into middleware, where the SDK would fail to load. This handler loads, and caches nothing.
 */
import type { FunctionCache } from './function-cache.js';
import type { PageCache } from './page-cache.js';

export function createCacheHandler(): PageCache & FunctionCache {
  const skip = async (): Promise<undefined> => undefined;
  class Uncached {
    readonly get = async (): Promise<null> => null;
    readonly set = skip;
    readonly revalidateTag = skip;
    resetRequestCache(): void {}
  }
  const getExpiration = async (): Promise<number> => Infinity;
  return Object.assign(Uncached, {
    get: skip,
    set: skip,
    refreshTags: skip,
    updateTags: skip,
    getExpiration,
  });
}
