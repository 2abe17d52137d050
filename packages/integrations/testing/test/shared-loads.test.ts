// How many queries getOrSet runs, who gets their results, and what is stored.
import { stalePeriodOf } from '@cashe/codec';
import { withAssumedStalePeriod } from '@cashe/codec/api';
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

const byId = (ids) => new Map(ids.map((id) => [id, id]));
const untilAborted = (signal) => () =>
  new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason)));

describe('a load that does not end', () => {
  it('fails only the caller that has cancelled it, and a batch still runs one query', async () => {
    const leaving = new AbortController();
    const { signal } = leaving;
    const left = cashe
      .getOrSetMany(['a', 'k'], untilAborted(signal), { signal })
      .catch(({ code }) => code);
    await cluster.advance(0);
    const [load, loadMany] = [jest.fn(() => 'row'), jest.fn(byId)];
    const calls = [
      cashe.getOrSet('k', load),
      cashe.getOrSet('k', load),
      cashe.getOrSetMany(['a', 'b'], loadMany),
    ];
    await cluster.advance(0);
    leaving.abort();
    expect(await Promise.all([left, ...calls])).toEqual(['ABORTED', 'row', 'row', ['a', 'b']]);
    expect([load.mock.calls.length, loadMany.mock.calls.length]).toEqual([1, 1]);
  });

  it.each([undefined, 'cluster'])('is replaced after loadTimeoutMs (lock: %s)', async (lock) => {
    const options = { loadTimeoutMs: 2_000, lock };
    cashe.getOrSet('k', gated().load, options).catch(String);
    await cluster.advance(1_500);
    const load = jest.fn(() => 'row');
    const call = (lock ? other : cashe).getOrSet('k', load, options);
    await cluster.advance(400);
    expect(load).not.toHaveBeenCalled();
    await cluster.advance(400);
    expect(await call).toBe('row');
  });
});

it('runs no query for a batch whose keys are all being loaded', async () => {
  const { finish, load } = gated();
  const singles = ['a', 'b'].map((key) => cashe.getOrSet(key, load));
  await cluster.advance(0);
  const loadMany = jest.fn(byId);
  const batch = cashe.getOrSetMany(['a', 'b'], loadMany);
  await cluster.advance(0);
  for (const one of finish) one('shared');
  await Promise.all(singles);
  expect([await batch, loadMany.mock.calls]).toEqual([['shared', 'shared'], []]);
});

it.each([
  ['is private', () => cashe.doNotCache()],
  ['finds an invalidated tag', () => cashe.dependOn('rows')],
])('runs one query for a batch if a load of one of its keys %s', async (_, spoil) => {
  const { finish, load } = gated();
  const first = cashe.getOrSet('a', async () => {
    await load();
    spoil();
    return 'unusable';
  });
  await cluster.advance(0);
  await other.invalidateTag('rows');
  const loadMany = jest.fn(byId);
  const batch = cashe.getOrSetMany(['a', 'b'], loadMany);
  await cluster.advance(0);
  finish[0]();
  await first;
  expect([await batch, loadMany.mock.calls]).toEqual([['a', 'b'], [[['a', 'b']]]]);
});

it('shares the error of a loaded value that cannot be decoded', async () => {
  const rows = cashe.namespace('rows', { codec: { encode: String, decode: () => JSON.parse('') } });
  const codes = await Promise.all(
    [1, 2, 3].map(() => rows.getOrSet('k', () => 1).catch(({ code }) => code)),
  );
  expect([new Set(codes), rows.stats().loads]).toEqual([new Set(['INVALID_VALUE']), 1]);
});

it('loads missing and undecodable keys with one query', async () => {
  await cashe.set('rows:a', 'not JSON');
  const loadMany = jest.fn(byId);
  expect(await cashe.namespace('rows').getOrSetMany(['a', 'b'], loadMany)).toEqual(['a', 'b']);
  expect([loadMany.mock.calls.length, await other.get('rows:a')]).toEqual([1, '"a"']);
});

it.each([
  [false, 'new'],
  [true, 'old'],
])('shares an earlier load in an outage: %s', async (shareInOutage, expected) => {
  cluster.stop();
  const options = { failOpen: true, timeoutMs: 100, loadTimeoutMs: 5_000, shareInOutage };
  const { finish, load } = gated();
  const first = cashe.getOrSet('k', load, options);
  await cluster.advance(500);
  const second = cashe.getOrSet('k', () => 'new', options);
  await cluster.advance(500);
  finish[0]('old');
  expect([await first, await second]).toEqual(['old', expected]);
});

it('keeps up with steady calls in an outage, although its queries queue', async () => {
  cluster.stop();
  const options = { failOpen: true, timeoutMs: 1, loadTimeoutMs: 5_000 };
  const { finish, load } = gated();
  const calls = [];
  for (let step = 0, busySteps = 0; step < 130; step++) {
    if (step < 100) calls.push(cashe.getOrSet('k', load, options).catch(String));
    await cluster.advance(200);
    if (finish.length > 0 && ++busySteps % 9 === 0) finish.shift()('row');
  }
  expect(new Set(await Promise.all(calls))).toEqual(new Set(['row']));
});

