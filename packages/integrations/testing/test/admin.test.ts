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

it('describes its node and its keys', async () => {
  await cashe.setMany({ a: '1', b: '2' });
  const { groups, cache, waitingFor } = await cashe.admin.status();
  expect([groups[0].entries, groups[0].roleName, cache.evictionName, waitingFor]).toEqual([
    2,
    'leader',
    'volatile-lru',
    '',
  ]);
  const { members } = await cashe.admin.listMembers();
  expect(members.map(({ roleName, leader }) => [roleName, leader])).toEqual([['voter', true]]);
  const topology = cashe.admin.watchTopology();
  expect((await topology.next()).value.members).toEqual(members);
  const next = topology.next();
  await cashe.close();
  expect((await next).done).toBe(true);
});

it('applies changed settings', async () => {
  await cashe.setMany(Array.from({ length: 3000 }, (_, at) => [`k${at}`, 'v']));
  const changes = { entriesMax: 10, defaultTtlMs: 600_000, eviction: 'lru' };
  const changed = await cashe.admin.changeSettings({ changes });
  expect(changed.settings.cache).toMatchObject({ entriesMax: 10, defaultTtlMs: 600_000 });
  expect(await cashe.admin.getSettings()).toEqual(changed);
  expect((await cashe.admin.status()).groups[0].entries).toBe(10);
  await cashe.set('brief', 'v');
  expect(await cashe.ttl('brief')).toBeGreaterThan(0);
});

it('rejects invalid requests, calls that it lacks, and calls during an outage', async () => {
  const change = (changes) => cashe.admin.changeSettings({ changes });
  await expect(change({ entriesMux: 1 })).rejects.toThrow('entriesMax');
  await expect(change({ bytesMax: 1 })).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
  await expect(change({})).rejects.toThrow('no settings');
  await expect(change({ valueBytesMax: 2048 })).rejects.toThrow('needs a real cluster');
  await expect(cashe.admin.splitGroup()).rejects.toThrow('SplitGroup needs a real cluster');
  cluster.stop();
  await expect(cashe.admin.status()).rejects.toMatchObject({ code: 'UNAVAILABLE' });
});
