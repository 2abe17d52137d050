// Two instances on the in-memory cluster. test/system/keyv.test.ts runs the real frameworks.
import { TestCluster } from '@cashe/testing';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { stopRealTime } from '../../testing/test/support/real-time.js';
import { createKeyv, type KeyvWithWrap } from '../src/index.js';
import { expectLikeMap } from './support/map-model.js';

stopRealTime();

const ttl = 3_600_000;
let cluster: TestCluster;
let [a, b]: KeyvWithWrap[] = [];

const instance = (options = {}) => createKeyv(cluster.connect(), { ttl, ...options });
const ttlLeft = (key: string) => cluster.connect().ttl(`keyv:keyv:${key}`);

beforeEach(() => {
  cluster = new TestCluster();
  [a, b] = [instance(), instance()];
});
afterEach(() => cluster.close());

it('behaves like a Map, through restarts of the cluster', async () => {
  async function restart(): Promise<void> {
    cluster.stop();
    cluster.start();
    await cluster.advance(3_000);
  }
  await expectLikeMap([a, b], restart, { steps: 500, failovers: 9 });
});

it.each([
  ['the defaults', {}],
  ['no expiry', { ttl: Infinity }],
  ["Keyv's own key prefix", { useKeyPrefix: true }],
  [
    'another serializer',
    {
      serialize: async (entry) => btoa(JSON.stringify(entry)),
      deserialize: async (text) => JSON.parse(atob(text)),
    },
  ],
])('shares its entries with get, set and delete, with %s', async (_, options) => {
  [a, b] = [instance(options), instance(options)];
  expect(await a.wrap('k', () => b.delete('k').then(() => 'old'))).toBe('old');
  expect([await b.wrap('k', () => 'new'), await a.get('k')]).toEqual(['new', 'new']);
  await a.set('k', null);
  expect(await b.wrap('k', () => 'loaded')).toBeNull();
});

it('returns from a miss what a hit would, and caches neither undefined nor an error', async () => {
  await expect(a.wrap('k', () => Promise.reject(new Error('no table')))).rejects.toThrow('table');
  expect(await a.wrap('k', () => undefined)).toBeUndefined();
  const load = jest.fn(() => ({ at: new Date(0), bytes: Buffer.from('x') }));
  const [first, shared] = await Promise.all([a.wrap('k', load), a.wrap('k', load)]);
  const hit = await b.wrap('k', load);
  expect([first, shared]).toEqual([hit, hit]);
  expect(first).not.toBe(shared);
  expect(load).toHaveBeenCalledTimes(1);
});

it("takes each of cache-manager's ways to give a TTL", async () => {
  const ways = [undefined, 5_000, (row) => row * 2, { ttl: 7_000 }, Infinity, -1, null, 0, () => 0];
  for (const [at, way] of ways.entries()) await a.wrap(`${at}`, () => 3_000, way);
  const left = await Promise.all(ways.map((_, at) => ttlLeft(`${at}`)));
  expect(left).toEqual([ttl, 5_000, 6_000, 7_000, null, undefined, ttl, undefined, undefined]);
  const raw = await a.wrap('0', () => 0, { raw: true });
  expect(raw).toEqual({ value: 3_000, expires: (await a.getRaw('0')).expires });
  await expect(a.wrap('k', () => 0, '1h')).rejects.toThrow('ttl of wrap must be a number');
});

it.each([
  ['undefined', '{"expires":9000000000000}'],
  ['an expired entry', '{"value":1,"expires":1}'],
  ['an unreadable entry', '{'],
])('replaces %s', async (_, entry) => {
  await cluster.connect().set('keyv:keyv:k', entry);
  expect([await a.wrap('k', () => 'loaded'), await b.get('k')]).toEqual(['loaded', 'loaded']);
});

it.each([
  ['a number', 600_000],
  ['a function', () => 600_000],
])('refreshes within a threshold that is %s, unless the key is deleted', async (_, threshold) => {
  const read = async (load) => {
    const value = await a.wrap('k', load, ttl, threshold);
    await cluster.advance(1);
    return [value, await b.get('k')];
  };
  await read(() => 'first');
  expect(await read(() => 'early')).toEqual(['first', 'first']);
  await cluster.advance(ttl - 500_000);
  expect(await read(() => 'second')).toEqual(['first', 'second']);
  await cluster.advance(ttl - 500_000);
  expect(await read(() => b.delete('k').then(() => 'old'))).toEqual(['second', undefined]);
});

it("waits for a load that outlasts the client's timeout", async () => {
  const slow = () => cluster.advance(120_000).then(() => 'report');
  expect([await a.wrap('k', slow), await b.get('k')]).toEqual(['report', 'report']);
});

it.each(['before', 'after'])('returns its result if an outage begins %s the miss', async (when) => {
  if (when === 'before') cluster.stop();
  let outcome: unknown;
  a.wrap('k', () => {
    cluster.stop();
    return 'loaded';
  }).then(
    (value) => (outcome = value),
    (error) => (outcome = error),
  );
  while (outcome === undefined) await cluster.advance(10_000);
  expect(outcome).toBe('loaded');
});

it('rejects a TTL that is not a number, instead of storing the entry for ever', async () => {
  const missingField = ({ seconds }) => seconds * 1_000;
  await expect(a.wrap('k', () => ({}), missingField)).rejects.toThrow('not NaN');
  await expect(a.set('k', 1, Number.NaN)).rejects.toThrow('not NaN');
  expect(await b.has('k')).toBe(false);
});