describe('the cluster lock', () => {
  it('outlasts a silent holder for lockTtlMs', async () => {
    const options = { lock: 'cluster', lockTtlMs: 9_000, timeoutMs: 30_000 };
    other.getOrSet('k', gated().load, options).catch(String);
    await cluster.advance(0);
    expect(await cashe.ttl('loading:{k}')).toBe(9_000);
  });

  it('leaves waiters half of their time if the key is invalidated again and again', async () => {
    const { finish, load } = gated();
    const options = { lock: 'cluster', loadTimeoutMs: 8_000 };
    const calls = [1, 2, 3].map(() => cluster.connect().getOrSet('k', load, options));
    for (let count = 0; count < 8; count++) {
      if (count === 5) expect(finish).toHaveLength(1);
      await cluster.advance(500);
      await other.delete('k');
    }
    expect(finish).toHaveLength(3);
    for (const one of finish) one('row');
    await Promise.all(calls);
  });

  // Waiters of 0.10.0 all load as soon as that key exists, whatever its value.
  it('does not mark a rejected store as a load without a value', async () => {
    const { finish, load } = gated();
    const call = cashe.getOrSet('k', load, { lock: 'cluster' });
    await cluster.advance(500);
    await other.delete('k');
    finish[0]('row');
    await call;
    const marks = await cashe.getMany(['loading:{k}:no-value', 'loading:{k}:rejected']);
    expect(marks).toEqual([undefined, expect.stringMatching(/^\d+$/)]);
  });
});

describe('a tag that the query finds', () => {
  const listsOf = (options) =>
    cashe.namespace('lists', { tagsOfValue: (ids) => ids.map((id) => `row:${id}`), ...options });

  describe.each([{}, { storeInBackground: true }, { ttlMsOf: () => 0 }])('with %p', (options) => {
    it.each([
      [1, [1, 2]],
      [7, [1]],
    ])('decides what a later caller gets after row %d changed', async (id, expected) => {
      const lists = listsOf(options);
      const { finish, load } = gated();
      const first = lists.getOrSet('k', load);
      await cluster.advance(0);
      await other.invalidateTag(`lists:row:${id}`);
      const later = lists.getOrSet('k', () => [1, 2]);
      await cluster.advance(0);
      finish[0]([1]);
      expect([await first, await later]).toEqual([[1], expected]);
      expect(await lists.get('k')).toEqual(options.ttlMsOf ? undefined : expected);
    });
  });

  it('reaches the value, like those of tagsOf and of a caller that shares the load', async () => {
    const lists = listsOf({ tagsOf: (key) => [`of ${key}`] });
    for (const tag of ['row:1', 'of k', 'added', 'shared']) {
      const tags = [];
      const { finish, load } = gated();
      const calls = [
        lists.getOrSet('k', load, { tags }),
        lists.getOrSet('k', load, { tags: ['shared'] }),
      ];
      await cluster.advance(0);
      tags.push('added');
      finish[0]([1]);
      await Promise.all(calls);
      expect(await lists.has('k')).toBe(true);
      await lists.invalidateTag(tag);
      expect([tag, await lists.has('k')]).toEqual([tag, false]);
    }
  });
});

it.each([true, { maxStaleMs: 5_000 }])(
  'gives a loader current rows through a queue (%j)',
  async (near) => {
    const rows = cashe.namespace('rows', { near });
    await rows.set('k', 'old');
    const queue = gated();
    const queued = cashe.scope(() =>
      rows
        .get('k')
        .then(queue.load)
        .then(() => rows.get('k')),
    );
    await cluster.advance(0);
    await other.set('rows:k', '"new"');
    const render = () => {
      queue.finish[0]();
      return queued;
    };
    expect(await cashe.getOrSet('page', render)).toBe('new');
  },
);

