// What getOrSet promises across clients, and the options of its loaders.
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { TestCluster } from '../src/index.js';
import { gated } from './support/gated.js';
import { stopRealTime } from './support/real-time.js';

stopRealTime();

let cluster: TestCluster;
let cashe: ReturnType<TestCluster['connect']>;
let other: typeof cashe;

beforeEach(() => {
  cluster = new TestCluster();
  [cashe, other] = [cluster.connect(), cluster.connect()];
});
afterEach(() => cluster.close());

const invalidations = {
  delete: () => other.delete('k'),
  'a failed condition': () => other.set('k', 'v', { ifPresent: true }),
  'a transaction': () => other.transaction({ then: [{ delete: 'k' }] }),
  invalidateTag: () => other.invalidateTag('t'),
  clear: () => other.clear({ prefix: 'k' }),
  DEL: () => other.commands.del('k'),
  'EXPIRE 0': () => other.commands.execute(['EXPIRE', 'k', '0']),
  FLUSHALL: () => other.commands.execute(['FLUSHALL']),
  'a script': () => other.commands.execute(['EVAL', "redis.call('DEL', 'k')", '0']),
};

it.each(Object.keys(invalidations))('no later call gets a load from before %s', async (name) => {
  const { finish, load } = gated();
  const first = cashe.getOrSet('k', load, { tags: ['t'] });
  await cluster.advance(0);
  await invalidations[name]();
  const second = cashe.getOrSet('k', load, { tags: ['t'] });
  await cluster.advance(0);
  finish[0]('old');
  expect([await first, await other.get('k')]).toEqual(['old', undefined]);
  finish[1]('new');
  expect([await second, await other.get('k')]).toEqual(['new', 'new']);
});

it('keeps the tags that a loader adds, unless its key was invalidated', async () => {
  const load = (duringQuery, tags = []) => {
    const query = async () => {
      tags.push('late');
      await duringQuery?.();
      return 'v';
    };
    return cashe.getOrSet('k', query, { tags }).then(() => other.get('k'));
  };
  expect([await load(() => other.delete('k')), await load()]).toEqual([undefined, 'v']);
  await other.invalidateTag('late');
  expect(await other.get('k')).toBeUndefined();
});

it('stores a value despite writes that do not invalidate it', async () => {
  const load = async () => {
    await other.delete('k2');
    await other.invalidateTag('t2');
    await other.clear({ prefix: 'k2' });
    await other.touch('k', { ttlMs: 5 });
    await other.commands.execute(['EXPIRE', 'k', '5']);
    await other.commands.with({ database: 1 }).del('k');
    return 'v';
  };
  await cashe.getOrSet('k', load, { tags: ['t'] });
  expect(await other.get('k')).toBe('v');
});

it('lets the callers of a key that is invalidated all the time share the next load', async () => {
  const { finish, load } = gated();
  const calls = [];
  for (let count = 0; count < 20; count++) {
    calls.push(cashe.getOrSet('k', load));
    await cluster.advance(0);
    await other.delete('k');
  }
  expect(finish).toHaveLength(2);
  for (const [at, value] of ['a', 'b', 'c'].entries()) {
    finish[at](value);
    await cluster.advance(0);
  }
  expect(await Promise.all(calls)).toEqual(['a', 'b', ...Array(18).fill('c')]);
  expect([finish.length, await other.get('k')]).toEqual([3, 'c']);
});

it.each([false, true])('limits a load by loadTimeoutMs alone (outage: %s)', async (isDown) => {
  const rows = cashe.namespace('rows', { failOpen: true, loadTimeoutMs: 30_000 });
  if (isDown) cluster.stop();
  const { finish, load } = gated();
  const [slow, hung] = ['slow', 'hung'].map((key) =>
    rows.getOrSet(key, load, { timeoutMs: 500 }).catch(String),
  );
  const plain = cashe.getOrSet('plain', gated().load, { failOpen: true }).catch(String);
  await cluster.advance(20_000);
  finish[0]('row');
  await cluster.advance(11_000);
  expect(await slow).toBe('row');
  expect(await hung).toMatch(/DEADLINE_EXCEEDED.*raise loadTimeoutMs/);
  expect(await plain).toMatch(/DEADLINE_EXCEEDED.*set loadTimeoutMs/);
});

