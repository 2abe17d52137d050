// What cached functions report: shared names, other clients, stale periods, verify and stats.
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { TestCluster } from '../src/index.js';
import { gated } from './support/gated.js';
import { stopRealTime } from './support/real-time.js';

stopRealTime();

let cluster: TestCluster;
let cashe: ReturnType<TestCluster['connect']>;
let warnings: string[];

beforeEach(() => {
  cluster = new TestCluster();
  cashe = cluster.connect();
  warnings = [];
  jest.spyOn(process, 'emitWarning').mockImplementation((message) => void warnings.push(message));
});
afterEach(async () => {
  await cluster.close();
  process.emitWarning.mockRestore();
});

describe('a name that is defined again', () => {
  const define = (tenant, options = {}) => cashe.cached('invoice', () => tenant, options);

  it('is rejected, however late and whatever its version or text', async () => {
    expect(() => define('north', { ttlMs: -1 })).toThrow('ttlMs');
    const first = define('north');
    await cluster.advance(1_000);
    const rejection = /^INVALID_ARGUMENT.*"invoice".*tenant/;
    expect(() => define('south')).toThrow(rejection);
    expect(() => define('south', { version: 2 })).toThrow(rejection);
    expect(() => cashe.cached('invoice', () => 'east')).toThrow(rejection);
    expect(await first()).toBe('north');
  });

  it('has separate results on a development server, and shares invalidations', async () => {
    const env = jest.replaceProperty(process, 'env', { ...process.env, NODE_ENV: 'development' });
    const reloads = ['a', 'b', 'c'].map((edit) => define(edit, { storeInBackground: false }));
    env.restore();
    for (const [at, edit] of ['a', 'b', 'c'].entries()) expect(await reloads[at]()).toBe(edit);
    await reloads[2].invalidate();
    expect(await cashe.count()).toBe(0);
  });
});

it('gets no results of an earlier start of a development server', async () => {
  const env = jest.replaceProperty(process, 'env', { ...process.env, NODE_ENV: 'development' });
  const starts = ['old', 'edited'].map((edit) =>
    cluster.connect().cached('invoice', () => edit, { storeInBackground: false }),
  );
  env.restore();
  expect([await starts[0](), await starts[1]()]).toEqual(['old', 'edited']);
});

it('caches no result that was built from that of another client', async () => {
  let cents = 12;
  const price = cluster.connect().cached('price', () => cents);
  const banner = cashe.cached('banner', () => price());
  const page = cashe.cached('page', () => banner());
  await page();
  cents = 15;
  await price.invalidate();
  expect([await page(), await price(), price.stats().loads]).toEqual([15, 15, 2]);
  expect(warnings).toEqual([expect.stringMatching(/"banner".*"price" of another client/)]);
});

it.each([
  [{ ttlMs: 2_000 }, 1],
  [{ ttlMs: 2_000, staleIfErrorMs: 60_000 }, 0],
  [{ ttlMs: 3_600_000 }, 0],
  [{}, 0],
])('reports whether an inner function with %j shortens a stale period', async (options, count) => {
  const total = cashe.cached('total', () => 1, options);
  const report = cashe.cached('report', (_id) => total(), { ttlMs: 2_000, staleIfErrorMs: 60_000 });
  for (const id of [1, 2]) {
    await report(id);
    await cluster.advance(100.5);
  }
  expect(warnings).toEqual(Array(count).fill(expect.stringMatching(/"report".*stale.*"total"/)));
});

describe('verify', () => {
  async function reportsAfter(second) {
    const source = cashe.addSource({ name: 'shop', maxLagMs: 0, catchUp: async () => undefined });
    const runs = [() => ({ count: 5 }), () => second(source.currentLoad())];
    const inner = cashe.cached('inner', () => runs.shift()());
    const onMismatch = jest.fn();
    const stock = cashe.cached('stock', () => inner(), { verify: 1, onMismatch });
    for (const _ of ['miss', 'hit']) {
      await stock();
      await cluster.advance(2_000);
    }
    return onMismatch.mock.calls.map(([{ field }]) => field);
  }

  it.each([
    [0, ['count']],
    [5, []],
  ])('compares a run that writes, and finds %d', async (count, fields) => {
    const write = (load) => load.doNotCache('it writes') ?? { count };
    expect(await reportsAfter(write)).toEqual(fields);
  });

  it('compares a result that cannot be cached', async () => {
    expect(await reportsAfter(() => ({ count: new URL('http://a') }))).toEqual(['count']);
  });

  it('skips a call whose argument has changed since', async () => {
    const page = cashe.cached('page', ({ id }) => id, { key: ({ id }) => id, verify: 1 });
    await page({ id: 1 });
    await cluster.advance(0);
    const query = { id: 1 };
    const call = page(query);
    query.id = 2;
    await call;
    await cluster.advance(2_000);
    expect(warnings).toEqual([]);
  });
});

describe('stats', () => {
  const about = (ms: number) => expect.closeTo(ms, -1);

  it('count what hits and shared runs have saved, and what they have waited', async () => {
    const { finish, load } = gated();
    const slow = cashe.cached('slow', load);
    const calls = [slow()];
    await cluster.advance(200);
    calls.push(slow());
    await cluster.advance(100);
    finish[0]('row');
    await Promise.all(calls);
    await slow();
    expect(slow.stats()).toMatchObject({ savedMs: about(600), addedMs: about(100) });

    const elsewhere = cluster.connect().cached('slow', load);
    await elsewhere();
    expect(elsewhere.stats()).toMatchObject({ hits: 1, addedMs: about(0) });
    expect(elsewhere.stats()).not.toHaveProperty('savedMs');
  });

  it('count the wait for a cluster that is down', async () => {
    const quick = cashe.cached('quick', () => 1, { timeoutMs: 100 });
    cluster.stop();
    const call = quick();
    await cluster.advance(1_000);
    await call;
    expect(quick.stats().savedMs).toBe(0);
    expect(quick.stats().addedMs).toBeGreaterThanOrEqual(100);
  });
});

it('returns a result whose TTL is too large, and reports its failed store', async () => {
  const page = cashe.cached('page', () => 'row', { ttlMs: 1, ttlMsOf: () => 1e30 });
  expect(await page()).toBe('row');
  await cluster.advance(0);
  expect(warnings).toEqual([expect.stringMatching(/^could not store the value of "page:/)]);
});