describe('a stale period', () => {
  it.each([false, true])('belongs to the entry (near: %s)', async (near) => {
    const rates = cashe.namespace('rates', { near, ttlMs: 1_000 });
    await rates.getOrSet('k', () => 'old', { staleIfErrorMs: 60_000 });
    expect(await rates.getOrSet('k', () => 'early', { staleIfErrorMs: 600_000 })).toBe('old');
    await cluster.advance(1_001);
    expect(await rates.getOrSet('k', () => 'new')).toBe('new');
  });

  it('has refreshes, and their reports, after the signal of a call that has returned', async () => {
    const onRefreshError = jest.fn();
    const options = { ttlMs: 100, staleWhileRevalidateMs: 60_000, lock: 'cluster', onRefreshError };
    await cashe.getOrSet('k', () => 'old', options);
    await cluster.advance(100);
    const request = new AbortController();
    await cashe.getOrSet('k', () => Promise.reject('down'), { ...options, signal: request.signal });
    request.abort();
    await cluster.advance(0);
    expect(onRefreshError.mock.calls).toEqual([['down', 'k']]);
  });

  const updates = {
    set: (rows) => rows.set('k', 'patched', { keepTtl: true }),
    setMany: (rows) => rows.setMany({ k: 'patched' }, { keepTtl: true }),
    'an entry': (rows) => rows.setMany([{ key: 'k', value: 'patched', keepTtl: true }]),
    'an entry with tags': (rows) =>
      rows.setMany([{ key: 'k', value: 'patched', tags: ['t'] }], { keepTtl: true }),
    'a transaction': (rows) =>
      rows.transaction({ then: [{ set: 'k', value: 'patched', keepTtl: true }] }),
  };
  const firstWrites = [
    (rows) => rows.getOrSet('k', () => 'loaded'),
    (rows) => rows.getOrSet('k', () => 'loaded', { staleIfErrorMs: 90_000 }),
    (rows) => rows.setMany([{ key: 'k', value: 'set', ttlMs: 1_000 }], { keepTtl: true }),
    (rows) => rows.set('k', 'set'),
  ];

  it.each(Object.keys(updates))('begins at the same time after keepTtl in %s', async (name) => {
    const rows = cashe.namespace('rows', { ttlMs: 1_000, staleIfErrorMs: 60_000 });
    for (const [at, write] of firstWrites.entries()) {
      const read = () =>
        rows.getOrSet('k', () => 'new', at === 1 ? { staleIfErrorMs: 90_000 } : {});
      await rows.delete('k');
      await write(rows);
      await updates[name](rows);
      await cluster.advance(900);
      expect([at, await read()]).toEqual([at, 'patched']);
      await cluster.advance(101);
      expect([at, await read()]).toEqual([at, 'new']);
    }
  });

  it('begins at the same time after keepTtl for a value that a near get has kept', async () => {
    const rows = cashe.namespace('rows', { ttlMs: 1_000, staleIfErrorMs: 60_000, near: true });
    for (const write of [firstWrites[0], firstWrites[3]]) {
      await write(rows);
      await updates.set(rows);
      await rows.get('k');
      expect(await rows.getOrSet('k', () => 'new')).toBe('patched');
      await cluster.advance(1_001);
      expect(await rows.getOrSet('k', () => 'new')).toBe('new');
    }
  });

  // A node of 0.10.0 would otherwise take a written value with a shorter TTL for stale at once.
  it('is recorded by keepTtl in a form that 0.10.0 reads as none', () => {
    expect(stalePeriodOf(withAssumedStalePeriod(['t']))).toBe(0);
  });

  it.each(['staleWhileRevalidateMs', 'staleIfErrorMs'])(
    'reports a new value that cannot be stored, with %s',
    async (period) => {
      const onRefreshError = jest.fn();
      const options = { ttlMs: 100, [period]: 60_000, onRefreshError };
      await cashe.getOrSet('k', () => 'old', options);
      await cluster.advance(100);
      const invalid = { ...options, ttlMs: undefined, ttlMsOf: () => 1e30 };
      expect(await cashe.getOrSet('k', () => 'new', invalid)).toBe('old');
      await cluster.advance(0);
      expect(onRefreshError.mock.calls).toEqual([
        [expect.objectContaining({ code: 'INVALID_ARGUMENT' }), 'k'],
      ]);
    },
  );

  it('ends when a refresh finds no row', async () => {
    const rows = cashe.namespace('rows', { ttlMs: 100, staleWhileRevalidateMs: 60_000 });
    await rows.getOrSet('k', () => 'old');
    await cluster.advance(100);
    expect(await rows.getOrSet('k', () => undefined)).toBe('old');
    await cluster.advance(0);
    expect(await rows.getOrSet('k', () => undefined)).toBeUndefined();
  });
});

describe('storeInBackground', () => {
  const options = { storeInBackground: true };

  it('returns before the store, until too many are pending', async () => {
    const { finish, load } = gated();
    const returned = [];
    for (const key of ['a', 'b'])
      cashe.getOrSet(key, load, { ...options, as: 'bytes' }).then(() => returned.push(key));
    await cluster.advance(0);
    cluster.stop();
    finish[0](new Uint8Array(16 * 1024 * 1024));
    finish[1]('small');
    await cluster.advance(0);
    expect(returned).toEqual(['a']);
  });

  it('loads once for later calls, and finishes before the client closes', async () => {
    await cashe.getOrSet('a', () => 'first', options);
    expect(await cashe.getOrSet('a', () => 'second', options)).toBe('first');
    await cashe.getOrSet('b', () => 'row', { ...options, lock: 'cluster' });
    await cashe.close();
    expect(await other.getMany(['b', 'loading:{b}'])).toEqual(['row', undefined]);
  });
});
