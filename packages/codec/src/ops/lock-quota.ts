/**
 * The rejections of a lock beyond its quota. They share the code RESOURCE_EXHAUSTED with a full
 * cache, so these exact messages identify them on the wire, in all releases. Never reword them.
 */
const ADVICE = 'release locks, or raise cache.capacity or cache.max_bytes';

export const lockQuotaErrors: Readonly<Record<'total' | 'share', string>> = {
  total: `the lock quota is used up: ${ADVICE}`,
  share: `this client's share of the lock quota is used up: ${ADVICE}`,
};
