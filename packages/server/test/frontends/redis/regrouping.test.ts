// Calls that cover all shards, or outlast a change of the key groups, on a node with three shards.

import { promisify } from 'node:util';
import { type Cashe, connect } from '@cashe/client';
import { KVClient } from '@cashe/proto';
import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, beforeEach, expect, it } from '@jest/globals';
import { groupOfKey, startWithEitherHash } from '../../support/either-hash.js';
import type { RedisNodes, RespClient } from '../../support/redis-nodes.js';

const names = (prefix: string, length: number) =>
  Array.from({ length }, (_, at) => `${prefix}${at}`);
/** Its group is in the first shard, which SCAN and FLUSHDB visit first. */
const prefix = names('job', 9).find((one) => groupOfKey(one, 4) === 1)!;
const keys = names(prefix, 60);
const [moving, other] = keys.filter((key) => groupOfKey(key, 4) === 3);
let cluster: RedisNodes;
let cashe: Cashe;
let client: RespClient;

const regroup = (keyGroups = `${prefix}*`) =>
  cashe.admin.changeSettings({ changes: { keyGroups } });
const fill = () => client.pipeline(...keys.map((key) => ['SET', key, 0]));

/** Repeats the steps while the group is added and removed. */
async function whileRegrouping(...steps: ((turn: number) => Promise<unknown>)[]): Promise<void> {
  let isOver = false;
  const running = steps.map(async (step) => {
    for (let turn = 1; !isOver; turn++) await step(turn);
  });
  const changing = regroup()
    .then(() => regroup('none'))
    .finally(() => {
      isOver = true;
    });
  await Promise.all([changing, ...running]);
}

beforeAll(async () => {
  cluster = await startWithEitherHash(1, { tuning: { api: { callDeadlineMs: 60_000 } } });
  cashe = await connect({ endpoints: [cluster.nodes[0]!.clientAddress], timeoutMs: 60_000 });
  client = cluster.connect();
  await cashe.admin.splitGroup({ group: 0, into: 3 });
  while ((await cashe.admin.listMembers({})).splitting !== undefined);
});
beforeEach(() => regroup('none').then(() => client.call('FLUSHALL')));
afterAll(async () => {
  await cashe.close();
  await cluster.stop();
});

it('counts each regrouped key once, and keeps the order of commands on it', async () => {
  await fill();
  const [scripts, writer] = [cluster.connect(), cluster.connect()];
  const [piped, called] = [keys.slice(0, 8), keys.slice(8, 16)];
  await whileRegrouping(
    async () => expect(await client.call('DBSIZE')).toBe(60),
    async () => expect(await cashe.count({ prefix })).toBe(60),
    async () => expect(await scripts.call('EVAL', "return redis.call('DBSIZE')", 0)).toBe(60),
    async (turn) => {
      const replies = await writer.pipeline(...piped.map((key) => `INCR ${key}`), [
        'MGET',
        ...piped,
      ]);
      expect(replies).toEqual([...piped.map(() => turn), piped.map(() => `${turn}`)]);
    },
    async (turn) => {
      const calls = called.flatMap((key) => [cashe.commands.incr(key), cashe.get(key)]);
      expect(await Promise.all(calls)).toEqual(called.flatMap(() => [turn, `${turn}`]));
      expect(await cashe.commands.mget(...called)).toEqual(called.map(() => `${turn}`));
    },
  );
});

it('fails no write of a busy SDK that mixes scripts with other calls on the keys', async () => {
  const script = cashe.commands.defineScript("return redis.call('INCR', KEYS[1])");
  const writes = [
    (key) => script([key], []),
    (key) => cashe.commands.incr(key),
    (key) => cashe.increment(key),
  ];
  const steps = keys.slice(0, 12).map((key, at) => async (turn) => {
    await writes[at % writes.length](key);
    if (turn % 8 === 0) expect(await cashe.get(key)).toBe(`${turn}`);
  });
  await regroup();
  await whileRegrouping(...steps);
});

it('an SDK under constant load keeps its order while it adopts the groups', async () => {
  const lanes = keys.slice(0, 4).map((key) => async (turn: number) => {
    const calls = [cashe.increment(key), cashe.commands.incr(key), cashe.increment(key)];
    const last = 3 * turn;
    expect(await Promise.all(calls)).toMatchObject([
      { count: last - 2 },
      last - 1,
      { count: last },
    ]);
  });
  await whileRegrouping(...lanes);
});

it('a flush and a tag invalidation reach every regrouped key', async () => {
  await whileRegrouping(async (turn) => {
    await Promise.all(keys.map((key) => cashe.set(key, 'v', { tags: ['tag'] })));
    await (turn % 4 === 0 ? client.call('FLUSHDB') : cashe.invalidateTag('tag'));
    expect(await client.call('EXISTS', ...keys)).toBe(0);
  });
});

it('SCAN finds the keys that have moved to a shard which it has passed', async () => {
  await fill();
  const found = new Set<string>();
  let cursor = '0';
  const next = async (): Promise<void> => {
    const [after, page] = await client.call('SCAN', cursor, 'COUNT', 5);
    cursor = after;
    for (const key of page) found.add(key);
  };
  while (![...found].some((key) => groupOfKey(key, 4) === 2)) await next();
  await regroup();
  while (cursor !== '0') await next();
  expect(found).toEqual(new Set(keys));
});

it('blocked clients follow a key, and WATCH notices a write in its other shard', async () => {
  const watching = cluster.connect();
  await watching.call('WATCH', `{${moving}}watched`);
  const popped = [cluster.connect().call('BLPOP', moving, 0), cashe.commands.blpop(other, 0)];
  await regroup();
  await client.pipeline(`RPUSH ${moving} a`, `RPUSH ${other} b`);
  expect((await Promise.all(popped)).map(Object.values)).toEqual([
    [moving, 'a'],
    [other, 'b'],
  ]);
  await client.pipeline(`SET {${moving}}watched 1`, `DEL {${moving}}watched`);
  await regroup('none');
  expect((await watching.pipeline('MULTI', `INCR ${moving}`, 'EXEC')).at(-1)).toMatch(
    /^-EXECABORT .* cannot tell/,
  );
});

it('a clear removes the regrouped keys that were there at its start, and no others', async () => {
  const all = names(prefix, 3_600).sort();
  const late = all.slice(-12);
  await cashe.setMany(all.map((key) => ({ key, value: 'v' })));
  // These keys get higher revisions than their new shard has.
  const renewed = all.filter((key) => groupOfKey(key, 4) === 3);
  await cashe.setMany(renewed.map((key) => ({ key, value: 'v' })));
  const kv = new KVClient(cluster.nodes[0]!.clientAddress, credentials.createInsecure());
  const clear = promisify(kv.clear.bind(kv));
  try {
    let { next } = await clear({ prefix, all: false, next: Buffer.alloc(0) });
    await cashe.setMany(late.map((key) => ({ key, value: 'late' })));
    await regroup();
    while (next !== undefined) ({ next } = await clear({ prefix, all: false, next }));
  } finally {
    kv.close();
  }
  expect((await client.call('KEYS', '*')).sort()).toEqual(late);
});
