import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { TestCluster } from '../src/index.js';

const nextTurn = (): Promise<unknown> => new Promise((resolve) => setImmediate(resolve));
let cashe: ReturnType<TestCluster['connect']>;
beforeEach(() => {
  cashe = new TestCluster().connect();
});
afterEach(() => cashe.close());

it.each([
  ['result', 'inner'],
  ['result', 'outer'],
  ['error', 'inner'],
  ['error', 'outer'],
] as const)('gives a private %s to only one call of the %s function', async (kind, called) => {
  let runs = 0;
  const inner = cashe.cached('inner', async () => {
    const run = ++runs;
    await nextTurn();
    cashe.doNotCache('it has a cookie');
    if (kind === 'error') throw run;
    return run;
  });
  const call = { inner, outer: cashe.cached('outer', () => inner()) }[called];
  const visit = (): Promise<number> => call().catch((run) => run);
  const seen = [...(await Promise.all([visit(), visit(), visit()])), await visit()];
  expect(seen.sort()).toEqual([1, 2, 3, 4]);
  const reason = kind === 'error' ? 'it failed' : 'it has a cookie';
  expect(await call.explain()).toMatchObject({ isCached: false, reason });
});

it('lets waiting calls run before the private run has ended', async () => {
  let runs = 0;
  const meet = cashe.cached('meet', async () => {
    runs++;
    await nextTurn();
    cashe.doNotCache();
    for (let turn = 0; turn < 1_000 && runs < 3; turn++) await nextTurn();
    return runs;
  });
  expect(await Promise.all([meet(), meet(), meet()])).toEqual([3, 3, 3]);
});
