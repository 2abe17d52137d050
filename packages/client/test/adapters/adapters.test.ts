// Races and faults, on the in-memory cluster. test/system/frameworks.test.ts runs the real
// frameworks.
import { PassThrough } from 'node:stream';
import { promisify } from 'node:util';
import { waitUntil } from '@cashe/bench';
import { TestCluster } from '@cashe/testing';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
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

  function instance(buildId = 'one', options = {}) {
    const connection = cluster.connect({ timeoutMs });
    const Handler = createCacheHandler({
      connection,
      onError: (error) => errors.push(error),
      ...options,
    });
    const manifest = { notFoundRoutes: ['/', '/draft'], preview: { previewModeId: 'secret' } };
    const fs = {
      readFileSync: (path) => (path.endsWith('.json') ? JSON.stringify(manifest) : buildId),
    };
    const request = (secret?) =>
      new Handler({
        serverDistDir: '.',
        fs,
        _requestHeaders: { 'x-prerender-revalidate': secret },
      });
    /** Begins a request for a page of the Pages Router. */
    async function visit(key = '/page', secret?) {
      const handler = request(secret);
      const cached = await handler.get(key, { kind: 'PAGES' });
      return {
        cached,
        html: cached?.value.html,
        store: (html) => handler.set(key, { kind: 'PAGES', html }, {}),
        fail: () => handler.set(key, cached.value, { cacheControl: { revalidate: 3 } }),
      };
    }
    const has = async (key, kind = 'APP_PAGE') => (await request().get(key, { kind })) !== null;
    async function render(key, value, meanwhile?) {
      const handler = request();
      await handler.get(key, { kind: value?.kind });
      await meanwhile?.();
      await handler.set(key, value, {});
    }
    return {
      Handler,
      has,
      render,
      visit,
      revalidate: (...args) => request().revalidateTag(...args),
    };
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

  /** Begins a call of a `'use cache'` function, and returns the function that ends it. */
  async function call({ Handler }, key, tags) {
    await Handler.get(key, []);
    const result = { tags, timestamp: now(), stale: 300, revalidate: 900, expire: 3_600 };
    return () => Handler.set(key, Promise.resolve({ ...result, value: new Response(key).body }));
  }

  it.each([1, 2, 3])(
    'drops a page that may have old data through %i joined calls',
    async (depth) => {
      const [a, b] = [instance(), instance()];
      let finish = await call(a, 'inner', ['x']);
      await b.revalidate(['x', 'y']);
      for (let level = 1; level < depth; level++) {
        const finishOuter = await call(a, `outer ${level}`, ['x']);
        await finish();
        finish = finishOuter;
      }
      await a.render('/y', pageWith('y'), () => a.render('/x', pageWith('x,z'), finish));
      expect([await b.has('/x'), await b.has('/y')]).toEqual([false, true]);
      expect(await b.Handler.get('outer 1', [])).toBeUndefined();
      await a.render('/x', pageWith('x,z'));
      expect([await b.has('/x'), errors]).toEqual([true, []]);
    },
  );

  it('caches again although the calls of a revalidated tag keep overlapping', async () => {
    const a = instance();
    let finish = await call(a, '0', ['x']);
    await a.revalidate('x');
    for (const key of '12345') {
      const finishNext = await call(a, key, ['x']);
      await finish();
      finish = finishNext;
    }
    expect(await a.Handler.get('4', [])).toBeDefined();
  });

  it.each(['012', '021', '102', '120', '201', '210'])(
    'keeps the latest of three renders that end in the order %s',
    async (order) => {
      for (const isAwaited of [true, false]) {
        const renders = [];
        for (let at = 0; at < 3; at++) renders.push(await instance().visit());
        const writes = [];
        for (const at of order) {
          writes.push(renders[at].store(`${at} ${isAwaited}`));
          if (isAwaited) await writes.at(-1);
        }
        await Promise.all(writes);
        expect((await instance().visit()).html).toBe(`2 ${isAwaited}`);
      }
    },
  );

  it('does not let a failed render put the previous page back over a new one', async () => {
    const [a, b] = [instance(), instance()];
    await (await a.visit()).store('old');
    const [good, failing] = [await a.visit(), await b.visit()];
    await good.store('new');
    await failing.fail();
    expect((await b.visit()).html).toBe('new');
  });

  it('outdates a render that res.revalidate joins, but not for a forged header', async () => {
    const [a, b] = [instance(), instance()];
    for (const [secret, html] of [
      ['guess', 'old'],
      ['secret', undefined],
    ]) {
      const slow = await a.visit();
      await a.visit('/page', secret);
      await slow.store('old');
      expect((await b.visit()).html).toBe(html);
    }
    await (await a.visit('/page', 'secret')).store('new');
    expect((await b.visit()).html).toBe('new');
  });

  it('keeps the page during and after revalidations that overlap and fail', async () => {
    const [a, b] = [instance(), instance()];
    await (await a.visit()).store('good');
    const hooks = [await a.visit('/page', 'secret'), await b.visit('/page', 'secret')];
    expect((await a.visit()).html).toBe('good');
    await hooks[0].fail();
    await inOutage(hooks[1].fail);
    expect((await b.visit()).html).toBe('good');
  });

  it('caches again if the cache is emptied during res.revalidate', async () => {
    const { visit } = instance();
    const hook = await visit('/page', 'secret');
    await cashe.clear({ all: true });
    await hook.store('old');
    await (await visit()).store('new');
    expect((await visit()).html).toBe('new');
  });

  it('removes the previous page if a full cache or an outage rejects the new one', async () => {
    const [a, b] = [instance(), instance()];
    for (const key of ['/full', '/down', '/kept']) await (await a.visit(key)).store('old');
    await cashe.admin.changeSettings({ changes: { eviction: 'noeviction', bytesMax: 2 ** 21 } });
    await (await a.visit('/full')).store('x'.repeat(2 ** 22));
    await inOutage(async () => (await a.visit('/down')).store('new'));
    await waitUntil(
      'the page is outdated',
      timeoutMs,
      async () => !(await b.has('/down')) || undefined,
    );
    expect([await b.has('/full'), await b.has('/kept')]).toEqual([false, true]);
  });

  it('replaces an entry whose version a restore has undone', async () => {
    const { revalidate, visit } = instance();
    await revalidate('x');
    await (await visit()).store('old');
    await cashe.commands.hdel('next:tags', 'clock');
    await (await visit()).store('new');
    expect((await visit()).html).toBe('new');
  });

  it('renders a page that the build lacked, in an outage or after an error too', async () => {
    const { visit } = instance();
    await (await visit('/draft')).fail();
    const visits = [
      await visit('/draft'),
      await visit('/index'),
      await inOutage(() => visit('/draft')),
    ];
    expect(visits.map(({ cached }) => cached.lastModified)).toEqual([-1, -1, -1]);
  });

  it('rejects revalidations in an outage', async () => {
    const { revalidate, visit } = instance();
    const results = await inOutage(() =>
      Promise.allSettled([revalidate('x'), visit('/page', 'secret'), visit()]),
    );
    expect(results.map(({ status }) => status)).toEqual(['rejected', 'rejected', 'fulfilled']);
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
    expect(await cashe.commands.ttl('next:tags')).toBeGreaterThan(7 * 86_400);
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
    const [a, b] = [instance('one', { failRevalidations: false }), instance()];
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
      expect(() => createCacheHandler(given)).toThrow(/createCacheHandler (takes|has no option)/);
    }
  });
});

