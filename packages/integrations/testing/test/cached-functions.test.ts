// Cached functions: their keys, types and dependencies, data sources, and the option verify.
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { TestCluster } from '../src/index.js';
import { gated } from './support/gated.js';
import { stopRealTime } from './support/real-time.js';

stopRealTime();

let cluster: TestCluster;
let cashe: ReturnType<TestCluster['connect']>;
let other: typeof cashe;
let warnings: string[];

beforeEach(() => {
  cluster = new TestCluster();
  [cashe, other] = [cluster.connect(), cluster.connect()];
  warnings = [];
  jest.spyOn(process, 'emitWarning').mockImplementation((message) => void warnings.push(message));
});
afterEach(async () => {
  await cluster.close();
  process.emitWarning.mockRestore();
});

function shopOf(client, database, options = {}) {
  const price = client.cached(
    'price',
    (id) => {
      client.dependOn(`row:${id}`);
      return database.price;
    },
    { ttlMs: 1_000, ...options },
  );
  const list = client.cached('list', () => Promise.all([1, 2].map(price)));
  const page = client.cached('page', async () => `${await list()}`, { ttlMs: 60_000 });
  return { price, page };
}

describe('an outer result', () => {
  const invalidations = {
    invalidate: ({ price }) => price.invalidate(1),
    invalidateAll: ({ price }) => price.invalidateAll(),
    'its own tag': ({ price }) => other.invalidateTags([price.tagOf(1)]),
    'a tag': () => other.invalidateTag('row:1'),
    'its TTL': () => cluster.advance(501),
  };

  it.each(Object.keys(invalidations))(
    'goes with an inner one of any version, by %s',
    async (name) => {
      const database = { price: 12 };
      const { page, price } = shopOf(cashe, database);
      await price(1);
      await cluster.advance(500);
      await page();
      database.price = 15;
      expect(await page()).toBe('12,12');
      const next = shopOf(other, database, { version: 2 });
      expect(await next.price(1)).toBe(15);
      await invalidations[name](next);
      expect(await page()).toBe(name === 'invalidateAll' ? '15,15' : '15,12');
    },
  );

  it.each([
    ['dependOn', (tag) => cashe.cached('page', () => cashe.dependOn(tag))],
    ['tags', (tag) => cashe.cached('page', () => 1, { tags: [tag] })],
    ['tagsOfValue', (tag) => cashe.cached('page', () => 1, { tagsOfValue: () => [tag] })],
  ])('goes with all results of a function whose tag it names in %s', async (_, pageOf) => {
    const [row, unrelated] = ['shop:row', 'shop'].map((name) => other.cached(name, (id) => id));
    const page = pageOf(row.tagOf('a:(1)'));
    await page();
    await unrelated.invalidateAll();
    expect(await page.explain()).toMatchObject({ isCached: true });
    await row.invalidateAll();
    expect(await page.explain()).toMatchObject({ isCached: false });
  });

  it('is cached with more dependencies than a key has tags', async () => {
    const all = cashe.cached('all', () =>
      cashe.dependOn(Array.from({ length: 5_000 }, (_, id) => `row:${id}`)),
    );
    await all();
    await other.invalidateTag('user:7');
    expect(await all.explain()).toMatchObject({ isCached: true });
    await other.invalidateTag('row:7');
    expect(await all.explain()).toMatchObject({ isCached: false });
  });

  it('is not cached if it has caught the error of an inner function', async () => {
    const inner = cashe.cached('inner', () => Promise.reject(new Error('no such row')));
    const outer = cashe.cached('outer', () => inner().catch(() => 'fallback'));
    expect(await outer()).toBe('fallback');
    expect(await outer.explain()).toMatchObject({
      isCached: false,
      reason: 'its call of "inner" failed',
    });
  });
});

it('gives a later call no error from before an invalidation', async () => {
  const { finish, load } = gated();
  let row: string | undefined;
  const find = cashe.cached('find', () => row ?? load().then(() => Promise.reject('no such row')));
  const first = find().catch(String);
  await cluster.advance(0);
  row = 'inserted';
  const second = find();
  await cluster.advance(0);
  finish[0]();
  expect([await first, await second]).toEqual(['no such row', 'inserted']);
});

it('keeps types, and returns what it cannot keep uncached, with one warning', async () => {
  class Money {
    cents = 5;
  }
  const select = () => ({ at: new Date(7), total: new Money() });
  const plain = cashe.cached('plain', select);
  const classes = [{ name: 'Money', type: Money, encode: () => 5, decode: () => new Money() }];
  const known = cashe.cached('known', select, { classes });
  for (const read of [plain, plain, known, known]) expect(await read()).toStrictEqual(select());
  expect([plain.stats().loads, known.stats().loads]).toEqual([2, 1]);
  expect(warnings).toEqual([expect.stringMatching(/"plain".*total/)]);
});

