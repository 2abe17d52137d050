/** A Redis client for comparisons. Loads ioredis lazily, because it is only a dev dependency. */
import type { Cluster, Redis } from 'ioredis';

interface RedisClient {
  set(key: string, value: Uint8Array): Promise<unknown>;
  get(key: string): Promise<Uint8Array | undefined>;
  close(): Promise<void>;
}

export async function openRedis(endpoint: string, enableAutoPipelining = false): Promise<Redis> {
  const Client = await loadIoredis();
  // Never reconnect: a lost connection must fail the benchmark.
  const once = { lazyConnect: true, retryStrategy: () => null };
  const redis = new Client({ ...hostAndPort(endpoint), ...once, enableAutoPipelining });
  redis.on('error', () => undefined); // Pending calls reject with the same error.
  await redis.connect();
  return redis;
}

/** Runs `work` on a connection of its own. */
export async function withRedis<T>(
  endpoint: string,
  work: (redis: Redis) => Promise<T>,
): Promise<T> {
  const redis = await openRedis(endpoint);
  try {
    return await work(redis);
  } finally {
    redis.disconnect();
  }
}

export function hostAndPort(endpoint: string): { readonly host: string; readonly port: number } {
  const [host = '', port = ''] = endpoint.split(':');
  return { host, port: Number(port) };
}

/** Returns a field of the reply to INFO. */
export async function infoField(redis: Redis, section: string, name: string): Promise<string> {
  const lines = (await redis.info(section)).split('\r\n');
  const line = lines.find((one) => one.startsWith(`${name}:`));
  if (line === undefined) throw new Error(`INFO ${section} has no field ${name}`);
  return line.slice(name.length + 1);
}

export async function connectRedis(endpoint: string, isPipelined: boolean): Promise<RedisClient> {
  return clientOf(await openRedis(endpoint, isPipelined));
}

export async function connectRedisCluster(seed: string): Promise<RedisClient> {
  const Client = await loadIoredis();
  const options = { lazyConnect: true, enableAutoPipelining: true, slotsRefreshTimeout: 10_000 };
  const cluster = new Client.Cluster([hostAndPort(seed)], options);
  await cluster.connect();
  return clientOf(cluster);
}

function clientOf(redis: Redis | Cluster): RedisClient {
  return {
    // ioredis needs a Buffer, so wrap the bytes without copying.
    set: (key, value) => redis.set(key, Buffer.from(value.buffer, value.byteOffset, value.length)),
    get: async (key) => (await redis.getBuffer(key)) ?? undefined,
    close: async () => {
      await redis.quit();
    },
  };
}

/** Imports ioredis, or throws an error that explains how to install it. */
async function loadIoredis(): Promise<typeof Redis> {
  try {
    return (await import('ioredis')).Redis;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ERR_MODULE_NOT_FOUND') throw error;
    throw new Error('ioredis is not installed; `npm ci` without --omit=dev installs it');
  }
}
