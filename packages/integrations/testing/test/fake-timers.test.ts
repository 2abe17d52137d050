// The in-memory cluster under Jest's fake timers.
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { TestCluster } from '../src/index.js';

let cluster: TestCluster;

beforeEach(() => {
  jest.useFakeTimers();
  cluster = new TestCluster();
});
afterEach(async () => {
  await cluster.close();
  jest.useRealTimers();
});

it('settles requests and delivers events while the fake clock stands still', async () => {
  const cashe = cluster.connect({ timeoutMs: 600_000 });
  const watch = cashe.watch({ key: 'k' });
  await watch.ready;
  await cashe.set('k', 'v', { ttlMs: 3_600_000 });
  expect((await watch.next()).value).toMatchObject({ kind: 'set', value: 'v' });
  await cluster.advance(3_600_000);
  expect(await cashe.get('k')).toBeUndefined();
});

it('expires keys when the fake clock advances', async () => {
  const cashe = cluster.connect({ timeoutMs: 600_000 });
  await cashe.set('k', 'v', { ttlMs: 7_200_000 });
  jest.advanceTimersByTime(3_600_000);
  expect(await cashe.get('k')).toBe('v');
  jest.advanceTimersByTime(3_600_000);
  expect(await cashe.get('k')).toBeUndefined();
});

it('renews a lock while the fake clock advances asynchronously', async () => {
  const lock = await cluster.connect().lock('lock', { ttlMs: 600_000 });
  await jest.advanceTimersByTimeAsync(1_800_000);
  expect([lock.signal.aborted, await lock.release()]).toEqual([false, true]);
});
