import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { TestCluster } from '../src/index.js';
import { stopRealTime } from './support/real-time.js';

stopRealTime();

let cluster: TestCluster;
beforeEach(() => {
  cluster = new TestCluster();
});
afterEach(() => cluster.close());

it('stores a loaded value once, from any client', async () => {
  const [a, b] = [cluster.connect(), cluster.connect()];
  const { entry, loadToken } = await a.getForLoad('k');
  expect(entry).toBeUndefined();
  expect(await b.setLoaded('k', 'first', loadToken, { ttlMs: 5_000 })).toBe(true);
  expect(await b.setLoaded('k', 'second', loadToken)).toBe(false);
  const hit = { entry: { value: 'first', ttlMs: 5_000 }, loadToken: undefined };
  expect(await a.getForLoad('k')).toMatchObject(hit);
  expect((await a.getForLoad('k', { as: 'bytes' })).entry.value[0]).toBe(0x66);
});

it.each([
  ['delete', 'k'],
  ['invalidateTag', 'named'],
  ['invalidateTag', 'late'],
])('stores nothing after %s(%j)', async (method, name) => {
  const cashe = cluster.connect();
  for (const isValid of [false, true]) {
    const { loadToken } = await cashe.getForLoad('k', { tags: ['named'] });
    await cluster.connect()[method](isValid ? 'other' : name);
    expect(await cashe.setLoaded('k', 'v', loadToken, { tags: ['named', 'late'] })).toBe(isValid);
    expect(await cashe.has('k')).toBe(isValid);
  }
});

it('has no token in an outage, and stores nothing without one', async () => {
  const cashe = cluster.connect({ failOpen: true });
  cluster.stop();
  const read = cashe.getForLoad('k');
  await cluster.advance(60_000);
  expect(await read).toEqual({ entry: undefined, loadToken: undefined });
  expect(await cashe.setLoaded('k', 'v', undefined)).toBe(false);
});

it('rejects what is not a token, and a second condition', async () => {
  const cashe = cluster.connect();
  for (const token of ['', { ttlMs: 1 }]) {
    await expect(cashe.setLoaded('k', 'v', token)).rejects.toThrow('must be the loadToken');
  }
  await expect(cashe.setLoaded('k', 'v', 't', { ifAbsent: true })).rejects.toThrow('ifAbsent');
});
