// Two instances on the in-memory cluster. test/system/keyv.heavy.test.ts runs the real frameworks.
import { TestCluster } from '@cashe/testing';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import fc from 'fast-check';
import type { Keyv } from 'keyv';
import { stopRealTime } from '../../testing/test/support/real-time.js';
import { createKeyv } from '../src/index.js';
import { RecentLoads } from '../src/recent-loads.js';

stopRealTime();

let cluster: TestCluster;
let [a, b]: Keyv[] = [];
let nowMs = 0;
let ttlMs = 3_600_000;

const instance = (options = {}) => createKeyv(cluster.connect(), { ttl: 3_600_000, ...options });

beforeEach(() => {
  jest.spyOn(performance, 'now').mockImplementation(() => nowMs);
  cluster = new TestCluster();
  [a, b] = [instance(), instance()];
});
afterEach(() => cluster.close());

/** Reads without counting as a miss. */
const stored = () => createKeyv(cluster.connect()).get('k');

it.each([
  ['a delete', () => b.delete('k')],
  ['a clear', () => b.clear()],
  ['a delete of many keys', () => b.deleteMany(['other', 'k'])],
  ["the same instance's delete", () => a.delete('k')],
  ["another program's delete", () => cluster.connect().delete('keyv:keyv:k')],
  ['a delete and a reload', () => b.delete('k').then(() => b.set('k', 'new'))],
  ['a clear and a reload', () => b.clear().then(() => b.set('k', 'new'))],
])('stores no load that overlaps %s, but the next one', async (_, invalidate) => {
  await a.getMany(['k']);
  await invalidate();
  expect(await a.set('k', 'old')).toBe(false);
  expect(await a.get('k')).toBeUndefined();
  await a.set('k', 'new');
  expect(await stored()).toBe('new');
});

it.each([
  ['null', '{"value":null}'],
  ['undefined', '{"expires":9000000000000}'],
  ['an expired entry', '{"value":1,"expires":1}'],
])('guards a load that replaces %s', async (_, entry) => {
  for (const isDeleted of [true, false]) {
    await cluster.connect().set('keyv:keyv:k', entry);
    await a.get('k');
    if (isDeleted) await b.delete('k');
    await a.set('k', 'loaded');
    expect(await stored()).toBe(isDeleted ? undefined : 'loaded');
  }
});

it('stores no load whose read has failed', async () => {
  cluster.stop();
  let error: unknown;
  a.get('k').catch((cause) => (error = cause));
  while (error === undefined) await cluster.advance(10_000);
  cluster.start();
  await cluster.advance(10_000);
  await a.set('k', 'unchecked');
  expect(await stored()).toBeUndefined();
});

async function settled(call: Promise<unknown>): Promise<unknown> {
  const results: unknown[] = [];
  call.then(
    (value) => results.push(value),
    () => results.push('rejected'),
  );
  while (results.length === 0) await cluster.advance(10_000);
  return results[0];
}

// cache-manager's `wrap` ignores a failed `get`, but rejects if its `set` does.
it.each(['before', 'after'])('fails no load if an outage begins %s its miss', async (when) => {
  a = instance({ skipFillsInOutage: true });
  if (when === 'before') cluster.stop();
  await settled(a.get('k'));
  if (when === 'after') cluster.stop();
  const errors: unknown[] = [];
  a.on('error', (error) => errors.push(error));
  expect(await settled(a.set('k', 'loaded'))).toBe(false);
  expect(errors).toHaveLength(1);
  expect(await settled(a.set('k', 'updated'))).toBe('rejected');
  expect(await settled(a.set('never read', 'updated'))).toBe('rejected');
});

it('rejects that set by default', async () => {
  const keyv = instance();
  await keyv.get('k');
  cluster.stop();
  expect(await settled(keyv.set('k', 'updated'))).toBe('rejected');
});

it('rejects a load that fails for another reason', async () => {
  const client = cluster.connect();
  const keyv = createKeyv(client, { ttl: 1_000, skipFillsInOutage: true });
  await keyv.get('k');
  await client.close();
  await expect(keyv.set('k', 'loaded')).rejects.toMatchObject({ code: 'CLOSED' });
});

