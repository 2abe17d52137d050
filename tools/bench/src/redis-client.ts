/** ioredis, which only whoever compares needs: it is a development dependency. */
interface RedisClient {
  set(key: string, value: Uint8Array): Promise<unknown>;
  get(key: string): Promise<Uint8Array | undefined>;
  close(): Promise<void>;
}

export async function connectRedis(endpoint: string): Promise<RedisClient> {
  const Redis = await loadIoredis();
  const [host = '', port = ''] = endpoint.split(':');
  // A lost connection fails the load; it is not made again behind its back.
  const once = { lazyConnect: true, retryStrategy: () => null };
  const redis = new Redis({ host, port: Number(port), ...once });
  redis.on('error', () => undefined); // The calls fail with it, too.
  await redis.connect();
  return {
    // A Buffer over the same bytes: ioredis takes no other kind of them.
    set: (key, value) => redis.set(key, Buffer.from(value.buffer, value.byteOffset, value.length)),
    get: async (key) => (await redis.getBuffer(key)) ?? undefined,
    close: async () => {
      await redis.quit();
    },
  };
}

/** The package, or a sentence that says how to get it. */
async function loadIoredis(): Promise<typeof import('ioredis').Redis> {
  try {
    return (await import('ioredis')).Redis;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ERR_MODULE_NOT_FOUND') throw error;
    throw new Error('ioredis is not installed; `npm ci` without --omit=dev installs it');
  }
}
