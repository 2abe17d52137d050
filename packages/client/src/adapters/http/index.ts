/** `@cashe/client/http`: caches whole responses. See docs/guides/http.md. */
export type { CachedExplanation, CachedPayoff, CachedStats } from '../../options/cached-options.js';
export type { ClientSource } from '../options.js';
export { expressCache } from './express.js';
export { fastifyCache } from './fastify.js';
export { fetchCache } from './fetch.js';
export { type KoaContext, koaCache } from './koa.js';
export { nestCache } from './nest.js';
export {
  ANONYMOUS,
  type Audience,
  CREDENTIALS,
  type HttpCache,
  type HttpCacheOptions,
} from './options.js';