it.each([
  ['has no TTL', { ttl: undefined }, 0],
  ['comes after loadMsMax', {}, 60_001],
  ['belongs to a store that guards no loads', { loadMsMax: 0 }, 0],
])('stores a set after a miss and a delete if it %s', async (_, options, laterMs) => {
  const keyv = instance(options);
  await keyv.get('k');
  await Promise.all([keyv.delete('k'), b.clear()]);
  nowMs += laterMs;
  expect([await keyv.set('k', 'session'), await stored()]).toEqual([true, 'session']);
});

it('gives no TTL to a set without one, which could then be evicted', async () => {
  const keyv = instance({ ttl: undefined });
  await keyv.get('k');
  await keyv.set('k', 'session');
  const entry = await cluster.connect().getEntry('keyv:keyv:k');
  expect([entry?.value, entry?.ttlMs]).toEqual(['{"value":"session"}', undefined]);
});

it('keeps the order of writes that are not awaited', async () => {
  await a.get('k');
  await b.set('k', 'first');
  await Promise.all([a.set('k', 'second'), a.set('k', 'third')]);
  expect(await stored()).toBe('third');
  await Promise.all([b.delete('k'), b.set('k', 'fourth')]);
  expect(await stored()).toBe('fourth');
});

it('stores every set of a key that nobody deletes, whatever the misses', async () => {
  const steps = fc.array(fc.tuple(fc.boolean(), fc.boolean()), { minLength: 8, maxLength: 12 });
  let runs = 0;
  const property = fc.asyncProperty(steps, async (list) => {
    const key = `k${runs++}`;
    let last: number | undefined;
    for (const keyv of [a, b]) await keyv.get(key);
    for (const [at, [isSet, isA]] of list.entries()) {
      const keyv = isA ? a : b;
      if (isSet) {
        expect(await keyv.set(key, at)).toBe(true);
        last = at;
      }
      expect(await keyv.get(key)).toBe(last);
    }
  });
  await fc.assert(property, { numRuns: 20 });
});

it('never serves a deleted version, however loads overlap or fail', async () => {
  const kinds = fc.constantFrom('get', 'get', 'get', 'set', 'set', 'set', 'delete', 'fail');
  const steps = fc.array(fc.tuple(kinds, fc.nat(5)), { minLength: 30, maxLength: 40 });
  let [runs, hits] = [0, 0];
  const property = fc.asyncProperty(steps, async (list) => {
    const key = `k${runs++}`;
    const loads: (() => Promise<unknown>)[] = [];
    let version = 0;
    for (const [kind, pick] of list) {
      const [keyv, row] = [pick < 4 ? a : b, version];
      if (kind === 'delete') {
        version += 1;
        await keyv.delete(key);
      } else if (kind === 'get') {
        const cached = await keyv.get(key);
        if (cached === undefined) loads.push(() => keyv.set(key, row));
        else hits += 1;
        expect(cached ?? row).toBe(row);
      } else {
        const [finish] = loads.splice(pick % loads.length, 1);
        if (kind === 'set') await finish?.();
      }
    }
  });
  await fc.assert(property, { numRuns: 40 });
  expect(hits).toBeGreaterThan(0);
});

/** Requests arrive every second, and a load lasts for several. Returns when the last missed. */
async function lastMissSecond(instances: Keyv[], loadSeconds: number, query: () => unknown) {
  const loads: (() => Promise<unknown>)[] = [];
  let last = 0;
  for (let second = 0; second < 100; second++, nowMs += 1_000) {
    const keyv = instances[second % instances.length];
    if ((await keyv.get('k')) === undefined) {
      loads[second + loadSeconds] = () => keyv.set('k', query(), ttlMs++);
      last = second;
    }
    if (second === 2) await keyv.delete('k');
    await loads[second]?.();
  }
  return last;
}

it('caches a busy key again after a failed query and a delete', async () => {
  await a.get('k');
  expect(await lastMissSecond([a, b], 5, () => 'row')).toBeLessThan(25);
});

it('caches a busy key whose loads never agree once loadMsMax has passed', async () => {
  await a.get('k');
  expect(await lastMissSecond([a, b], 5, () => nowMs)).toBeLessThan(80);
});

it('remembers a bounded number of misses', () => {
  // A mock would record every call.
  jest.mocked(performance.now).mockRestore();
  const recent = new RecentLoads(3_600_000);
  for (let at = 0; at < 100_000; at++) recent.missed(`${at}`, {});
  expect(recent.of('0')).toBeDefined();
  recent.missed('one more', {});
  expect(recent.of('0')).toBeUndefined();
});