describe('the cluster lock', () => {
  const options = { lock: 'cluster' };

  it.each([5_000, 500])('outlives its holder by less than a timeout of %d', async (timeoutMs) => {
    other.getOrSet('k', gated().load, { ...options, timeoutMs }).catch(String);
    await cluster.advance(0);
    await other.close();
    const call = cashe.getOrSet('k', () => 'row', { ...options, timeoutMs }).catch(String);
    await cluster.advance(timeoutMs);
    expect(await call).toBe('row');
  });

  it.each([
    ['all waiters load if its holder finds nothing', undefined, 6],
    ['one waiter load after an invalidation', 'outdated', 2],
  ])('lets %s', async (_name, value, count) => {
    const { finish, load } = gated();
    const calls = Array.from({ length: 6 }, () => cluster.connect().getOrSet('k', load, options));
    await cluster.advance(1_000);
    expect(finish).toHaveLength(1);
    if (value !== undefined) await other.delete('k');
    finish[0](value);
    await cluster.advance(600);
    expect(finish).toHaveLength(count);
    for (const one of finish) one(value);
    await Promise.all(calls);
  });
});

it('reports failed refreshes, backs off, and counts them', async () => {
  const onRefreshError = jest.fn();
  const options = { ttlMs: 1_000, staleWhileRevalidateMs: 600_000, onRefreshError };
  const rows = cashe.namespace('rows', options);
  await rows.getOrSet('k', () => 1);
  await cluster.advance(1_000);
  const error = new Error('the database is down');
  for (let count = 0; count < 40; count++) {
    expect(await rows.getOrSet('k', () => Promise.reject(error))).toBe(1);
    await cluster.advance(50);
  }
  expect(onRefreshError.mock.calls).toEqual(Array(5).fill([error, 'k']));
  expect(rows.stats()).toEqual({ localHits: 0, hits: 40, misses: 1, loads: 6, loadErrors: 5 });
  expect(cashe.stats()).toEqual(rows.stats());
  await cluster.advance(2_000);
  await rows.getOrSet('k', () => 2);
  await cluster.advance(0);
  expect(await rows.get('k')).toBe(2);
});

it('takes a TTL from the loaded value', async () => {
  const rows = cashe.namespace('rows', { ttlMs: 9_000, ttlMsOf: ({ ttl }) => ttl });
  const ttlAfter = async (ttl, options) => {
    await rows.delete('k');
    expect(await rows.getOrSet('k', () => ({ ttl }), options)).toEqual({ ttl });
    return rows.ttl('k');
  };
  expect([await ttlAfter(500.5), await ttlAfter(undefined)]).toEqual([500, 9_000]);
  expect([await ttlAfter(null), await ttlAfter(-3)]).toEqual([null, undefined]);
  expect(await ttlAfter(500, { ttlMs: 70 })).toBe(70);
  await expect(ttlAfter('soon')).rejects.toThrow('ttlMsOf must return');
});

describe('getOrSetMany', () => {
  it('loads the missing keys once, and stores those that were not invalidated', async () => {
    const rows = cashe.namespace('rows', { lock: 'cluster' });
    await rows.set('1', 'cached');
    const load = jest.fn(async () => {
      await other.invalidateTag('rows:row 3');
      return new Map([3, 2].map((id) => [id, `row ${id}`]));
    });
    const keys = ['1', '2', '3', '2', 'constructor'];
    const values = await rows.getOrSetMany(keys, load, { tagsOf: (id) => [`row ${id}`] });
    expect(values).toEqual(['cached', 'row 2', 'row 3', 'row 2', undefined]);
    expect(load.mock.calls).toEqual([[['2', '3', 'constructor']]]);
    expect(await rows.getMany(['2', '3'])).toEqual(['row 2', undefined]);
  });

  it('needs one query for more keys than it reads at a time', async () => {
    const keys = Array.from({ length: 4_200 }, (_, at) => `${at}`);
    const load = jest.fn((ids) => Object.fromEntries(ids.map((id) => [id, id])));
    expect(await cashe.getOrSetMany(keys, load)).toEqual(keys);
    expect([load.mock.calls.length, await cashe.count()]).toEqual([1, keys.length]);
  });

  it('rejects rows without their keys, and a failed query', async () => {
    await expect(cashe.getOrSetMany(['a'], () => ['row'])).rejects.toThrow('values by key');
    const failing = () => Promise.reject(new Error('down'));
    await expect(cashe.getOrSetMany(['a', 'b'], failing)).rejects.toThrow('down');
    expect(await cashe.count()).toBe(0);
  });
});
