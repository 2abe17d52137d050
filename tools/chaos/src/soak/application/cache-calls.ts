/** The application's cache, sessions and rate limits. */
import { randomInt } from 'node:crypto';
import { GetRequest, KVService, SetRequest } from '@cashe/proto';
import type { Context } from './context.js';
import type { Call } from './load.js';
import type { ClientName } from './messages.js';
import { PageHistory, type ReadResult, tagOf } from './page-history.js';

interface Store {
  readonly client: ClientName;
  readonly weight: number;
  get(key: string): Promise<string | undefined>;
  set(key: string, value: string): Promise<unknown>;
}

const ttlMs = 120_000;
const pageCount = 20_000;
const userCount = 1_000;
const largeCount = 4;
const largeBytes = 3_000_000;

const wrongReads: Readonly<Partial<Record<ReadResult, string>>> = {
  stale: 'a page that had been overwritten',
  invalidated: 'a page whose tag had been invalidated',
  'never written': 'a page that nobody wrote',
};

/** Half of the calls follow Zipf's law, so that reads meet recent writes even at a low rate. */
function pickPage(): number {
  return Math.random() < 0.5 ? randomInt(pageCount) : Math.floor(pageCount ** Math.random());
}

/** Nine of ten pages have 50 to 500 bytes, most others 4 KB, and one in 500 has 100 KB. */
function pageOf(number: number, version: number): string {
  const ordinaryBytes = number % 10 === 0 ? 4_000 : 50 + (number % 450);
  return `${version} page ${number}`.padEnd(number % 500 === 0 ? 100_000 : ordinaryBytes, '.');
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

function callsOf(store: Store, pages: PageHistory, { sdk, redis, load, expect }: Context): Call[] {
  const { client, weight } = store;
  return [
    {
      client,
      name: 'cache read',
      weight: 500 * weight,
      async run() {
        const number = pickPage();
        const result = await pages.read(number, async () => {
          const value = await store.get(`page:${number}`);
          if (value === undefined) return undefined;
          const version = Number.parseInt(value, 10);
          expect(value === pageOf(number, version), `${client} read a wrong page`);
          return version;
        });
        expect(!(result in wrongReads), `${client} read ${wrongReads[result]}`);
        if (result === 'hit' || result === 'miss') load.noteRead(result === 'hit');
      },
    },
    {
      client,
      name: 'cache write',
      weight: 150 * weight,
      run() {
        const number = pickPage();
        const resends = redis.resends();
        return pages.write(number, false, async (version) => {
          await store.set(`page:${number}`, pageOf(number, version));
          return client !== 'ioredis' || redis.resends() === resends;
        });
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
  const pages = new PageHistory(ttlMs);
  const stores = storesOf(context);
  return [
    ...stores.flatMap((store) => callsOf(store, pages, context)),
    ...stores.filter(({ client }) => client !== 'gRPC').map((one) => largeValueCall(one, context)),
    {
      client: 'SDK',
      name: 'tagged write',
      weight: 400,
      run() {
        const number = pickPage();
        const tags = [tagOf(number)];
        return pages.write(number, true, async (version) => {
          await sdk.set(`page:${number}`, pageOf(number, version), { ttlMs, tags });
          return true;
        });
      },
    },
    {
      client: 'SDK',
      name: 'invalidation',
      weight: 20,
      async run(serial) {
        const number = pickPage();
        const tag = tagOf(number);
        await sdk.set(`draft:${serial}`, 'old', { ttlMs, tags: [tag] });
        await pages.invalidate(number, () => sdk.invalidateTag(tag));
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
