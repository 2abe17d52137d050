import { waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';
import { connectGrpc } from '@cashe/client/grpc';
import { afterEach, expect, it } from '@jest/globals';
import { scrape } from '../../support/observed-nodes.js';
import { type RedisNodes, startRedisNodes } from '../../support/redis-nodes.js';

let cluster: RedisNodes;
afterEach(() => cluster.stop());

it('by default evicts only keys with a TTL, and then names the ways out everywhere', async () => {
  const timeoutMs = 60_000;
  const limits = { call_deadline_ms: timeoutMs };
  cluster = await startRedisNodes(1, { maxBytes: 1 << 20, rest: '127.0.0.1:0' }, { limits });
  const [{ clientAddress, restAddress }] = cluster.nodes;
  await using cashe = await connect({ endpoints: [clientAddress], timeoutMs });
  await using grpc = await connectGrpc(`cashe://${clientAddress}`, { timeoutMs });
  const redis = cluster.connect();
  const value = 'x'.repeat(200_000);
  await redis.pipeline('RPUSH jobs a b', 'INCRBY invoice 1041');
  for (let page = 0; page < 12; page++)
    await cashe.set(`page:${page}`, value, { ttlMs: 3_600_000 });
  for (let file = 0; file < 5; file++) await cashe.set(`file:${file}`, value);

  const messageOf = ({ message }) => message;
  const put = { method: 'PUT', body: value };
  const rejections = await Promise.all([
    cashe.set('more', value).catch(messageOf),
    cashe.transaction({ then: [{ set: 'more', value }] }).catch(messageOf),
    grpc.kv.set({ key: 'more', value: Buffer.from(value) }).catch(messageOf),
    redis.call('SET', 'more', value),
    fetch(`http://${restAddress}/v1/keys/more`, put).then((response) => response.text()),
  ]);
  for (const text of rejections) {
    expect(text).toMatch(
      /give keys a TTL, delete keys, raise cache.max_bytes.*cache.eviction to lru/,
    );
  }
  expect(await redis.pipeline('LLEN jobs', 'GET invoice', 'DBSIZE')).toEqual([2, '1041', 7]);
  expect((await cashe.admin.status()).cache.readsName).toBe('quorum');
});

it('warns when lru evicts a queue, and keeps queues after CONFIG SET', async () => {
  const warnings: string[] = [];
  const ignore = () => undefined;
  const log = { error: ignore, info: ignore, debug: ignore, warn: (text) => warnings.push(text) };
  const options = { capacity: 2, eviction: 'allkeys-lru', metrics: '127.0.0.1:0', log };
  cluster = await startRedisNodes(1, options);
  const client = cluster.connect();
  const fill = async () => {
    for (const key of ['a', 'b', 'c']) await client.call('SET', key, '1', 'EX', '3600');
  };

  await client.call('RPUSH', 'jobs', 'x');
  await fill();
  expect(await client.call('LLEN', 'jobs')).toBe(0);
  await waitUntil('the warning is logged', 30_000, async () =>
    warnings.find((text) => text.includes('cache.eviction volatile-lru')),
  );
  const metrics = await scrape(cluster.nodes[0]!);
  expect(metrics.get('cashe_evicted_collections_total{group="0"}')).toBe(1);

  expect(await client.call('CONFIG', 'SET', 'maxmemory-policy', 'Volatile-LRU')).toBe('+OK');
  expect(await client.call('INFO', 'memory')).toContain('maxmemory_policy:volatile-lru\r\n');
  await client.call('RPUSH', 'jobs', 'x');
  await fill();
  expect(await client.pipeline('LLEN jobs', 'SET counter 1', 'SET d 1 EX 9')).toEqual([
    1,
    '+OK',
    expect.stringMatching(/^-OOM .* without a TTL/),
  ]);
});
