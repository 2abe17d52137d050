// Runs scripts through the Redis port of three real nodes.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type RedisNodes, startRedisNodes } from '../../support/redis-nodes.js';

const INCREMENT = 'redis.call("set", KEYS[1], (redis.call("get", KEYS[1]) or 0) + 1) return 1';

let cluster: RedisNodes;

beforeAll(async () => {
  cluster = await startRedisNodes(3);
}, 60_000);
afterAll(() => cluster.stop(), 60_000);

it('runs the scripts of all nodes atomically', async () => {
  const calls = Array.from({ length: 100 }, () => ['eval', INCREMENT, 1, 'counter']);
  await Promise.all(cluster.nodes.map((node) => cluster.connect(node).pipeline(...calls)));
  expect(await cluster.connect().call('get', 'counter')).toBe('300');
});

it('rolls back a script that never ends, and keeps serving', async () => {
  const client = cluster.connect();
  const reply = await client.call('eval', 'redis.call("set", "a", 1) while true do end', 0);
  expect(JSON.stringify(reply)).toContain('work budget');
  expect(await client.call('eval', 'return redis.call("exists", "a")', 0)).toBe(0);
});