describe('the session store', () => {
  function storeOn(client, options = {}) {
    const store = createSessionStore({ Store: class {} }, client, { ttlMs: 3_600_000, ...options });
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
    expect(await call('ids')).toEqual(['live']);
    await call('clear');
    expect([await call('get', 'live'), await cashe.get('other')]).toEqual([null, 'kept']);
  });

  it('lets an idle session expire with disableTouch', async () => {
    const call = storeOn(cashe, { disableTouch: true });
    await call('set', 'id', {});
    await cluster.advance(3_000_000);
    await call('touch', 'id', {});
    await cluster.advance(700_000);
    expect(await call('get', 'id')).toBeNull();
  });

  it('finds a session whose write is still in flight', async () => {
    const call = storeOn({
      getEntry: (...args) => cashe.getEntry(...args),
      // The login commits just before the store's own write.
      delete: (...args) => cashe.set('sess:id', '{"user":"ada"}').then(() => cashe.delete(...args)),
    });
    expect(await call('get', 'id')).toEqual({ user: 'ada' });
  });

  it.each([
    ['sends', 'an empty new session', {}, {}],
    ['aborts', 'a login', { user: 'ada' }, {}],
    ['sends', 'a login without abortOnFailedSave', { user: 'ada' }, { abortOnFailedSave: false }],
  ])('%s the response after failing to save %s', async (action, _what, data, options) => {
    const req = { socket: new PassThrough(), res: { headersSent: false } };
    const hidden = { id: { value: 'id' }, req: { value: req } };
    const session = Object.defineProperties({ cookie: {}, ...data }, hidden);
    await inOutage(() => {
      const saved = storeOn(cashe, options)('set', 'id', session);
      req.res.headersSent = true;
      return expect(saved).rejects.toThrow('DEADLINE_EXCEEDED');
    });
    const { destroyed, writableCorked } = req.socket;
    expect([destroyed, writableCorked]).toEqual(action === 'sends' ? [false, 0] : [true, 1]);
  });

  describe.each([
    ['data', (number) => ({ cart: number })],
    ['cookie', (number) => ({ cookie: { originalMaxAge: number * 60_000 } })],
  ])('a repeated save of changed %s', (_part, change) => {
    async function changed() {
      const call = storeOn(cashe);
      const session = Object.defineProperty({ cookie: {} }, 'id', { value: 'id' });
      await call('set', 'id', session);
      Object.assign(session, change(1));
      return { call, save: () => call('set', 'id', session) };
    }

    it("keeps another request's newer change", async () => {
      const { call, save } = await changed();
      await Promise.all([save(), call('set', 'id', change(2)), save()]);
      await save();
      expect(await call('get', 'id')).toEqual(change(2));
    });

    it('fails with the save in flight, and then stores the change', async () => {
      const { call, save } = await changed();
      jest.spyOn(cashe, 'set').mockRejectedValueOnce(new Error('full'));
      await Promise.all([save(), save()].map((saved) => expect(saved).rejects.toThrow('full')));
      await save();
      expect(await call('get', 'id')).toMatchObject(change(1));
    });
  });

  it('reports an outage even if the client fails open', async () => {
    const call = storeOn(cluster.connect({ failOpen: true }));
    const result = await inOutage(() => call('get', 'id').catch(({ name }) => name));
    expect(result).toBe('CasheError');
  });
});
