// A call that holds what another call's run needs must not wait for that run.
import { AsyncLocalStorage } from 'node:async_hooks';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { TestCluster } from '../src/index.js';
import { stopRealTime } from './support/real-time.js';

stopRealTime();

let cluster: TestCluster;
beforeEach(() => {
  cluster = new TestCluster();
});
afterEach(() => cluster.close());

/** The function needs a resource, which only `holding` has until its call has returned. */
function instance(options = {}) {
  const cashe = cluster.connect();
  const source = cashe.addSource({ name: 'shop', maxLagMs: 0, catchUp: async () => undefined });
  const holder = new AsyncLocalStorage();
  const blocked = [];
  let free: () => void;
  const freed = new Promise<void>((resolve) => {
    free = resolve;
  });
  const select = async () => {
    if (holder.getStore()) return 10;
    blocked.push(source.currentLoad());
    return freed.then(() => 10);
  };
  const price = cashe.cached('price', select, options);
  const holding = (call) => holder.run(true, call).finally(free);
  return { cashe, price, holding, free, blocked };
}

async function expectReleased(blocked, calls) {
  let count = 0;
  for (const call of calls) void call.then(() => count++);
  await cluster.advance(100);
  expect(count).toBe(0);
  for (const _ of ['outer', 'inner']) {
    blocked[0].releaseWaiters();
    await cluster.advance(1_000);
  }
  expect(count).toBe(calls.length);
}

it.each(['itself', 'an outer function'])('releases the waiters of %s', async (kind) => {
  const { blocked, cashe, holding, price } = instance();
  const call = kind === 'itself' ? price : cashe.cached('page', () => price());
  const plain = call();
  await cluster.advance(0);
  await expectReleased(blocked, [plain, holding(call)]);
});

it('releases the processes that wait for its cluster lock', async () => {
  const [a, b] = [instance({ lock: 'cluster' }), instance({ lock: 'cluster' })];
  const plain = a.price();
  await cluster.advance(0);
  await expectReleased(a.blocked, [plain, b.holding(b.price).finally(a.free)]);
});

it('releases equal inner calls that share a run without the cache', async () => {
  const { blocked, cashe, holding, price } = instance();
  let both: Promise<unknown> | undefined;
  const page = cashe.cached('page', () => (both = Promise.all([price(), holding(price)])), {
    verify: 1,
  });
  await cashe.set((await page.explain()).key, '0 [10,10]');
  await cluster.advance(0);
  await page();
  await cluster.advance(0);
  await expectReleased(blocked, [both]);
});

it('releases waiters before they time out, if nothing reports the blocked run', async () => {
  const { blocked, cashe, holding, price } = instance();
  const page = cashe.cached('page', () => price());
  const plain = page();
  await cluster.advance(0);
  const both = Promise.all([plain, holding(page)]);
  await cluster.advance(50_000);
  expect(blocked).toHaveLength(1);
  await cluster.advance(10_000);
  expect(await both).toEqual([10, 10]);
});

it('sends a hung database a limited number of runs', async () => {
  const { blocked, free, price } = instance();
  for (let round = 0; round < 3; round++) {
    for (let call = 0; call < 100; call++) price().catch(() => undefined);
    await cluster.advance(50_000);
  }
  expect(blocked.length).toBeLessThan(90);
  free();
});

it.each([
  ['before the call', true],
  ['before the call', false],
  ['during its run', true],
])('waits for one timeout in an outage that begins %s (near: %s)', async (when, near) => {
  const cashe = cluster.connect();
  const row = cashe.cached('row', (id) => id, { near });
  const section = cashe.cached('section', (id) => row(id), { near });
  const page = cashe.cached('page', async () => {
    if (when === 'during its run') cluster.stop();
    let sum = 0;
    for (let id = 0; id < 20; id++) sum += await section(id);
    return sum;
  });
  await section(0);
  if (when === 'before the call') cluster.stop();
  let sum: number;
  page().then((value) => (sum = value), String);
  await cluster.advance(7_000);
  expect(sum).toBe(190);
  cluster.start();
});
