// Races and faults, on the in-memory cluster. test/system/frameworks.test.ts has the frameworks.
import { promisify } from 'node:util';
import { waitUntil } from '@cashe/bench';
import { TestCluster } from '@cashe/testing';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { createSessionStore } from '../../src/adapters/express-session.js';
import { createCacheHandler } from '../../src/adapters/next/index.js';
import type { Cashe } from '../../src/index.js';

const timeoutMs = 100_000;
let cluster: TestCluster;
let cashe: Cashe;
let errors: unknown[];

beforeEach(() => {
  cluster = new TestCluster();
  cashe = cluster.connect({ timeoutMs });
  errors = [];
});
afterEach(() => cluster.close());

/** Lets the calls that `start` makes time out. */
async function inOutage(start) {
  cluster.stop();
  let isSettled = false;
  const result = start().finally(() => {
    isSettled = true;
  });
  while (!isSettled) await cluster.advance(timeoutMs);
  cluster.start();
  return result;
}

describe('the Next.js cache handler', () => {
  const pageWith = (tags) => ({ kind: 'APP_PAGE', headers: { 'x-next-cache-tags': tags } });
  const now = () => performance.timeOrigin + performance.now();

  function instance(buildId = 'one') {
    const connection = cluster.connect({ timeoutMs });
    const Handler = createCacheHandler({ connection, onError: (error) => errors.push(error) });
    const request = () => new Handler({ serverDistDir: '.', fs: { readFileSync: () => buildId } });
    const has = async (key, kind = 'APP_PAGE') => (await request().get(key, { kind })) !== null;
    async function render(key, value, meanwhile?) {
      const handler = request();
      await handler.get(key, { kind: value?.kind });
      await meanwhile?.();
      await handler.set(key, value, {});
    }
    return { Handler, has, render, revalidate: (...args) => request().revalidateTag(...args) };
  }

  it('drops a page whose tag was revalidated during its render', async () => {
    const [a, b] = [instance(), instance()];
    const meanwhile = () => b.revalidate('x').then(() => a.has('/other'));
    await a.render('/x', pageWith('x'), meanwhile);
    expect(await b.has('/x')).toBe(false);
    await a.render('/y', pageWith('y'), meanwhile);
    await a.render('/x', pageWith('x'));
    expect([await b.has('/x'), await b.has('/y'), errors]).toEqual([true, true, []]);
  });

  it('takes long keys, thousands of tags and pages that were not found', async () => {
    const { has, render, revalidate } = instance();
    const key = '/'.repeat(100_000);
    await render(key, pageWith([...Array(5000).keys()].join()));
    await render('/gone', null);
    expect([await has(key), await has('/gone')]).toEqual([true, true]);
    await revalidate('4999');
    expect(await has(key)).toBe(false);
  });

  it('shares data between builds, but no pages', async () => {
    const [a, b] = [instance(), instance('two')];
    await a.render('/', pageWith('x'));
    await a.render('data', { kind: 'FETCH' });
    expect([await b.has('/'), await b.has('data', 'FETCH')]).toEqual([false, true]);
  });

  it('serves a stale page only for its period, and never an expired one', async () => {
    const { has, render, revalidate } = instance();
    for (const tag of 'xyz') await render(tag, pageWith(tag));
    await revalidate('y');
    await revalidate(['x', 'y'], {});
    await revalidate('z', { expire: 0.001 });
    await waitUntil('z expires', timeoutMs, async () => !(await has('z')) || undefined);
    expect([await has('x'), await has('y')]).toEqual([true, false]);
  });

  it('does not revive a page when the record of revalidations is evicted', async () => {
    const { has, render, revalidate } = instance();
    await render('/', pageWith('x'));
    await revalidate('x');
    expect((await cashe.commands.httl('next:tags', ['expired:x']))[0]).toBeGreaterThan(7 * 86_400);
    await cashe.delete('next:tags');
    expect(await has('/')).toBe(false);
  });

  it('revalidates in a full cache', async () => {
    const { has, render, revalidate } = instance();
    await render('/', pageWith('x'));
    await cashe.admin.changeSettings({ changes: { eviction: 'noeviction', bytesMax: 2 ** 21 } });
    await revalidate(['x', 'y'.repeat(2 ** 22)]);
    expect([await has('/'), errors]).toEqual([false, []]);
  });

  it('misses during an outage, and delivers its revalidations afterwards', async () => {
    const [a, b] = [instance(), instance()];
    for (const tag of 'xy') await a.render(tag, pageWith(tag));
    expect(await inOutage(() => a.has('x'))).toBe(false);
    await inOutage(() => a.revalidate('x'));
    await waitUntil('x is revalidated', timeoutMs, async () => !(await b.has('x')) || undefined);
    expect([await b.has('y'), errors.length]).toEqual([true, 2]);
  });

  it("waits for a function's unfinished result, and drops a failed one", async () => {
    const { Handler } = instance();
    await Handler.get('good', []);
    const result = async (value) => ({ value, tags: [], timestamp: now(), expire: 3600 });
    const slow = Handler.get('other', []).then(() => result(new Blob(['text']).stream()));
    void Handler.set('good', slow);
    expect(await new Response((await Handler.get('good', [])).value).text()).toBe('text');
    await Handler.set('bad', result(new ReadableStream({ pull: (stream) => stream.error() })));
    expect(await Handler.get('bad', [])).toBeUndefined();
  });

  it('needs no cluster during a build', async () => {
    process.env.NEXT_PHASE = 'phase-production-build';
    const { has, render } = instance();
    delete process.env.NEXT_PHASE;
    await render('data', { kind: 'FETCH' });
    expect([await has('data', 'FETCH'), await cashe.count()]).toEqual([true, 0]);
  });

  it('rejects a URL or a client in place of its options', () => {
    for (const given of ['cashe://', { url: '' }, cashe, Promise.resolve(cashe)]) {
      expect(() => createCacheHandler(given)).toThrow('createCacheHandler takes');
    }
  });
});

describe('the session store', () => {
  function storeOn(client) {
    const store = createSessionStore({ Store: class {} }, client, { ttlMs: 3_600_000 });
    return (method, ...args) => promisify(store[method]).apply(store, args);
  }

  it('lists, counts and clears only live sessions', async () => {
    const call = storeOn(cashe);
    await cashe.set('other', 'kept');
    await call('set', 'idle', {});
    await cluster.advance(3_600_000);
    for (const id of ['live', 'ended']) await call('set', id, { user: 'ada' });
    await call('touch', 'ended', { cookie: { expires: new Date(1) } });
    expect([await call('all'), await call('length')]).toEqual([[{ id: 'live', user: 'ada' }], 1]);
    await call('clear');
    expect([await call('get', 'live'), await cashe.get('other')]).toEqual([null, 'kept']);
  });

  it('reports an outage even if the client fails open', async () => {
    const call = storeOn(cluster.connect({ failOpen: true }));
    const result = await inOutage(() => call('get', 'id').catch(({ name }) => name));
    expect(result).toBe('CasheError');
  });
});
