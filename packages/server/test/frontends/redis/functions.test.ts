// Function libraries on a real node, through restarts, splits and merges.
import { connect } from '@cashe/client';
import { slotOfKey } from '@cashe/codec';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type RedisNodes, startRedisNodes } from '../../support/redis-nodes.js';

const library = (result: string) =>
  `#!lua name=lib\nredis.register_function('f', function() return '${result}' end)`;
let cluster: RedisNodes;

beforeAll(async () => {
  cluster = await startRedisNodes(1);
});
afterAll(() => cluster.stop());

it('a script reads INFO and counts subscribers', async () => {
  await cluster.connect().call('SUBSCRIBE', 'news');
  const call = (...args: string[]) =>
    cluster.connect().call('EVAL', 'return redis.call(unpack(ARGV))', 0, ...args);
  expect(await call('PUBSUB', 'NUMSUB', 'news')).toEqual(['news', 1]);
  expect(await call('INFO', 'server')).toMatch(/^# Server\r\nredis_version:7/);
});

it('every shard has the latest libraries, after splits, a merge and a restart', async () => {
  const keys = ['a', 'b', 'c', 'd', 'e', 'f'];
  const results = async () => {
    const redis = cluster.connect();
    const replies = [];
    for (const key of keys) replies.push(await redis.call('FCALL', 'f', 1, key));
    return [...new Set(replies)];
  };
  const redis = cluster.connect();
  expect(await redis.call('FUNCTION', 'LOAD', library('first'))).toBe('lib');
  await redis.call('FLUSHALL');
  const cashe = await connect({ endpoints: [cluster.nodes[0].clientAddress], timeoutMs: 60_000 });
  try {
    await cashe.admin.splitGroup({ group: 0, into: 2 });
    // Every change is complete on all shards when it returns, even while slots are moving.
    for (let round = 0; (await cashe.admin.listMembers({})).splitting !== undefined; round++) {
      expect(await results()).toEqual([round === 0 ? 'first' : `${round}`]);
      await redis.call('FUNCTION', 'LOAD', 'REPLACE', library(`${round + 1}`));
    }
    expect(new Set(keys.map((key) => slotOfKey(key) < 512)).size).toBe(2);
    const migrated = async (started: Promise<unknown>): Promise<void> => {
      await started;
      while ((await cashe.admin.listMembers({})).splitting !== undefined);
    };
    await migrated(cashe.admin.mergeGroup({ group: 1 }));
    await cashe.commands.function('LOAD', 'REPLACE', library('merged'));
    // The split reuses the retired shard, which has missed that change.
    await migrated(cashe.admin.splitGroup({ group: 2 }));
    expect(await results()).toEqual(['merged']);
    await cashe.commands.function('LOAD', 'REPLACE', library('last'));
    expect(await results()).toEqual(['last']);
  } finally {
    await cashe.close();
  }
  await cluster.restart(cluster.nodes[0]);
  expect(await results()).toEqual(['last']);
  expect(await cluster.connect().call('FUNCTION', 'DELETE', 'lib')).toBe('+OK');
  expect(await results()).toEqual(['-ERR Function not found']);
}, 120_000);

it('a function that reads across shards remembers only real values', async () => {
  const redis = cluster.connect();
  const keys = Array.from({ length: 24 }, (_, at) => `name:${at}`);
  const code = `#!lua name=names
    local seen = {}
    redis.register_function('names', function(_, wanted)
      for at, key in ipairs(wanted) do
        seen[key] = seen[key] or redis.call('GET', key) or 'missing'
        wanted[at] = seen[key]
      end
      return wanted
    end)`;
  await redis.call('FUNCTION', 'LOAD', code);
  await redis.call('MSET', ...keys.flatMap((key) => [key, key]));
  for (const some of [keys, keys.toReversed(), keys.slice(5, 6)]) {
    expect(await redis.call('FCALL', 'names', 0, ...some)).toEqual(some);
  }
});
