// What cached functions report: shared names, other clients, stale periods, verify and stats.
import { compileFunction } from 'node:vm';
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
  const define = "cashe.cached('invoice', () => tenant)()";
  const inConstructor = `new (class { constructor() { this.result = ${define} } })().result`;
  /** Runs the code as a CommonJS module, and lets the event loop go on. */
  async function load(code, tenant, filename = 'invoices.js') {
    const result = compileFunction(`return ${code}`, ['cashe', 'tenant'], { filename })(
      cashe,
      tenant,
    );
    return result.catch((error) => error.message).finally(() => cluster.advance(0));
  }
  async function inDevelopment(run) {
    const env = jest.replaceProperty(process, 'env', { ...process.env, NODE_ENV: 'development' });
    return run().finally(() => env.restore());
  }
  const rejection = expect.stringMatching(/^INVALID_ARGUMENT.*"invoice".*tenant/);

  it('rejects the calls of all but the first object that defines it', async () => {
    const results = [];
    for (const tenant of ['north', 'south', 'east'])
      results.push(await load(inConstructor, tenant));
    expect(results).toEqual(['north', rejection, rejection]);
  });

  it('rejects a loop in a module, also on a development server', async () => {
    const loop = `Promise.all([1, 2].map((tenant) => ${define}))`;
    expect(await inDevelopment(() => load(loop))).toEqual(rejection);
  });

  it.each([
    ['a module that is loaded again', (file) => load(define, file)],
    ['a development server', (file) => inDevelopment(() => load(inConstructor, file))],
    ['copies of a module in several bundles', (file) => load(inConstructor, file, file)],
  ])('has separate results for %s', async (_, run) => {
    for (const file of ['page.js', 'route.js', 'job.js']) expect(await run(file)).toBe(file);
  });

  it('accepts the same function, another version, and one that only invalidates', async () => {
    let runs = 0;
    const selectOf = () => () => ++runs;
    const select = selectOf();
    await cashe.cached('invoice', selectOf()).invalidate();
    const results = [];
    for (const version of [1, 2]) {
      results.push(await cashe.cached('invoice', select)());
      results.push(await cashe.cached('invoice', selectOf(), { version })());
    }
    expect(results).toEqual([1, 2, 1, 3]);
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

it('returns a result whose TTL is too large, and reports its failed store', async () => {
  const page = cashe.cached('page', () => 'row', { ttlMs: 1, ttlMsOf: () => 1e30 });
  expect(await page()).toBe('row');
  await cluster.advance(0);
  expect(warnings).toEqual([expect.stringMatching(/^could not store the value of "page:/)]);
});
