/** The usual ways to cache on Redis. All but ioredis are installed in `tools/bench/peers`. */
import { createRequire } from 'node:module';
import { hostAndPort, openRedis } from '../clients/redis-client.js';
import { type Instance, ROW_COUNT, ROW_TTL_MS, type Row } from './workload.js';

interface Strings {
  get(key: string): Promise<string | null>;
  set(key: string, text: string): Promise<unknown>;
  del(key: string): Promise<unknown>;
}

export const requirePeer: NodeJS.Require = createRequire(
  new URL('../../peers/package.json', import.meta.url),
);

export function checkPeersInstalled(names: readonly string[]): void {
  try {
    for (const name of names) requirePeer.resolve(name);
  } catch {
    throw new Error(`${names.join(' or ')} is missing; run npm ci --prefix tools/bench/peers`);
  }
}

export async function withIoredis(endpoint: string): Promise<Instance> {
  const redis = await openRedis(endpoint);
  return cacheAside(redis, () => redis.disconnect());
}

export async function withNodeRedis(endpoint: string): Promise<Instance> {
  const redis = requirePeer('redis').createClient({
    socket: hostAndPort(endpoint),
    RESP: 3,
    clientSideCache: { maxEntries: ROW_COUNT },
  });
  await redis.connect();
  return cacheAside(redis, () => redis.destroy());
}

export async function withBentocache(endpoint: string): Promise<Instance> {
  const bento = requirePeer('bentocache');
  const memory = requirePeer('bentocache/drivers/memory');
  const redis = requirePeer('bentocache/drivers/redis');
  const connection = hostAndPort(endpoint);
  const tiers = bento.bentostore();
  tiers.useL1Layer(memory.memoryDriver({ maxItems: ROW_COUNT }));
  tiers.useL2Layer(redis.redisDriver({ connection }));
  tiers.useBus(redis.redisBusDriver({ connection }));
  const cache = new bento.BentoCache({ default: 'tiers', stores: { tiers }, ttl: ROW_TTL_MS });
  return {
    read: (key, load) => cache.getOrSet({ key, factory: load }),
    invalidate: (key) => cache.delete({ key }),
    close: () => cache.disconnectAll(),
  };
}

/** Concurrent misses of a key share one query, as they do in the caching libraries. */
function cacheAside(redis: Strings, close: () => unknown): Instance {
  const running = new Map<string, Promise<Row>>();
  const loadAndStore: Instance['read'] = async (key, load) => {
    try {
      const row = await load();
      await redis.set(key, JSON.stringify(row));
      return row;
    } finally {
      running.delete(key);
    }
  };
  const read: Instance['read'] = async (key, load) => {
    const text = await redis.get(key);
    if (text !== null) return JSON.parse(text);
    if (!running.has(key)) running.set(key, loadAndStore(key, load));
    return running.get(key);
  };
  return { read, invalidate: (key) => redis.del(key), close };
}
