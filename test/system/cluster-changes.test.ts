// One import, merge and membership change on real processes under load, so that every CI run has
// them. The heavy files have their faults and edge cases. The tests run in order on one cluster.
import { freePorts, waitUntil } from '@cashe/bench';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from '@jest/globals';
import { cashe } from '../../packages/cli/test/support/command.js';
import { startRedis } from '../../packages/cli/test/support/redis-server.js';
import { RespClient } from '../../packages/server/test/support/resp-client.js';
import { ByHand } from '../processes/support/by-hand.js';
import type { ServerProcess } from '../processes/support/server-process.js';
import { Writer } from '../processes/support/writer.js';

const WAIT_MS = 100_000;
const ids = ['a', 'b', 'c'];
const keys = Array.from({ length: 500 }, (_, at) => `key:${at}`);
let hand: ByHand;
let nodes: ServerProcess[];
let writer: Writer;

async function run(...words: string[]): Promise<void> {
  const flags = [`--endpoint=cashe://${hand.endpoints(...ids)}`, `--timeout=${WAIT_MS}`];
  const { code, text } = await cashe([...words, ...flags]);
  if (code !== 0) throw new Error(text);
}

beforeAll(async () => {
  hand = await ByHand.plan(...ids, 'd');
  const config = hand.founders('cashe.json', ids);
  nodes = ids.map((id) => hand.start(id, config, '--groups=2'));
  await Promise.all(nodes.map((node) => node.serves()));
  await run('config', 'set', 'cluster.auto_split', 'off');
  writer = await Writer.connect(hand.endpoints(...ids), { inFlight: 4 });
});

beforeEach(() => writer.run());

afterEach(async () => {
  await writer.acknowledges(10);
  await writer.halt();
  expect([...writer.errors, ...(await writer.differences())]).toEqual([]);
  const { commands } = writer.cashe;
  expect(await commands.mget(...keys)).toEqual(keys);
  expect(await commands.lrange('list', 0, -1)).toEqual(keys);
  expect(await commands.hget('hash', 'field')).toBe('value');
  expect(await commands.ttl('hash')).toBeGreaterThan(0);
});

afterAll(async () => {
  await writer?.close();
  await hand?.end();
});

it('imports the keys of a running Redis into two shards', async () => {
  const [port] = await freePorts(1);
  const stopRedis = await startRedis(hand.directory, { port });
  const redis = new RespClient(`127.0.0.1:${port}`);
  try {
    await redis.pipeline(...keys.map((key) => ['SET', key, key]), ['RPUSH', 'list', ...keys]);
    await redis.pipeline('HSET hash field value', 'EXPIRE hash 9000');
    await run('import', `redis://127.0.0.1:${port}`);
  } finally {
    redis.close();
    await stopRedis();
  }
});

it('merges the shards', async () => {
  await run('merge', '2', '--into=1');
  await waitUntil('one shard has all slots', WAIT_MS, async () => {
    const { slots, waitsFor } = await writer.cashe.admin.listMembers({});
    return (slots.length === 2 && waitsFor.length === 0) || undefined;
  });
});

it('replaces the leader with a new node', async () => {
  const leader = await hand.leader('a');
  await hand.join('d', 'a');
  await run('leave', leader);
  expect(await nodes[ids.indexOf(leader)].exited).toEqual({ code: 0, signal: null });
  await hand.voters('d', 'd', ...ids.filter((id) => id !== leader));
});
