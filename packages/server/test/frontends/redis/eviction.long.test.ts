import { waitUntil } from '@cashe/bench';
import { afterAll, expect, it } from '@jest/globals';
import { scrape } from '../../support/observed-nodes.js';
import { type RedisNodes, startRedisNodes } from '../../support/redis-nodes.js';

let cluster: RedisNodes;
afterAll(() => cluster.stop());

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
