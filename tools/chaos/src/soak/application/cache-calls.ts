/** The application's cache, sessions and rate limits. */
import { randomInt } from 'node:crypto';
import { GetRequest, KVService, SetRequest } from '@cashe/proto';
import type { Context } from './context.js';
import type { Call } from './load.js';
import type { ClientName } from './messages.js';

interface Store {
  readonly client: ClientName;
  readonly weight: number;
  get(key: string): Promise<string | undefined>;
  set(key: string, value: string): Promise<unknown>;
}

const ttlMs = 120_000;
const pageCount = 20_000;
const tagCount = 500;
const userCount = 1_000;
const largeCount = 4;
const largeBytes = 3_000_000;

/** Nine of ten pages have 50 to 500 bytes, most others 4 KB, and one in 500 has 100 KB. */
function pageOf(number: number): string {
  const ordinaryBytes = number % 10 === 0 ? 4_000 : 50 + (number % 450);
  return `page ${number}`.padEnd(number % 500 === 0 ? 100_000 : ordinaryBytes, '.');
}

function storesOf({ sdk, redis, grpc }: Context): Store[] {
  return [
    {
      client: 'SDK',
      weight: 4,
      get: (key) => sdk.get(key),
      set: (key, value) => sdk.set(key, value, { ttlMs }),
    },
    {
      client: 'ioredis',
      weight: 3,
      get: async (key) => ((await redis.call('GET', key)) as string | null) ?? undefined,
      set: (key, value) => redis.call('SET', key, value, 'PX', ttlMs),
    },
    {
      client: 'gRPC',
      weight: 1,
      async get(key) {
        const { found, value } = await grpc.call(KVService.get, GetRequest.create({ key }));
        return found ? Buffer.from(value).toString() : undefined;
      },
      set: (key, value) =>
        grpc.call(KVService.set, SetRequest.create({ key, value: Buffer.from(value), ttlMs })),
    },
  ];
}

function callsOf(store: Store, { sdk, expect }: Context): Call[] {
  const { client, weight } = store;
  return [
    {
      client,
      name: 'cache read',
      weight: 500 * weight,
      async run() {
        const number = randomInt(pageCount);
        const value = await store.get(`page:${number}`);
        expect(value === undefined || value === pageOf(number), `${client} read a wrong page`);
      },
    },
    {
      client,
      name: 'cache write',
      weight: 150 * weight,
      run() {
        const number = randomInt(pageCount);
        return store.set(`page:${number}`, pageOf(number));
      },
    },
    {
      client,
      name: 'login',
      weight: 40 * weight,
      async run(serial) {
        const startMs = Date.now();
        const session = `user ${serial}`.padEnd(300);
        await store.set(`session:${serial}`, session);
        const found = await sdk.getAndTouch(`session:${serial}`, { ttlMs });
        expect(found === session || Date.now() - startMs > ttlMs, `${client} lost a session`);
      },
    },
  ];
}

/** Not for gRPC clients, which do not retry a write above their retry buffer. */
function largeValueCall(store: Store, { expect }: Context): Call {
  return {
    client: store.client,
    name: 'large value',
    weight: 1,
    async run() {
      const key = `report:${randomInt(largeCount)}`;
      const value = key.padEnd(largeBytes, '.');
      await store.set(key, value);
      expect((await store.get(key)) === value, `${store.client} lost a large value`);
    },
  };
}

export function cacheCalls(context: Context): Call[] {
  const { sdk, redis, expect } = context;
  const stores = storesOf(context);
  return [
    ...stores.flatMap((store) => callsOf(store, context)),
    ...stores.filter(({ client }) => client !== 'gRPC').map((one) => largeValueCall(one, context)),
    {
      client: 'SDK',
      name: 'tagged write',
      weight: 400,
      run() {
        const number = randomInt(pageCount);
        const tags = [`section:${number % tagCount}`];
        return sdk.set(`page:${number}`, pageOf(number), { ttlMs, tags });
      },
    },
    {
      client: 'SDK',
      name: 'invalidation',
      weight: 20,
      async run(serial) {
        const tag = `section:${randomInt(tagCount)}`;
        await sdk.set(`draft:${serial}`, 'old', { ttlMs, tags: [tag] });
        await sdk.invalidateTag(tag);
        expect(!(await sdk.has(`draft:${serial}`)), 'a key survived the invalidation of its tag');
      },
    },
    {
      client: 'SDK',
      name: 'rate limit',
      weight: 400,
      run: () => sdk.increment(`limit:sdk:${randomInt(userCount)}`, 1, { max: 5, ttlMs }),
    },
    {
      client: 'ioredis',
      name: 'rate limit',
      weight: 300,
      run() {
        const key = `limit:redis:${randomInt(userCount)}`;
        return redis.multi([
          ['incr', key],
          ['pexpire', key, ttlMs, 'NX'],
        ]);
      },
    },
  ];
}
