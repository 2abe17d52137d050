// `withLock` resolves only if its function has had the lock to itself.
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { TestCluster } from '../src/index.js';

let cluster: TestCluster;
let cashe: ReturnType<TestCluster['connect']>;
beforeEach(() => {
  cluster = new TestCluster();
  cashe = cluster.connect({ timeoutMs: 60_000 });
});
afterEach(() => cluster.close());

const ttlMs = 600_000;

it.each([
  ['its key is deleted', () => cashe.delete('l')],
  ['its key is overwritten', () => cashe.set('l', 'another')],
  ['it releases a lost lock', (lock) => cashe.delete('l').then(() => lock.release())],
  [
    'an outage outlasts the TTL',
    async () => {
      cluster.stop();
      await cluster.advance(ttlMs);
    },
  ],
])('rejects if %s while the function runs', async (_, lose) => {
  const lost = { code: 'ABORTED', outcome: 'unknown', key: 'l' };
  await expect(cashe.withLock('l', lose, { ttlMs })).rejects.toMatchObject(lost);
});

it("prefers the function's error to the loss", async () => {
  const fail = () => cashe.delete('l').then(() => Promise.reject(new Error('its own')));
  await expect(cashe.withLock('l', fail, { ttlMs })).rejects.toThrow('its own');
});

it('resolves if the function releases the lock itself', async () => {
  expect(await cashe.withLock('l', (lock) => lock.release(), { ttlMs })).toBe(true);
});

it('resolves if only the release fails', async () => {
  let result: Promise<string>;
  await new Promise((resolve) => {
    const run = () => {
      cluster.stop();
      setImmediate(resolve);
      return 'done';
    };
    result = cashe.withLock('l', run, { ttlMs });
  });
  await cluster.advance(120_000);
  expect(await result).toBe('done');
});
