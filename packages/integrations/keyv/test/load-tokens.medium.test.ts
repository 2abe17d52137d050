// Two instances on the in-memory cluster. test/system/keyv.heavy.test.ts runs the real frameworks.
import { TestCluster } from '@cashe/testing';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import fc from 'fast-check';
import type { Keyv } from 'keyv';
import { stopRealTime } from '../../testing/test/support/real-time.js';
import { createKeyv } from '../src/index.js';
import { RecentLoads } from '../src/recent-loads.js';

stopRealTime();

const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
let cluster: TestCluster;
let [a, b]: Keyv[] = [];
let nowMs = 0;
let ttlMs = 3_600_000;

const instance = (options = {}) => createKeyv(cluster.connect(), { loadTokens: true, ...options });

beforeEach(() => {
  jest.spyOn(performance, 'now').mockImplementation(() => nowMs);
  warn.mockClear();
  cluster = new TestCluster();
  [a, b] = [instance(), instance()];
});
afterEach(() => cluster.close());

/** Reads without counting as a miss. */
const stored = () => createKeyv(cluster.connect()).get('k');

it.each([
  ['a delete', () => b.delete('k')],
  ['a clear', () => b.clear()],
  ['an update', () => b.set('k', 'new')],
  ['an update that follows a miss', () => b.get('k').then(() => b.set('k', 'new'))],
  ["the same instance's update", () => a.set('k', 'new')],
  ["the same instance's delete and update", () => a.delete('k').then(() => a.set('k', 'new'))],
])('stores no load that overlaps %s, but the next one', async (_, invalidate) => {
  await a.getMany(['k']);
  await invalidate();
  await a.set('k', 'old');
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

it.each([false, true])('rejects that set by default (fillsOnly: %s)', async (fillsOnly) => {
  const keyv = instance({ fillsOnly });
  await keyv.get('k');
  cluster.stop();
  expect(await settled(keyv.set('k', 'updated'))).toBe('rejected');
});

it('rejects a load that fails for another reason', async () => {
  const client = cluster.connect();
  const keyv = createKeyv(client, { loadTokens: true, skipFillsInOutage: true });
  await keyv.get('k');
  await client.close();
  await expect(keyv.set('k', 'loaded')).rejects.toMatchObject({ code: 'CLOSED' });
});

it.each(['stored', 'loading'])(
  'lets a rejected update remove a value that is %s',
  async (state) => {
    await a.get('k');
    await b.delete('k');
    await b.get('k');
    if (state === 'stored') await b.set('k', 'old');
    await a.set('k', 'new');
    if (state === 'loading') await b.set('k', 'old');
    expect(await stored()).toBeUndefined();
  },
);

it('stores an update once no load can be running', async () => {
  await a.get('k');
  await a.set('k', 'loaded');
  nowMs += 60_001;
  await a.set('k', 'new');
  expect(await stored()).toBe('new');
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
  expect(warn).not.toHaveBeenCalled();
});

it('gives up on a failed query if the loads of its key never agree', async () => {
  await a.get('k');
  expect(await lastMissSecond([a], 0, () => nowMs)).toBe(61);
});

it('warns of a busy key whose loads never agree, which fillsOnly caches', async () => {
  await lastMissSecond([a, b], 5, () => nowMs);
  expect(warn).toHaveBeenCalledWith(expect.any(String), { code: 'CASHE_KEYV_LOADS_DIFFER' });
  const instances = [0, 1].map(() => instance({ fillsOnly: true, loadMsMax: 10_000 }));
  expect(await lastMissSecond(instances, 5, () => nowMs)).toBeLessThan(25);
});

it('knows for how long it has forgotten misses', () => {
  // A mock would record every call.
  jest.mocked(performance.now).mockRestore();
  const recent = new RecentLoads(3_600_000);
  for (let at = 0; at < 100_000; at++) recent.missed(`${at}`, 'token');
  expect([recent.of('0')?.expectsSet, recent.isIncomplete]).toEqual([true, false]);
  recent.missed('one more', 'token');
  expect([recent.of('0'), recent.isIncomplete]).toEqual([undefined, true]);
  const laterMs = performance.now() + 3_600_001;
  jest.spyOn(performance, 'now').mockReturnValue(laterMs);
  expect(recent.isIncomplete).toBe(false);
});

it.each([
  [{ loadTokens: 'yes' }, 'must be true or false'],
  [{ loadMsMax: 0 }, 'loadMsMax must be'],
])('rejects the options %j', (options, message) => {
  expect(() => instance(options)).toThrow(message);
});
