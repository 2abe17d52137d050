// An SDK client sends far more commands than a leader runs in one batch. None may fail, and those
// on one key must keep their order, also while the leader changes and the shard is split.
import { waitUntil } from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type RedisNodes, startRedisNodes } from '../support/redis-nodes.js';

let cluster: RedisNodes;
let cashe: Cashe;

beforeAll(async () => {
  cluster = await startRedisNodes(3);
  const endpoints = cluster.nodes.map(({ clientAddress }) => clientAddress);
  cashe = await connect({ endpoints, timeoutMs: 120_000 });
});
afterAll(async () => {
  await cashe.close();
  await cluster.stop();
});

const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

/** Appends `count` numbers to each of four lists, by scripts of some cost and by plain commands. */
async function load(prefix: string, count: number): Promise<void> {
  const { commands } = cashe;
  // So large that it is not sent with every call, and a new leader has to ask for it.
  const push = commands.defineScript(`-- ${prefix.repeat(300)}
    for i = 1, tonumber(ARGV[2]) do end
    return redis.call('rpush', KEYS[1], ARGV[1])`);
  const pairs = [];
  const lengths = range(count).flatMap((n) =>
    range(4).map((list) => {
      const key = `${prefix}${list}`;
      pairs.push(commands.mset(`${key}:a`, n, `${key}:b`, n));
      if (n % 2 === 0) return commands.rpush(key, n);
      // One loop exceeds the short budget, and needs a long run.
      return push([key], [n, n === 51 && list === 0 ? 10_000_000 : 20_000]);
    }),
  );
  const last = cashe.get(`${prefix}3:b`);
  expect(await Promise.all(lengths)).toEqual(range(count).flatMap((n) => Array(4).fill(n + 1)));
  expect(await last).toBe(String(count - 1));
  await Promise.all(pairs);
}

it('runs the commands that follow one with a large reply after it', async () => {
  const { commands } = cashe;
  const largeValue = (n: number): string => String(n).padEnd(200_000);
  await commands.set('large', largeValue(0));
  const previous = range(100).flatMap((n) => [
    commands.getset('large', largeValue(n + 1)).then(Number),
    commands.append('large', ' '),
  ]);
  expect(await Promise.all(previous)).toEqual(range(100).flatMap((n) => [n, 200_001]));
});

it('keeps the order of scripts and commands across a leader change and a split', async () => {
  await load('steady', 200);
  const moving = load('moving', 200);
  const leader = cashe.status().leaders[0]?.nodeId;
  const nodeId = cluster.nodes.find(({ id }) => id !== leader)!.id;
  await waitUntil('a transfer', 60_000, () => cashe.admin.transferLeadership({ nodeId }));
  await moving;

  await cashe.admin.splitGroup({ group: 0, into: 2 });
  for (let round = 0; (await cashe.admin.listMembers({})).splitting !== undefined; round++) {
    await load(`split${round}:`, 50);
  }
  await load('sharded', 50);
});