it('rejects arguments that make no key, and ignores changes after the call', async () => {
  const echo = cashe.cached('echo', (filter) => filter.page);
  await expect(echo(new URL('http://a'))).rejects.toThrow('URL');
  const byHost = cashe.cached('host', (url) => url.pathname, { key: (url) => url.host });
  expect([await byHost(new URL('http://a/1')), await byHost(new URL('http://a/2'))]).toEqual([
    '/1',
    '/1',
  ]);
  const filter = { page: 1 };
  const call = echo(filter);
  filter.page = 2;
  expect(await call).toBe(1);
  expect(await echo({ page: 1 })).toBe(1);
});

it('keeps similar calls apart, but invalidates them together', async () => {
  let version = 1;
  const sort = cashe.cached('sort', (by, lang = 'en') => `${Object.keys(by)} ${lang} ${version}`);
  const all = () =>
    Promise.all([sort({ a: 1, b: 1 }), sort({ b: 1, a: 1 }), sort({ a: 1, b: 1 }, 'de')]);
  await all();
  version = 2;
  expect(await all()).toEqual(['a,b en 1', 'b,a en 1', 'a,b de 1']);
  await sort.invalidate({ b: 1, a: 1 }, 'en');
  expect(await all()).toEqual(['a,b en 2', 'b,a en 2', 'a,b de 2']);
});

it('invalidates the calls that map has made of a wrapped function', async () => {
  let count = 0;
  const wrapped = cashe.cached('wrapped', (..._args) => ++count);
  await [9].map(wrapped)[0];
  await wrapped.invalidate(9);
  expect(await [9].map(wrapped)[0]).toBe(2);
});

it.each([
  (id, page = 0, excluded = []) => [id, page, excluded],
  async (id, ...rest) => [id, ...rest],
  new Function('return (id, page = x => x, excluded = []) => [id, page, excluded]')(),
  { select: async (id, page = Math.abs(0), excluded = []) => [id, page, excluded] }.select,
])('passes on arguments that only look like those of map: function %#', async (run) => {
  expect(await cashe.cached('related', run)(7, 0, [7])).toEqual([7, 0, [7]]);
});

it.each([
  (id) => Math.abs(id, 1) === 7,
  async function select(id) {
    const found = [id];
    return [...found];
  },
  ({ length, size = 1 }) => [length, size],
  (id, options = { a: 1, b: 2 }) => [id, options],
  new Function('return id => [id, 1, Math.abs(2)]')(),
  new Function('return (id, lang = `en`,\n) => [id, lang]')(),
  ((_table, id) => id).bind(undefined, 'rows'),
])('shares the results of map and of plain calls: function %#', async (run) => {
  const row = cashe.cached('row', run);
  await Promise.all([7, 8].map(row));
  await row(8);
  expect(row.stats().loads).toBe(2);
});

it('invalidates a property that is undefined together with a missing one', async () => {
  let version = 1;
  const find = cashe.cached('find', (query) => `${Object.keys(query.where[0])} ${version}`);
  const queries = [{ id: 1 }, { id: 1, lang: undefined }, { id: 1, lang: null }].map((one) => ({
    where: [one],
  }));
  const all = () => Promise.all(queries.map(find));
  await all();
  for (const query of queries.slice(0, 2)) {
    version += 1;
    await find.invalidate(query);
    expect(await all()).toEqual([`id ${version}`, `id,lang ${version}`, 'id,lang 1']);
  }
});

it('runs equal inner calls once when it bypasses their cache, as verify does', async () => {
  const inner = cashe.cached('inner', () => 1);
  const middle = cashe.cached('middle', (_id) => inner());
  const outer = cashe.cached(
    'outer',
    () => Promise.all([1, 2, 3].map(middle)).then(() => inner()),
    { verify: 1 },
  );
  for (const _ of ['miss', 'hit']) await outer();
  await cluster.advance(0);
  expect(inner.stats().loads).toBe(2);
});

it('counts the time of its loads, and runs uncached in an outage', async () => {
  const { finish, load } = gated();
  const slow = cashe.cached('slow', load, { timeoutMs: 100 });
  cluster.stop();
  const call = slow();
  while (finish.length === 0) await cluster.advance(1);
  await cluster.advance(300);
  finish[0]('row');
  expect(await call).toBe('row');
  expect(slow.stats()).toMatchObject({ misses: 1, loads: 1, loadMs: expect.closeTo(300, -1) });
});

