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

describe('a name that is defined again with the same text', () => {
  const define = (select, verify = 1e-12) =>
    cashe.cached('invoice', (id) => select(id), { verify });
  async function call(...functions) {
    for (const one of functions) {
      await one(1);
      await cluster.advance(0);
    }
  }

  it.each([
    ['first', 0, 1],
    ['second', 1, 0],
  ])('warns if the other function gets the result of the %s', async (_, giver, taker) => {
    const tenants = ['north', 'south'].map((tenant) => define((id) => `${id} ${tenant}`));
    await call(tenants[giver], tenants[taker]);
    expect(warnings).toEqual([expect.stringMatching(/^(?!.*(north|south)).*"invoice".*tenant/)]);
  });

  it('stays quiet for a reload, also if the result is stale or differs in each run', async () => {
    let count = 0;
    let row = 'old';
    await call(define(() => row));
    await call(define(() => row));
    await define(() => row).invalidateAll();
    await call(define(() => row));
    row = 'new';
    await call(define(() => row));
    await define(() => row).invalidateAll();
    await call(...[1, 2].map(() => define(() => ++count)));
    expect(warnings).toEqual([]);
  });

  it('stays quiet for an edit on a development server', async () => {
    const env = jest.replaceProperty(process, 'env', { ...process.env, NODE_ENV: 'development' });
    const functions = ['old', 'edited'].map((text) => define(() => text));
    env.restore();
    await call(...functions);
    expect(warnings).toEqual([]);
  });

  it.each([
    [16, 1e-12],
    [0, 0],
  ])('costs %i runs if each request defines it, with verify at %d', async (runs, verify) => {
    const select = jest.fn((id) => id);
    for (let id = 0; id < 30; id++) {
      for (const _ of ['miss', 'hit']) await define(select, verify)(id);
    }
    await cluster.advance(0);
    expect(select).toHaveBeenCalledTimes(30 + runs);
  });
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
