// Pipelines across shards, in a full cache and beside groups that are down.
import { changeSettings, waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';
import { afterEach, expect, it } from '@jest/globals';
import { pausePlans } from '../../../../core/host/test/support/paused-plans.js';
import { groupOfKey, startWithEitherHash } from '../../support/either-hash.js';
import type { RedisNodes } from '../../support/redis-nodes.js';

const WAIT_MS = 60_000;
const KEYS = Array.from({ length: 1500 }, (_, at) => `key${at}`);
const limits = { call_deadline_ms: WAIT_MS };
const sets = (keys: string[], ...options: string[]) =>
  keys.map((key) => ['SET', key, key, ...options]);
const gets = (keys: string[]) => keys.map((key) => ['GET', key]);
let cluster: RedisNodes;
afterEach(() => cluster.stop());

async function startSmall(eviction: string) {
  cluster = await startWithEitherHash(
    1,
    { capacity: 150, eviction },
    { cluster: { groups: 3 }, limits },
  );
  return cluster.connect();
}

it.each(['allkeys-lru', 'volatile-lru'])('evicts the oldest keys under %s', async (policy) => {
  const client = await startSmall(policy);
  expect(await client.pipeline(...sets(KEYS, 'EX', '3600'))).toEqual(KEYS.map(() => '+OK'));
  const kept = (await client.pipeline(...gets(KEYS))).filter(Boolean);
  expect(kept.length).toBeLessThanOrEqual(150);
  expect(kept.slice(-100)).toEqual(KEYS.slice(-100));
});

it('rejects only the writes that do not fit under noeviction', async () => {
  const client = await startSmall('noeviction');
  const replies = await client.pipeline(...sets(KEYS));
  expect(new Set(replies.map((reply) => reply.split(' ')[0]))).toEqual(new Set(['+OK', '-OOM']));
  const stored = KEYS.filter((_, at) => replies[at] === '+OK');
  expect(stored.length).toBeGreaterThan(140);
  expect(stored.length).toBeLessThanOrEqual(150);
  expect((await client.pipeline(...gets(KEYS))).filter(Boolean)).toEqual(stored);

  // Each SET needs the memory that the DEL before it frees. A plan between the two could give
  // that memory to another shard, whose rejected writes have asked for it.
  using _paused = pausePlans();
  await using cashe = await connect({ endpoints: [cluster.nodes[0].clientAddress] });
  const commits = async () =>
    (await cashe.admin.status({})).groups.reduce((sum, group) => sum + group.appliedIndex, 0);
  const before = await commits();
  const swaps = stored.flatMap((key) => [`DEL ${key}`, `SET {${key}} 1`]);
  expect(await client.pipeline(...swaps)).toEqual(stored.flatMap(() => [1, '+OK']));
  expect((await commits()) - before).toBeLessThan(swaps.length);
});

it.each([
  ['another shard', false],
  ['the meta group', true],
])('runs while %s is down', async (_, isMeta) => {
  cluster = await startWithEitherHash(3, {}, { cluster: { groups: 3 }, limits });
  await using cashe = await connect({ endpoints: cluster.nodes.map((one) => one.clientAddress) });
  await changeSettings(cluster.nodes[0].clientAddress, { replicationFactor: 1 }, WAIT_MS);
  const hosts = await waitUntil('each node has one shard', WAIT_MS, async () => {
    const replicas = cashe.status().topology?.replicas ?? [];
    const ids = replicas
      .filter((one) => one.group > 0 || one.role === 'voter')
      .map((one) => one.nodeId);
    return ids.length === 4 && new Set(ids.slice(1)).size === 3 ? ids : undefined;
  });
  await cashe.close();
  const down = cluster.nodes.find(({ id }) => (id === hosts[0]) === isMeta);
  const up = cluster.nodes.find((node) => node !== down);
  const client = cluster.connect(up);
  const isUp = (key: string) => hosts[groupOfKey(key, 4)] !== down.id;
  const keys = KEYS.filter(isUp).slice(0, 40);
  await client.call('MSET', ...keys.flatMap((key) => [key, key]));
  await down.stop();
  await waitUntil('the node is missed', WAIT_MS, async () => {
    await using fresh = await connect({ endpoints: [up.clientAddress] });
    const { replicas } = await waitUntil(
      'a topology',
      WAIT_MS,
      async () => fresh.status().topology,
    );
    return replicas.every(({ leader, nodeId }) => !leader || nodeId !== down.id) || undefined;
  });
  const appends = keys.map((key) => ['APPEND', key, '!']);
  expect(await client.pipeline(...appends)).toEqual(keys.map((key) => key.length + 1));

  // A read of the missing shard delays no earlier reply.
  const last = KEYS.find((key) => !isUp(key));
  client.socket.write([...keys, last].map((key) => `GET ${key}\r\n`).join(''));
  for (const key of keys) expect(await client.read()).toBe(`${key}!`);
});
