// A clear of several pages or a write of many keys keeps its place among its client's calls.
import type { Cashe } from '@cashe/client';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { TestCluster } from '../src/index.js';

jest.setTimeout(60_000);
const prefix = 'k:';
/** The keys with a letter are in the last page. */
const entries = [...Array(9_000).keys(), 'x', 'y', 'z'].map(
  (name) => [prefix + name, '50'] as const,
);
let cluster: TestCluster;
let cashe: Cashe;

beforeEach(() => {
  cluster = new TestCluster();
  cashe = cluster.connect({ timeoutMs: 60_000, waitingOpsMax: 1_000 });
});
afterEach(() => {
  jest.useRealTimers();
  return cluster.close();
});

it('later calls find nothing from before a large clear', async () => {
  await cashe.setMany(entries);
  const results = await Promise.all([
    cashe.clear({ prefix }),
    cashe.increment('k:x'),
    cashe.commands.append('k:y', '1'),
    cashe.transaction({ if: [{ key: '{k:z}', exists: true }], else: [{ get: 'k:z' }] }),
    cashe.get('k:z'),
  ]);
  expect(results).toMatchObject([
    entries.length,
    { count: 1 },
    1,
    { results: [undefined] },
    undefined,
  ]);
});

it('a clear removes all of an unawaited setMany that exceeds the queue', async () => {
  await Promise.all([cashe.setMany(entries), cashe.clear({ prefix })]);
  expect(await cashe.count()).toBe(0);
});

it('a clear goes on while the calls that wait for it fill the queue', async () => {
  await cashe.setMany(entries);
  await Promise.all([cashe.clear({ prefix }), cashe.setMany(entries.slice(-2_000))]);
  expect(await cashe.count()).toBe(2_000);
});

it('invalidations and calls on other keys do not wait for the whole clear', async () => {
  await cashe.setMany(entries);
  const cleared = cashe.clear({ prefix });
  const others = Promise.all([
    cashe.invalidateTag('tag'),
    cashe.transaction({ if: [{ key: 'other', exists: true }] }),
    cashe.get('other'),
  ]);
  expect(await Promise.race([cleared, others])).toHaveLength(3);
  await cleared;
});

it('only scripts that may use its keys wait for a clear', async () => {
  await cashe.setMany(entries.map(([key, value]) => [`{q}${key}`, value] as const));
  const script = cashe.commands.defineScript("return redis.call('EXISTS', '{q}k:z')");
  const cleared = cashe.clear({ prefix: '{q}k:' });
  const declared = [['other'], ['{q}meta'], ['a', '{q}k:1'], []];
  expect(await Promise.all(declared.map((keys) => script(keys, [])))).toEqual([1, 0, 0, 0]);
  await cleared;
});

it('concurrent clears of more than one page each finish only when all keys are gone', async () => {
  await cashe.setMany(entries);
  const first = new AbortController();
  const results = await Promise.all([
    cashe.set('k:x', '1'),
    cashe.clear({ prefix, signal: first.signal, onProgress: () => first.abort() }).catch(() => 0),
    ...[1, 2].map(() => cashe.clear({ prefix }).then(() => cashe.count())),
  ]);
  expect(results.slice(2)).toEqual([0, 0]);
});

it('concurrent clears remove a key that an earlier script has not declared', async () => {
  const script = ['EVAL', "redis.call('SET', 'k:hidden', '1')", '1', 'other'];
  await Promise.all([
    cashe.set('other', '1'),
    cashe.clear({ prefix: 'other' }),
    cashe.commands.execute(script),
    ...[1, 2].map(() => cashe.clear({ prefix })),
  ]);
  expect(await cashe.has('k:hidden')).toBe(false);
});

it('a clear that is aborted lets the later calls run', async () => {
  await cashe.setMany(entries);
  const caller = new AbortController();
  const cleared = cashe.clear({ prefix, signal: caller.signal, onProgress: () => caller.abort() });
  const results = await Promise.all([cleared.catch(({ code }) => code), cashe.get('k:z')]);
  expect(results).toEqual(['ABORTED', '50']);
});

it('the calls behind a slow clear fail rather than overtake it', async () => {
  await cashe.setMany([...Array(20_000).keys()].map((name) => [prefix + name, '50']));
  jest.useFakeTimers();
  const reason = ({ message, outcome }) => `${outcome}: ${message}`;
  const results = await Promise.all([
    cashe.clear({ prefix, onProgress: () => jest.advanceTimersByTime(20_000) }),
    cashe.increment('k:9999').catch(reason),
    cashe.get('k:9998').catch(reason),
    cashe.increment('k:9997', 1, { timeoutMs: 600_000 }),
  ]);
  const failure = expect.stringMatching(/^notCommitted: .* waited for an earlier clear/);
  expect(results).toMatchObject([20_000, failure, failure, { count: 1 }]);
});

it.each([
  ['delete', () => cashe.delete('k:z'), true],
  ['get', () => cashe.get('k:z'), '50'],
  ['getMany', () => cashe.getMany(['other', 'k:z']), [undefined, '50']],
  ['count', () => cashe.count({ prefix: 'k:z' }), 1],
  ['a command', () => cashe.commands.incr('k:z'), 51],
  ['a script', () => cashe.commands.eval("return redis.call('GET', 'k:z')", 0), '50'],
  [
    'transaction',
    async () => (await cashe.transaction({ then: [{ get: 'k:z' }] })).results,
    ['50'],
  ],
])('%s follows all keys of a setMany of several turns', async (_, later, expected) => {
  const [, result] = await Promise.all([cashe.setMany(entries), later()]);
  expect(result).toEqual(expected);
});

it('large writes keep their order, although they submit their ops in turns', async () => {
  const keys = entries.map(([key]) => key);
  const roomy = cluster.connect({ timeoutMs: 60_000 });
  await Promise.all([roomy.setMany(entries), roomy.deleteMany(keys.toReversed())]);
  expect(await cashe.count()).toBe(0);
});
