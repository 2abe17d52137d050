/** The load of a Redis Cluster client, which is the same for Cashe and for Redis. */
import { REDIS_SLOT_COUNT, redisSlotOf } from '@cashe/codec';
import { withRedis } from '../clients/redis-client.js';
import { redisBenchmark, totalOf } from '../port/redis-benchmark.js';
import type { Work } from '../rounds/trial.js';

export const valueBytes = 64;
export const keyCount = 10_000;
export const connectionsPerNode = 16;

interface ClusterLoad {
  readonly op: 'set' | 'get';
  readonly nodes: number;
  readonly callersPerNode: number;
}

/**
 * Runs one redis-benchmark on each range of the slot map. With `--cluster`, it would give each
 * pipeline a random hash tag, so the number of keys could not be chosen.
 */
export async function runClusterClient(
  seed: string,
  load: ClusterLoad,
  count: number,
): Promise<Work> {
  const { callersPerNode, nodes, op } = load;
  const map = await withRedis(seed, (redis) => redis.cluster('SLOTS'));
  const started = map.map(([first, last, primary]) => {
    const share = (last - first + 1) / REDIS_SLOT_COUNT;
    const key = `{${tagIn(first, last)}}:__rand_int__`;
    const benchmark = {
      command: op === 'set' ? [op, key, 'x'.repeat(valueBytes)] : [op, key],
      range: Math.ceil(keyCount * share),
      connections: Math.max(1, Math.round(connectionsPerNode * nodes * share)),
      pipeline: Math.ceil(callersPerNode / connectionsPerNode),
    };
    return redisBenchmark(`${primary![0]}:${primary![1]}`, benchmark, count * share);
  });
  return totalOf(await Promise.all(started));
}

function tagIn(firstSlot: number, lastSlot: number): number {
  for (let tag = 0; ; tag++) {
    const slot = redisSlotOf(`${tag}`);
    if (slot >= firstSlot && slot <= lastSlot) return tag;
  }
}