describe('a data source', () => {
  function readerOf(client, database, maxLagMs, name = 'shop') {
    const catchUp = jest.fn(() => other.invalidateTags(database.outbox.splice(0)));
    const source = client.addSource({ name, maxLagMs, catchUp });
    const inner = client.cached('inner', () => {
      source.currentLoad().dependOn(['row']);
      return database.row;
    });
    return { catchUp, read: client.cached('outer', () => inner()) };
  }

  it.each([0, 500])(
    'has caught up within %d ms of each hit, also in a new process',
    async (maxLagMs) => {
      const database = { row: 1, outbox: [] };
      const { catchUp, read } = readerOf(cashe, database, maxLagMs);
      await read();
      await cashe.scope(async () => expect([await read(), await read()]).toEqual([1, 1]));
      expect(catchUp).toHaveBeenCalledTimes(1);
      for (const reader of [read, readerOf(cluster.connect(), database, maxLagMs).read]) {
        database.row += 1;
        database.outbox.push('row');
        await cluster.advance(maxLagMs + 1);
        expect(await reader()).toBe(database.row);
      }
    },
  );

  it.each([
    ['is down', () => Promise.reject(new Error('it is down'))],
    ['took longer', gated().load],
  ])('is read directly if it %s', async (reason, failure) => {
    const database = { row: 1, outbox: [] };
    const { catchUp, read } = readerOf(cashe, database, 0);
    await read();
    catchUp.mockImplementationOnce(failure);
    database.row = 2;
    const call = read();
    await cluster.advance(1_001);
    expect([await call, (await read.explain()).reason]).toEqual([
      2,
      expect.stringContaining(reason),
    ]);
    await cluster.advance(10_000);
    expect(await read()).toBe(1);
  });

  it('has results that a client without it does not serve', async () => {
    await readerOf(cashe, { row: 1, outbox: [] }, 0).read();
    await cluster.advance(0);
    expect(await readerOf(other, { row: 2, outbox: [] }, 0, 'another').read()).toBe(2);
  });

  it('can keep a result and its outer ones from other callers', async () => {
    const source = cashe.addSource({ name: 'shop', maxLagMs: 0, catchUp: async () => undefined });
    let count = 0;
    const inner = cashe.cached('inner', () => {
      source.currentLoad().doNotCache('it has a row policy');
      return ++count;
    });
    const outer = cashe.cached('outer', () => inner());
    expect((await Promise.all([outer(), outer(), outer()])).sort()).toEqual([1, 2, 3]);
    expect([await outer(), warnings]).toEqual([4, [expect.stringContaining('row policy')]]);
  });
});

describe.each(['function', 'namespace'])('verify of a %s', (kind) => {
  async function afterUpdate(options) {
    const row = { name: 'Lamp', price: 'old secret' };
    const how = { ttlMs: 60_000, verify: 1, ...options };
    const rows = cashe.namespace('rows', { ...how, tagsOf: () => ['(9)'] });
    const read =
      kind === 'function'
        ? cashe.cached('rows', () => row, how)
        : (id) => rows.getOrSet(`(${id})`, () => row);
    for (const _ of ['miss', 'equal hit']) await read(9);
    await cluster.advance(2_000);
    row.price = 'new secret';
    await read(9);
    await cluster.advance(500);
  }

  it('reports a forgotten invalidation', async () => {
    const onMismatch = jest.fn();
    await afterUpdate({ onMismatch });
    await cluster.advance(1_000);
    expect(onMismatch.mock.calls).toEqual([
      [
        {
          name: 'rows',
          key: kind === 'function' ? expect.stringMatching(/^rows:\(9\)@/) : 'rows:(9)',
          ageMs: expect.closeTo(2_000, -1),
          field: 'price',
        },
      ],
    ]);
  });

  it('warns without the values, at the latest when the client closes', async () => {
    await afterUpdate();
    await cashe.close();
    expect(warnings).toEqual([expect.stringMatching(/^(?!.*secret).*rows:\(9\).*price/)]);
  });

  it('does not report an update whose invalidation follows', async () => {
    await afterUpdate();
    await other.invalidateTag('rows:(9)');
    await cluster.advance(5_000);
    expect(warnings).toEqual([]);
  });
});

describe('a program for 0.10.0', () => {
  it('gets no argument in the catchUp of a source without a change log', async () => {
    const catchUp = jest.fn(async () => undefined);
    const source = cashe.addSource({ name: 'shop', maxLagMs: 0, catchUp });
    const read = cashe.cached('read', () => source.currentLoad().dependOn(['row']));
    await read();
    await read();
    expect(catchUp.mock.calls[0]).toEqual([]);
  });

  it.each([
    [254, (at) => `row:${at}`],
    [150, (at) => `title:(${at},'en')`],
  ])('can give a function %d tags', async (length, tagOf) => {
    let runs = 0;
    const tags = Array.from({ length }, (_, at) => tagOf(at));
    const list = cashe.cached('list', (_a, _b, _c) => ++runs, { tags, storeInBackground: false });
    expect([await list(1, 2, 3), await list(1, 2, 3)]).toEqual([1, 1]);
    await other.invalidateTag(tagOf(7));
    expect(await list(1, 2, 3)).toBe(2);
    await list.invalidateAll();
    expect(await list(1, 2, 3)).toBe(3);
  });
});
