// Client-side caching and keyspace events, with key groups and transactions across shards.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { startWithEitherHash } from '../../support/either-hash.js';
import type { RedisNodes } from '../../support/redis-nodes.js';

const KEYS = ['job:', 'page:'].flatMap((prefix) => [0, 1, 2, 3, 4].map((at) => prefix + at));
const MSET = ['MSET', ...KEYS.flatMap((key) => [key, 1])];
const MULTI = ['MULTI', ...KEYS.map((key) => `INCR ${key}`), 'EXEC'];
let cluster: RedisNodes;

beforeAll(async () => {
  const limits = { call_deadline_ms: 60_000 };
  // With more nodes the leaders would be rebalanced, which invalidates all keys.
  cluster = await startWithEitherHash(
    1,
    {},
    { cluster: { groups: 3, key_groups: 'job:*' }, limits },
  );
});
afterAll(() => cluster?.stop());

async function tracking(options = '') {
  const client = cluster.connect();
  await client.call('MGET', ...KEYS);
  await client.pipeline('HELLO 3', `CLIENT TRACKING ON ${options}`.trim(), ['MGET', ...KEYS]);
  return client;
}

async function collect(count, next) {
  const items = [];
  while (items.length < count) items.push(...(await next()));
  return items.sort();
}
const invalidated = (client, count) => collect(count, async () => (await client.read())[1]);

it.each(['', 'BCAST'])('invalidates the keys of every shard and group %s', async (options) => {
  const [client, other] = [await tracking(options), cluster.connect()];
  await other.pipeline(...MULTI);
  expect(await invalidated(client, KEYS.length)).toEqual(KEYS);
  await client.call('MGET', ...KEYS);
  await other.call('RENAME', 'job:0', 'job:1');
  expect(await invalidated(client, 2)).toEqual(['job:0', 'job:1']);
});

it("invalidates with the reply to the client's own transaction", async () => {
  const client = await tracking();
  const keys = [];
  for (const [command, reply] of [
    [MSET, '+OK'],
    [['PING'], '+PONG'],
  ]) {
    for (let next = await client.call(...command); next !== reply; next = await client.read()) {
      keys.push(...next[1]);
    }
  }
  expect(keys.sort()).toEqual(KEYS);
});

it('spares the writer with NOLOOP', async () => {
  const client = await tracking('BCAST NOLOOP');
  expect(await client.call(...MSET)).toBe('+OK');
  expect((await client.pipeline(...MULTI)).at(-1)).toEqual(KEYS.map(() => 2));
  await cluster.connect().call('SET', 'job:other', 1);
  expect(await invalidated(client, 1)).toEqual(['job:other']);
});

it('publishes the events of a transaction once, and none of an aborted one', async () => {
  const [writer, subscriber] = [cluster.connect(), cluster.connect()];
  expect(await writer.call('CONFIG', 'SET', 'notify-keyspace-events', 'KA')).toBe('+OK');
  await subscriber.call('PSUBSCRIBE', '__keyspace@0__:*');
  const events = (count) =>
    collect(count, async () => [(await subscriber.read()).slice(2).join(' ').slice(15)]);
  await writer.pipeline('WATCH job:0', MSET);
  expect(await events(KEYS.length)).toEqual(KEYS.map((key) => `${key} set`));
  expect((await writer.pipeline(...MULTI)).at(-1)).toBeNull();
  await writer.pipeline('MULTI', ['DEL', ...KEYS], 'EXEC');
  expect(await events(KEYS.length)).toEqual(KEYS.map((key) => `${key} del`));
});
