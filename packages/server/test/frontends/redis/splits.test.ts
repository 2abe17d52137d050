// Commands lose and repeat nothing while three real nodes split their single shard into four.
import { type Cashe, connect } from '@cashe/client';
import { type AdminConnection, connectAdmin } from '@cashe/client/admin';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { startWithEitherHash } from '../../support/either-hash.js';
import type { RedisNodes, RespClient } from '../../support/redis-nodes.js';

const KEYS = Array.from({ length: 8 }, (_, at) => `k${at}`);
const QUEUE_LENGTH = 500;
let cluster: RedisNodes;
let cashe: Cashe;
let admin: AdminConnection;

beforeAll(async () => {
  cluster = await startWithEitherHash(3, { tuning: { api: { callDeadlineMs: 60_000 } } });
  const endpoints = cluster.nodes.map(({ clientAddress }) => clientAddress);
  cashe = await connect({ endpoints, timeoutMs: 60_000 });
  admin = await connectAdmin({ endpoints, timeoutMs: 60_000 });
});
afterAll(async () => {
  admin.close();
  await cashe.close();
  await cluster.stop();
});

/** One pipeline of single-key commands, commands that fan out, transactions and scripts. */
async function counters(client: RespClient, name: string, turn: number): Promise<void> {
  const keys = KEYS.map((key) => `${name}:${key}`);
  const copies = keys.map((key) => `copy:${key}`);
  const script = "return redis.call('HINCRBY', KEYS[1], 'n', 1)";
  const replies = await client.pipeline(
    ...keys.map((key) => ['INCR', key]),
    ['MGET', ...keys],
    ['MSET', ...copies.flatMap((key) => [key, turn])],
    ...copies.map((key) => ['GET', key]),
    ['EVAL', script, 1, `${name}:hash`],
    ...['MULTI', `INCR {${name}}a`, `INCR {${name}}b`, 'EXEC'],
  );
  const texts = keys.map(() => `${turn}`);
  expect(replies).toEqual([
    ...keys.map(() => turn),
    texts,
    '+OK',
    ...texts,
    turn,
    ...['+OK', '+QUEUED', '+QUEUED', [turn, turn]],
  ]);
}

/** Rotates lists that are too large to be packed. */
async function queues(client: RespClient, turn: number): Promise<void> {
  const commands = KEYS.flatMap((key) => [`RPUSH ${key} ${QUEUE_LENGTH + turn}`, `LPOP ${key}`]);
  expect(await client.pipeline(...commands)).toEqual(
    KEYS.flatMap(() => [QUEUE_LENGTH + 1, `${turn}`]),
  );
}

async function executed(turn: number): Promise<void> {
  const keys = KEYS.map((key) => `sdk:${key}`);
  const counts = await Promise.all(keys.map((key) => cashe.commands.incr(key)));
  expect(counts).toEqual(keys.map(() => turn));
  expect(await cashe.commands.mget(...keys)).toEqual(keys.map(() => `${turn}`));
}

it('runs every command once and in order while a shard is split', async () => {
  const clients = cluster.nodes.map((node) => cluster.connect(node));
  const consumer = cluster.connect();
  const items = Array.from({ length: QUEUE_LENGTH }, (_, at) => at + 1);
  await consumer.pipeline('SELECT 1', ...KEYS.map((key) => ['RPUSH', key, ...items]));
  const loads = [
    ...clients.map((client, at) => (turn: number) => counters(client, `c${at}`, turn)),
    (turn: number) => queues(consumer, turn),
    executed,
  ];
  let isSplit = false;
  const running = Promise.all(
    loads.map(async (load) => {
      let turn = 0;
      while (!isSplit) await load(++turn);
      await load(++turn);
      return turn;
    }),
  );
  const split = async (): Promise<void> => {
    await admin.splitGroup({ group: 0, into: 4 });
    while ((await admin.listMembers({})).splitting !== undefined) await observer.call('DBSIZE');
    isSplit = true;
  };
  const observer = cluster.connect();
  const [turns] = await Promise.all([running, split()]);
  expect(Math.min(...turns)).toBeGreaterThan(2);
  expect(await observer.call('SUNION', ...KEYS)).toEqual([]);
  expect(await observer.call('MSETNX', ...KEYS.flatMap((key) => [key, 1]))).toBe(1);
  const left = items.map((item) => `${item + turns[clients.length]!}`);
  for (const key of KEYS) expect(await consumer.call('LRANGE', key, 0, -1)).toEqual(left);
  expect(await consumer.call('KEYS', '*')).toHaveLength(KEYS.length);
}, 240_000);
