// A client's own write immediately updates its near caches, and keeps its running getOrSet loads of
// that key from storing outdated values.
import { afterAll, afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { TestCluster } from '../src/index.js';

const KEY = 'users:1';
const TAG = 'users:team';
const cluster = new TestCluster();
let cashe: ReturnType<TestCluster['connect']>;

beforeEach(() => {
  cashe = cluster.connect({ timeoutMs: 600_000 });
});
afterEach(async () => {
  await cashe.clear({ all: true });
  await cashe.close();
});
afterAll(() => cluster.close());

const users = () => cashe.namespace('users');

/** Each of these leaves KEY absent. */
const removals = {
  delete: () => cashe.delete(KEY),
  deleteMany: () => cashe.deleteMany(['other', KEY]),
  'clear by prefix': () => cashe.clear({ prefix: 'us' }),
  'clear of all keys': () => cashe.clear({ all: true }),
  invalidateTag: () => cashe.invalidateTag(TAG),
  'a transaction': () => cashe.transaction(JSON.parse(`{"then":[{"delete":"${KEY}"}]}`)),
  'the else branch of a transaction': () =>
    cashe.transaction({ if: [{ key: KEY, value: 'never' }], else: [{ delete: KEY }] }),
  'a set that expires': async () => {
    await cashe.set(KEY, 'brief', { ttlMs: 1 });
    await cluster.advance(2);
  },
  'an increment that expires': async () => {
    await cashe.increment(KEY, 1, { ttlMs: 1, renewTtl: true });
    await cluster.advance(2);
  },
  'delete in a namespace': () => users().delete('1'),
  'clear of a namespace': () => users().clear(),
  'invalidateTag in a namespace': () => users().invalidateTag('team'),
};

/** Starts a getOrSet whose loader returns '1' when `finish` is called. */
async function slowLoad(options, key = KEY) {
  let finish = () => {};
  let result = Promise.resolve('');
  await new Promise((started) => {
    const load = () =>
      new Promise((resolve) => {
        finish = () => resolve('1');
        started(undefined);
      });
    result = cashe.getOrSet(key, load, options);
  });
  return async () => {
    finish();
    const value = await result;
    await cluster.advance(0);
    return value;
  };
}

describe.each([undefined, 'cluster'])('getOrSet with lock: %s', (lock) => {
  const options = { lock, tags: [TAG], ttlMs: 60_000 };

  describe.each(Object.entries(removals))('after %s', (_name, remove) => {
    it('does not store a value loaded before', async () => {
      const finish = await slowLoad(options);
      await remove();
      expect(await finish()).toBe('1');
      expect(await cashe.get(KEY)).toBeUndefined();
    });

    it('loads again without waiting for the outdated load', async () => {
      const finish = await slowLoad(options);
      await remove();
      const later = cashe.getOrSet(KEY, () => 'new', options);
      await cluster.advance(100);
      expect(await later).toBe('new');
      await finish();
      expect(await cashe.get(KEY)).toBe('new');
    });

    it('does not join a background refresh', async () => {
      const grace = { ...options, staleWhileRevalidateMs: 60_000 };
      await cashe.set(KEY, '0', { ttlMs: 30_000, tags: [TAG] });
      const finish = await slowLoad(grace);
      await remove();
      const later = cashe.getOrSet(KEY, () => 'new', grace);
      await cluster.advance(100);
      expect([await later, await finish(), await cashe.get(KEY)]).toEqual(['new', '0', 'new']);
    });
  });

  it('keeps a load through unrelated writes', async () => {
    const finish = await slowLoad(options);
    await cashe.delete('users:10');
    await cashe.clear({ prefix: 'users:2' });
    await cashe.invalidateTag('other');
    await cashe.touch(KEY, { ttlMs: 1 });
    await cashe.transaction({ else: [{ get: KEY }], if: [{ key: KEY, exists: true }] });
    const joined = cashe.getOrSet(KEY, () => 'loaded twice', options);
    await cluster.advance(0);
    expect([await finish(), await joined, await cashe.get(KEY)]).toEqual(['1', '1', '1']);
  });

  it('loads once for callers that arrive while the value is being stored', async () => {
    const finish = await slowLoad(options);
    const joined = cashe.getOrSet(KEY, () => 'loaded twice', options);
    expect([await finish(), await joined]).toEqual(['1', '1']);
  });

  it('returns a value that was set during the load', async () => {
    const finish = await slowLoad(options);
    await cashe.setMany({ [KEY]: 'set' });
    expect([await finish(), await cashe.get(KEY)]).toEqual(['set', 'set']);
  });

  it('detaches a load that is too old to be joined', async () => {
    const finishFirst = await slowLoad(options);
    await cluster.advance(61_000);
    const finishSecond = await slowLoad(options);
    await cashe.delete(KEY);
    await finishFirst();
    await finishSecond();
    expect(await cashe.get(KEY)).toBeUndefined();
  });
});

it('a caller does not join an untagged load from before its tag was invalidated', async () => {
  const finish = await slowLoad({});
  await cashe.invalidateTag(TAG);
  expect(await cashe.getOrSet(KEY, () => 'new', { tags: [TAG] })).toBe('new');
  await finish();
  expect(await cashe.get(KEY)).toBe('new');
});

describe('a near namespace', () => {
  const open = () => cashe.namespace('users', { near: { maxStaleMs: 600_000 } });

  it.each(Object.entries(removals))('stores no old value during %s', async (_name, remove) => {
    await cashe.set(KEY, '7', { tags: [TAG] });
    const near = open();
    const before = near.get('1');
    const removed = remove();
    const during = near.get('1');
    await Promise.allSettled([before, during]);
    await removed;
    expect(await near.get('1')).toBeUndefined();
  });

  it('drops a value when the write is called, and keeps the others', async () => {
    await cashe.setMany({ [KEY]: '7', [`${KEY}0`]: '8' });
    const near = open();
    await Promise.all([near.get('1'), near.get('10')]);
    const written = cashe.set(KEY, '9');
    expect(await near.getMany(['1', '10'])).toEqual([9, 8]);
    expect(near.stats().localHits).toBe(1);
    await written;
  });
});
