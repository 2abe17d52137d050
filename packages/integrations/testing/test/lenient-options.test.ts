// Programs written against the first release may pass extra options and arguments, and must keep
// working.
import type { Cashe } from '@cashe/client';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { TestCluster } from '../src/index.js';

let cluster: TestCluster;
let cashe: Cashe;
beforeEach(() => {
  cluster = new TestCluster();
  cashe = cluster.connect({ timeoutMs: 60_000 });
});
afterEach(() => cluster.close());

it('shares one options object between calls', async () => {
  const options = { ttlMs: 60_000, tags: ['t'], consistency: 'stale', as: 'string', trace: 'x' };
  await cashe.set('k', 'v', options);
  expect(await cashe.get('k', options)).toBe('v');
  expect(await cashe.has('k', options)).toBe(true);
  expect(await cashe.getMany(['k'], options)).toEqual(['v']);
  expect(await cashe.delete('k', options)).toBe(true);
  expect(await cashe.deleteMany(['k'], options)).toEqual([false]);
});

it('copies entries and writes rows that have other fields', async () => {
  await cashe.set('k', 'v', { ttlMs: 60_000 });
  const entry = await cashe.getEntry('k');
  const fields = { id: 7, name: 'n', type: 't', flags: 1, label: 'l', createdAt: 1, ttl: null };
  await cashe.setMany([
    { key: 'copy', ...entry },
    { key: 'row', value: 'x', ...fields },
  ]);
  await cashe.set('other', entry.value, entry);
  await cashe.transaction({ then: [{ set: 'step', value: 'y', id: 7 }] });
  expect(await cashe.getMany(['copy', 'row', 'other', 'step'])).toEqual(['v', 'x', 'v', 'y']);
  expect(await cashe.ttl('copy')).toBeGreaterThan(0);
});

it('takes methods as callbacks of map and forEach', async () => {
  await Promise.all([{ a: '1' }, { b: '2' }].map(cashe.setMany, cashe));
  expect(await Promise.all(['a', 'b'].map(cashe.get, cashe))).toEqual(['1', '2']);
  expect(await Promise.all([['a'], ['b']].map(cashe.getMany, cashe))).toEqual([['1'], ['2']]);
  new Set(['a']).forEach(cashe.delete, cashe);
  expect(await Promise.all(['a', 'b'].map(cashe.delete, cashe))).toEqual([false, true]);
});

it('reads null, and a falsy value in place of options, as not set', async () => {
  for (const ttl of [0, false, '']) await cashe.set('k', 'v', ttl && { ttlMs: ttl });
  const unset = { timeoutMs: null, signal: null, as: null, consistency: null };
  expect(await cashe.get('k', unset)).toBe('v');
});

it('ignores a similar name when the real option is set too', async () => {
  await cashe.set('k', 'v', { ttl: 60, ttlMs: 60_000 });
  expect(await cashe.ttl('k')).toBeGreaterThan(60);
});

it("does not let a namespace's defaults hide a misspelled option", async () => {
  const users = cashe.namespace('users', { ttlMs: 60_000 });
  await users.set('k', 1, { region: 'eu' });
  await expect(users.set('k', 2, { ttl: 5 })).rejects.toThrow('did you mean ttlMs');
  await expect(users.increment('k', 1, { ttl: 5 })).rejects.toThrow('did you mean ttlMs');
  await expect(users.getOrSet('x', () => 1, { ttl: 5 })).rejects.toThrow('did you mean ttlMs');
  await expect(users.clear({ prefx: 'other' })).rejects.toThrow('did you mean prefix');
  expect(await users.get('k')).toBe(1);
});

it('reads a timeout given as a decimal string as its number', async () => {
  const client = cluster.connect({ timeoutMs: '40000' });
  cluster.stop();
  const failed = [];
  const calls = [
    client.get('k').catch(() => failed.push('default')),
    client.get('k', { timeoutMs: '20000' }).catch(() => failed.push('own')),
  ];
  await cluster.advance('1000');
  expect(failed).toEqual([]);
  await cluster.advance(20_000);
  expect(failed[0]).toBe('own');
  await cluster.advance(20_000);
  await Promise.all(calls);
});

it('checks the options of the test cluster itself', async () => {
  expect(() => new TestCluster({ capacty: 5 })).toThrow('did you mean capacity?');
  expect(() => new TestCluster({ capacity: -1 })).toThrow('capacity of TestCluster must be');
  expect(() => cluster.connect({ timeout: 5 })).toThrow('did you mean timeoutMs?');
  expect(() => cluster.connect({ values: 'buffer' })).toThrow('values of connect must be');
  expect(await cluster.connect({ endpoints: ['a:1'], region: 'eu' }).has('k')).toBe(false);
});
