/** A Redis client for comparisons. Loads ioredis lazily, because it is only a dev dependency. */
interface RedisClient {
  set(key: string, value: Uint8Array): Promise<unknown>;
  get(key: string): Promise<Uint8Array | undefined>;
  close(): Promise<void>;
}

export async function connectRedis(endpoint: string): Promise<RedisClient> {
  const Redis = await loadIoredis();
  const [host = '', port = ''] = endpoint.split(':');
  // Never reconnect: a lost connection must fail the benchmark.
  const once = { lazyConnect: true, retryStrategy: () => null };
  const redis = new Redis({ host, port: Number(port), ...once });
  redis.on('error', () => undefined); // Pending calls reject with the same error.
  await redis.connect();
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
async function loadIoredis(): Promise<typeof import('ioredis').Redis> {
  try {
    return (await import('ioredis')).Redis;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ERR_MODULE_NOT_FOUND') throw error;
    throw new Error('ioredis is not installed; `npm ci` without --omit=dev installs it');
  }
}
