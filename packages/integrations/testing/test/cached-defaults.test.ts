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
  [{}, HOUR_MS, HOUR_MS],
  [{ ttlMs: null }, null, 365 * 24 * HOUR_MS],
])('stores every kind of result with %j for %s ms', async (options, ttlMs, ofFunctionMs) => {
  const rows = cashe.namespace('rows', options);
  await cashe.cached('f', () => 1, options)();
  await cashe.getOrSet('one', () => '1', { ...options, ttlMsOf: () => undefined });
  await cashe.getOrSetMany(['many'], () => ({ many: '1' }), options);
  await rows.getOrSet('one', () => 1, { lock: 'cluster' });
  await rows.getOrSetMany(['many'], () => ({ many: 1 }));
  await cashe.setLoaded('loaded', '1', (await cashe.getForLoad('loaded')).loadToken, options);
  const ttls = [];
  for await (const { key } of cashe.scan()) ttls.push(await cashe.ttl(key));
  expect(ttls.sort()).toEqual([ofFunctionMs, ...Array(5).fill(ttlMs)]);
});

it.each([{ ttlMs: null }, { ttlMsOf: () => null }, { ttlMs: null, version: 'own' }])(
  'lets new results and a queue evict the results of old deployments with %o',
  async (options) => {
    await cashe.admin.changeSettings({ changes: { entriesMax: 10, eviction: 'volatile-lru' } });
    for (const release of '123') {
      const given = { ...options, version: options.version && release, storeInBackground: false };
      const article = cluster.connect({ appVersion: release }).cached('article', (id) => id, given);
      for (let id = 0; id < 10; id++) await article(id);
      expect(await article.explain(9)).toMatchObject({ isCached: true });
    }
    expect(await cashe.commands.rpush('jobs', 'job')).toBe(1);
  },
);

it('shares results only within one version and text, and invalidations between all', async () => {
  const release = fc.record({
    appVersion: fc.constantFrom('1', '2'),
    version: fc.constantFrom(undefined, '', '1', '2'),
    text: fc.constantFrom('(id) => helper(id)', '(other) => helper(other)'),
  });
  let count = 0;
  const property = fc.asyncProperty(
    fc.array(release, { minLength: 2, maxLength: 4 }),
    async (releases) => {
      const name = `user${count++}`;
      let row = 'old';
      const deployed = releases.map(({ appVersion, text, version }, at) => {
        const client = cluster.connect({ appVersion });
        const run = new Function('helper', `return ${text}`)(() => [at, row]);
        const user = client.cached(name, run, { version, storeInBackground: false });
        const page = client.cached(`page-${name}`, () => user(1), { storeInBackground: false });
        return {
          user,
          page,
          appVersion,
          code: [version ? `own ${version}` : appVersion, text].join(),
        };
      });
      const firstWith = (field, one) => deployed.findIndex((other) => other[field] === one[field]);
      for (const next of ['new', 'newer']) {
        for (const one of deployed) {
          expect(await one.user(1)).toEqual([firstWith('code', one), row]);
          const builder = deployed[firstWith('appVersion', one)];
          expect(await one.page()).toEqual([firstWith('code', builder), row]);
        }
        row = next;
        await deployed.at(-1).user.invalidate(1);
      }
    },
  );
  await fc.assert(property, { numRuns: 30 });
});

it('keeps the results of another key function apart', async () => {
  const [old, next] = [undefined, (id) => id].map((key) =>
    cluster.connect().cached('user', (id) => id, { key, storeInBackground: false }),
  );
  await old(1);
  expect([(await old.explain(1)).isCached, (await next.explain(1)).isCached]).toEqual([
    true,
    false,
  ]);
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
