// Real processes grow from three nodes to six and shrink again, while SDK and Redis clients check
// every result.
import { join } from 'node:path';
import {
  balanced,
  ClusterProcess,
  ExtraPorts,
  listMembers,
  shrinkTo,
  waitUntil,
} from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { cashe as command } from '../../packages/cli/test/support/command.js';
import { RespClient } from '../../packages/server/test/support/resp-client.js';
import { Writer } from './support/writer.js';

const caseMs = 600_000;
/** Each load takes one turn per this many of the throttled writer's sets. */
const SETS_PER_TURN = 4;
const NAMES = Array.from({ length: 12 }, (_, at) => `k${at}`);
const STORED = Array.from({ length: 2_000 }, (_, at) => `stored:${at}`);
const ports = new ExtraPorts('redisaddr');
const connections: RespClient[] = [];
let cluster: ClusterProcess;
let cashe: Cashe;
let writer: Writer;

beforeAll(async () => {
  const config = { limits: { call_deadline_ms: 60_000 } };
  cluster = await ClusterProcess.start({ args: ['--auto-split=on'], routes: ports, config });
  cashe = await connect({ endpoints: cluster.endpoints, timeoutMs: caseMs });
  writer = await Writer.connect(cluster.endpoints, { inFlight: 8 });
}, caseMs);

afterAll(async () => {
  for (const connection of connections) connection.close();
  await Promise.all([cashe?.close(), writer?.close()]);
  await cluster?.stop('kill');
});

function redis(node: number): RespClient {
  const connection = new RespClient(ports.of(cluster.node(node).clientAddress));
  connections.push(connection);
  return connection;
}

type Load = (turn: number) => Promise<void>;

function pipelines(client: RespClient): Load {
  const keys = NAMES.map((name) => `redis:${name}`);
  const script = "return redis.call('HINCRBY', KEYS[1], 'n', 1)";
  return async (turn) => {
    const replies = await client.pipeline(
      ...keys.map((key) => ['INCR', key]),
      ['MGET', ...keys],
      ['EVAL', script, 1, 'redis:hash'],
      ...['MULTI', 'INCR {both}a', 'INCR {both}b', 'EXEC'],
    );
    const transaction = ['+OK', '+QUEUED', '+QUEUED', [turn, turn]];
    expect(replies).toEqual([
      ...keys.map(() => turn),
      keys.map(() => `${turn}`),
      turn,
      ...transaction,
    ]);
  };
}

function queue(consumer: RespClient, producer: RespClient): Load {
  return async (turn) => {
    const key = `queue:${turn % 8}`;
    const popped = consumer.call('BLPOP', key, 0);
    await writer.acknowledges(SETS_PER_TURN);
    await producer.call('RPUSH', key, turn);
    expect(await popped).toEqual([key, `${turn}`]);
  };
}

/** Calls that are not awaited one by one must still take effect in order. */
const counters: Load = async (turn) => {
  const keys = NAMES.flatMap((name) => [`sdk:${name}`, `sdk:${name}`]);
  const results = await Promise.all(keys.map((key) => cashe.increment(key)));
  expect(results.map(({ count }) => count)).toEqual(keys.map((_, at) => 2 * turn - 1 + (at % 2)));
};

const tags: Load = async (turn) => {
  const keys = NAMES.map((name) => `tagged:${name}`);
  await Promise.all(keys.map((key) => cashe.set(key, `${turn}`, { tags: ['tag'] })));
  await cashe.invalidateTag('tag');
  expect(await cashe.getMany(keys)).toEqual(keys.map(() => undefined));
};

function locks(): Load {
  const tokens = new Map<string, number>();
  return async (turn) => {
    const key = `lock:${turn % 8}`;
    const lock = await cashe.lock(key, { ttlMs: caseMs });
    expect(lock.token).toBeGreaterThan(tokens.get(key) ?? 0);
    tokens.set(key, lock.token);
    expect(await lock.release()).toBe(true);
  };
}

/** Returns each counter's latest watched value. Only a reported gap excuses a missing one. */
async function watchCounters(): Promise<{ latest: Map<string, number>; errors: string[] }> {
  const [latest, errors] = [new Map<string, number>(), [] as string[]];
  const mayJump = new Set<string>();
  const watch = cashe.watch({ prefix: 'sdk:' });
  await watch.ready;
  const follow = async (): Promise<void> => {
    for await (const event of watch) {
      if (event.kind === 'gap') for (const name of NAMES) mayJump.add(`sdk:${name}`);
      if (event.kind !== 'set') continue;
      const [count, last] = [Number(event.value), latest.get(event.key) ?? 0];
      const isNext = mayJump.has(event.key) ? count > last : count === last + 1;
      if (!isNext) errors.push(`${event.key} is ${count} after ${last}`);
      latest.set(event.key, count);
    }
  };
  follow().catch((error) => errors.push(String(error)));
  return { latest, errors };
}

async function shardCount(): Promise<number> {
  const { slots } = await listMembers(cluster.node(0).clientAddress, 60_000);
  return slots.length / 2;
}

it(
  'loses and repeats nothing while 3 nodes grow to 6 and shrink to one shard',
  async () => {
    await cashe.setMany(STORED.map((key) => ({ key, value: key })));
    const watched = await watchCounters();
    const loads = [counters, pipelines(redis(0)), queue(redis(1), redis(2)), tags, locks()];
    let isOver = false;
    const repeat = async (load: Load): Promise<number> => {
      let turn = 0;
      for (; !isOver; await writer.acknowledges(SETS_PER_TURN)) await load(++turn);
      await load(++turn);
      return turn;
    };
    const resize = async (): Promise<void> => {
      await cluster.startJoiners(3);
      await balanced(cluster, 6);
      expect(await shardCount()).toBe(6);
      await shrinkTo(cluster, 3);
      expect(await shardCount()).toBe(1);
    };
    writer.run();
    const [, turns = 0] = await Promise.all([
      resize().finally(() => {
        isOver = true;
      }),
      ...loads.map(repeat),
    ]);
    await writer.halt();
    expect([...writer.errors, ...(await writer.differences())]).toEqual([]);
    expect(await cashe.getMany(STORED)).toEqual(STORED);
    await waitUntil('the last changes', caseMs, async () => {
      return NAMES.every((name) => watched.latest.get(`sdk:${name}`) === 2 * turns) || undefined;
    });
    expect(watched.errors).toEqual([]);
    await cluster.waitUntilEqual(caseMs);

    const script = "for _, key in ipairs(KEYS) do redis.call('SET', key, 1) end return #KEYS";
    expect(await redis(1).call('EVAL', script, NAMES.length, ...NAMES)).toBe(NAMES.length);
  },
  caseMs,
);

it(
  'splits again, and backs up every key once while cashe merge runs',
  async () => {
    const via = [`--endpoint=${cluster.endpoints[0]}`, '--timeout=120000'];
    const keyCount = await redis(0).call('DBSIZE');
    expect(
      (await command(['split', `${(await cashe.admin.listMembers({})).slots[1]}`, ...via])).code,
    ).toBe(0);
    const merged = command(['merge', '--shards=1', ...via]);
    const saved = await command(['backup', join(cluster.dir, 'backup'), ...via]);
    expect(saved.text).toContain(`${keyCount} entries saved`);
    expect((await merged).text).toMatch(
      /^(keys of shard \d move to shard \d\n){2}the cluster has 1 shard/,
    );
  },
  caseMs,
);
