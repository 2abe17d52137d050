// The option `near: { lease: true }`. The simulator checks its rules under faults.
import { fetchCache } from '@cashe/client/http';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { TestCluster } from '../src/index.js';
import { stopRealTime } from './support/real-time.js';

stopRealTime();

const near = { lease: true };
let cluster: TestCluster;
let cashe: ReturnType<TestCluster['connect']>;
let other: typeof cashe;

beforeEach(() => {
  cluster = new TestCluster();
  [cashe, other] = [cluster.connect(), cluster.connect()];
});
afterEach(() => cluster.close());

/** Whether the call ends without a turn of the event loop, and so without a request. */
async function isImmediate(call: () => Promise<unknown>): Promise<boolean> {
  let hasEnded = false;
  const ended = call().then(() => (hasEnded = true));
  for (let left = 200; left > 0; left--) await undefined;
  const result = hasEnded;
  await ended;
  return result;
}

async function takeLease(call: () => Promise<unknown>): Promise<void> {
  for (let left = 3; left > 0; left--) {
    await call();
    await cluster.advance(1);
  }
}

it('serves hits without a request, and none after an invalidation of another client', async () => {
  let version = 0;
  const row = cashe.cached('row', () => version, { near });
  const page = cashe.cached('page', () => row(), { near });
  const ways = [
    () => other.invalidateTag(row.tagOf()),
    () => other.invalidateTags(['unused', row.tagOf()]),
    () => other.clear({ all: true }),
    () => other.clear({ prefix: 'ro' }),
    () => row.invalidateAll(),
  ];
  for (const invalidate of ways) {
    await takeLease(page);
    await cluster.advance(2_000);
    expect([await isImmediate(page), await isImmediate(row)]).toEqual([true, true]);
    version += 1;
    await invalidate();
    expect([await page(), await row()]).toEqual([version, version]);
  }
});

it('learns of a delete within a lease, and asks the cluster again after a long pause', async () => {
  let version = 0;
  const row = cashe.cached('row', () => version, { near });
  await takeLease(row);
  version += 1;
  await other.delete((await row.explain()).key);
  await cluster.advance(550);
  expect(await row()).toBe(1);
  await cluster.advance(60_000);
  expect(await isImmediate(row)).toBe(false);
});

it('serves HTTP responses under a lease', async () => {
  let version = 0;
  const options = { name: 'http', paths: ['/'], tags: ['site'], near };
  const cache = fetchCache(cashe, () => new Response(`${version}`), options);
  const get = (): Promise<Response> => cache(new Request('http://shop.test/'));
  await takeLease(async () => (await get()).text());
  expect(await isImmediate(get)).toBe(true);
  version += 1;
  await other.invalidateTag('site');
  expect(await (await get()).text()).toBe('1');
});

it("still reads a data source's change log", async () => {
  const log = { committed: 0, read: 0 };
  const source = cashe.addSource({
    name: 'db',
    maxLagMs: 0,
    catchUp: async () => (log.read = log.committed),
    changeLog: {
      position: () => `${log.read}`,
      isCurrent: ({ position }, asOf) => position === asOf,
    },
  });
  const select = (): number => {
    source.currentLoad()?.dependOn(['db:rows']);
    return log.committed;
  };
  const row = cashe.cached('row', select, { near });
  await takeLease(row);
  expect(row.stats().loads).toBe(1);
  log.committed += 1;
  expect(await row()).toBe(1);
});

it('gives each hit a copy of its own, with all its types, and counts it', async () => {
  const select = () => ({ at: new Date(0), sizes: [{ of: new Map([[1n, undefined]]) }] });
  const row = cashe.cached('row', select, { near });
  await takeLease(row);
  const { localHits } = row.stats();
  for (let left = 4; left > 0; left--) {
    const hit = await row();
    expect(hit).toEqual(select());
    hit.at.setTime(1);
    hit.sizes.pop()!.of.clear();
  }
  expect(row.stats().localHits).toBe(localHits + 4);
});

it('is rejected by namespaces, and together with maxStaleMs', () => {
  expect(() => cashe.namespace('users', { near } as object)).toThrow('only cached functions');
  const both = { near: { lease: true, maxStaleMs: 100 } };
  expect(() => cashe.cached('row', () => 0, both)).toThrow('either lease or maxStaleMs');
});
