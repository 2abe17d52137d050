// With no option, a cached result can be evicted, belongs to its code, and gets its invalidations.
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { TestCluster } from '../src/index.js';
import { gated } from './support/gated.js';
import { stopRealTime } from './support/real-time.js';

stopRealTime();

const HOUR_MS = 3_600_000;
let cluster: TestCluster;
let cashe: ReturnType<TestCluster['connect']>;
beforeEach(() => {
  cluster = new TestCluster();
  cashe = cluster.connect();
});
afterEach(() => cluster.close());

it.each([
  [{}, HOUR_MS],
  [{ ttlMs: null }, null],
])('stores every kind of result with %j for %s ms', async (options, ttlMs) => {
  const rows = cashe.namespace('rows', options);
  await cashe.cached('f', () => 1, options)();
  await cashe.getOrSet('one', () => '1', { ...options, ttlMsOf: () => undefined });
  await cashe.getOrSetMany(['many'], () => ({ many: '1' }), options);
  await rows.getOrSet('one', () => 1, { lock: 'cluster' });
  await rows.getOrSetMany(['many'], () => ({ many: 1 }));
  await cashe.setLoaded('loaded', '1', (await cashe.getForLoad('loaded')).loadToken, options);
  const ttls = [];
  for await (const { key } of cashe.scan()) ttls.push(await cashe.ttl(key));
  expect(ttls).toEqual(Array(6).fill(ttlMs));
});

describe('another deployment', () => {
  const compiled = (text) => new Function(`return ${text}`)();
  function deploy(text, options = {}) {
    const client = cluster.connect();
    const user = client.cached('user', compiled(text), options);
    const card = client.cached('card', () => user(1));
    return { user, page: client.cached('page', () => card()) };
  }
  const isCached = async (f, ...args) => (await f.explain(...args)).isCached;

  it.each([
    ['text', '(id) => 2', {}],
    ['version', '(id) => 1', { version: 2 }],
    ['key function', '(id) => 1', { key: (id) => id }],
  ])('with a new %s shares invalidations, but no result, even an outer one', async (_, ...code) => {
    const [old, same, next] = [deploy('(id) => 1'), deploy('(id) => 1'), deploy(...code)];
    await old.page();
    await cluster.advance(0);
    expect([await isCached(same.user, 1), await isCached(same.page)]).toEqual([true, true]);
    expect([await isCached(next.user, 1), await isCached(next.page)]).toEqual([false, false]);
    await next.page();
    await next.page();
    expect([next.user.stats().loads, next.page.stats().loads]).toEqual([1, 1]);
    await next.user.invalidate(1);
    expect(await isCached(old.user, 1)).toBe(false);
  });

  const many = Array.from({ length: 600 }, (_, at) => `tag${at}`);
  type Load = () => Promise<string>;
  const outers: Record<string, (client: typeof cashe, load: Load) => () => Promise<unknown>> = {
    'a cached function': (client, load) => client.cached('banner', () => load()),
    getOrSet: (client, load) => () => client.getOrSet('banner', load),
    'getOrSet with many tags': (client, load) => () =>
      client.getOrSet('banner', load, { tagsOfValue: () => many }),
    'a near getOrSetMany': (client, load) => {
      const banners = client.namespace('banners', { near: true });
      return async () => (await banners.getOrSetMany(['k'], async () => ({ k: await load() })))[0];
    },
    'a function around getOrSet': (client, load) =>
      client.cached('page', () => client.getOrSet('banner', load)),
  };

  describe.each(Object.entries(outers))('with %s as the outer result', (_, outerOf) => {
    let loads: number;
    function release(name: string, text: string, isLazy = false) {
      const client = cluster.connect();
      const define = () => client.cached(name, compiled(text));
      let price = isLazy ? undefined : define();
      const outer = outerOf(client, async () => {
        loads++;
        price ??= define();
        return `${await price(9)}`;
      });
      return async () => [await outer(), await cluster.advance(0)][0];
    }
    beforeEach(async () => {
      loads = 0;
      await release('price', '(id) => 12')();
    });

    it.each([
      ['edited', 'price'],
      ['renamed', 'price-v2'],
    ])('loads once after the inner function was %s', async (_, name) => {
      expect([await release('price', '(id) => 12')(), loads]).toEqual(['12', 1]);
      const [one, other] = [release(name, '(id) => 15'), release(name, '(id) => 15')];
      expect([await one(), await one(), await other(), loads]).toEqual(['15', '15', '15', 2]);
    });

    it('has hits although the inner function is defined on first use', async () => {
      const lazy = release('price', '(id) => 12', true);
      await lazy();
      const before = loads;
      expect([await lazy(), loads]).toEqual(['12', before]);
    });
  });
});

it('invalidates an id as a number, a string and a BigInt alike, and no other id', async () => {
  const type = fc.constantFrom(Number, String, BigInt);
  const shape = fc.constantFrom(
    (id) => [id],
    (id) => ["a '1' 2n", id],
    (id) => [{ id, sizes: [id] }],
    (id) => [id, 'x'.repeat(300)],
  );
  let count = 0;
  const property = fc.asyncProperty(
    fc.record({ id: fc.integer(), read: type, written: type, argsOf: shape, byTag: fc.boolean() }),
    async ({ argsOf, byTag, id, read, written }) => {
      let version = 1;
      const row = cashe.cached(`row${++count}`, (..._args) => version);
      const [args, changed] = [argsOf(read(id)), argsOf(written(id))];
      const outer = cashe.cached(`outer${count}`, () => row(...args));
      const list = cashe.cached(`list${count}`, () => {
        cashe.dependOn(row.tagOf(...args));
        return version;
      });
      const readAll = () => Promise.all([row(...args), outer(), list(), row(...argsOf(id + 1))]);
      await readAll();
      version = 2;
      // The tag of long arguments is a hash, which hides their types.
      if (byTag && !row.tagOf(...args).includes('#'))
        await cashe.invalidateTag(row.tagOf(...changed));
      else await row.invalidate(...changed);
      expect(await readAll()).toEqual([2, 2, 2, 1]);
    },
  );
  await fc.assert(property, { numRuns: 60 });
});

describe('in an outage', () => {
  async function settled(calls) {
    const results = Promise.allSettled(calls);
    await cluster.advance(6_000);
    return results;
  }

  it('an invalidation fails, and reaches all clients afterwards', async () => {
    let price = 12;
    const readsOf = (client) => {
      const row = client.cached('row', (_id) => price);
      const many = Array.from({ length: 300 }, (_, at) => `wide:${at}`);
      const list = client.cached('list', () => price, { tagsOfValue: () => many });
      const load = (tag) => client.getOrSet(tag, () => `${price}`, { tags: [tag] }).then(Number);
      return { row, all: () => Promise.all([row(9), list(), load('plain'), load('kept')]) };
    };
    const [own, other] = [readsOf(cashe), readsOf(cluster.connect())];
    await own.all();
    await other.all();
    cluster.stop();
    price = 15;
    const failures = await settled([
      own.row.invalidate(9),
      cashe.invalidateTags(['wide:7']),
      cashe.invalidateTag('plain'),
    ]);
    expect(failures.map(({ reason }) => reason.outcome)).toEqual(Array(3).fill('unknown'));
    await cluster.advance(60_000);
    cluster.start();
    await cluster.advance(60_000);
    expect(await other.all()).toEqual([15, 15, 15, 12]);
    await own.all();
    const { loads } = cashe.stats();
    await cluster.advance(60_000);
    expect([await own.all(), cashe.stats().loads]).toEqual([[15, 15, 15, 12], loads]);
  });

  it('a client gets no result whose invalidation it has yet to resend', async () => {
    let price = 12;
    const row = cashe.cached('row', () => price, { tags: ['rows'] });
    const load = (tag) => cashe.getOrSet(tag, () => `${price}`, { tags: [tag] }).then(Number);
    const readAll = () => Promise.all([row(), load('rows'), load('kept')]);
    await readAll();
    cluster.stop();
    price = 15;
    const failed = cashe.invalidateTag('rows', { timeoutMs: 1 }).catch(() => 'failed');
    await cluster.advance(100);
    cluster.start();
    const [read] = [readAll(), await cluster.advance(800)];
    expect([await failed, await read]).toEqual(['failed', [15, 15, 12]]);
  });

  it('only the first cached function waits, and a plain read still fails', async () => {
    const [first, second] = [cashe.cached('first', () => 1), cashe.cached('second', () => 2)];
    await cashe.set('revoked', '1');
    cluster.stop();
    const results = await settled([first(), cashe.has('revoked')]);
    expect(results.map(({ status }) => status)).toEqual(['fulfilled', 'rejected']);
    expect(await second()).toBe(2);
    cluster.start();
    await cluster.advance(6_000);
    for (let call = 0; call < 3; call++) await Promise.all([second(), cluster.advance(100)]);
    expect((await second.explain()).isCached).toBe(true);
  });
});

describe.each([
  ['getOrSet', (load) => cashe.getOrSet('value', load)],
  ['a near namespace', (load) => cashe.namespace('near', { near: true }).getOrSet('value', load)],
  [
    'getOrSetMany',
    async (load) => (await cashe.getOrSetMany(['value'], async () => ({ value: await load() })))[0],
  ],
])('a loader of %s', (_, read) => {
  let value: string;
  beforeEach(() => {
    value = 'old';
  });

  it('loses its value with a tag or a cached function that it depends on', async () => {
    const inner = cashe.cached('inner', () => value, { ttlMs: 1_000 });
    const load = async () => {
      cashe.dependOn('rows');
      return `${await inner()} ${value}`;
    };
    await read(load);
    value = 'new';
    expect(await read(load)).toBe('old old');
    await cashe.invalidateTag('rows');
    expect(await read(load)).toBe('old new');
    await inner.invalidate();
    expect(await read(load)).toBe('new new');
    value = 'last';
    await cluster.advance(1_001);
    expect(await read(load)).toBe('last last');
  });

  it('keeps its value from all other calls with doNotCache', async () => {
    const loadFor = (user) => async () => {
      cashe.doNotCache();
      return user;
    };
    const outer = cashe.cached('outer', () => read(loadFor(value)));
    expect(await Promise.all([read(loadFor('ada')), read(loadFor('bob'))])).toEqual(['ada', 'bob']);
    await outer();
    expect(await cashe.count()).toBe(0);
  });

  it('passes its tags to a cached function, also on a hit', async () => {
    const load = () => {
      cashe.dependOn('rows');
      return value;
    };
    const outer = cashe.cached('outer', (_id) => read(load));
    await outer(1);
    await outer(2);
    value = 'new';
    await cashe.invalidateTag('rows');
    expect([await outer(2), await outer(1)]).toEqual(['new', 'new']);
  });
});

it('has getOrSetMany load a key itself if the shared load turns out private', async () => {
  const { finish, load } = gated();
  const first = cashe.getOrSet('a', async () => {
    await load();
    cashe.doNotCache();
    return 'private';
  });
  await cluster.advance(0);
  const many = cashe.getOrSetMany(['a', 'b'], (keys) => new Map(keys.map((key) => [key, key])));
  await cluster.advance(0);
  finish[0]();
  const both = Promise.all([first, many]);
  await cluster.advance(6_000);
  expect(await both).toEqual(['private', ['a', 'b']]);
});
