// One cluster takes the hash of Redis online, and is then split. The tests run in order.
import { waitUntil } from '@cashe/bench';
import { type Cashe, connect, SlotHash } from '@cashe/client';
import { redisSlotOf } from '@cashe/codec';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type RedisNodes, RespClient, startRedisNodes } from '../../support/redis-nodes.js';

const WAIT_MS = 60_000;
const keys = Array.from({ length: 300 }, (_, at) => `key:${at}`).sort();
let cluster: RedisNodes;
let cashe: Cashe;
let primaries: { address: string; client: RespClient; own: string[] }[] = [];
const until = (what, check) => waitUntil(what, WAIT_MS, async () => (await check()) || undefined);
const moved = (key, { address }) => `-MOVED ${redisSlotOf(key)} ${address}`;

beforeAll(async () => {
  const options = { redisCluster: '127.0.0.1:0', tuning: { api: { callDeadlineMs: WAIT_MS } } };
  cluster = await startRedisNodes(3, options, { redis: { follower_role: 'replica' } });
  cashe = await connect({ endpoints: [cluster.nodes[0].clientAddress], timeoutMs: WAIT_MS });
  await cashe.setMany(keys.map((key) => ({ key, value: key })));
  await cashe.admin.changeSettings({ changes: { slotHash: SlotHash.REDIS } });
  await cashe.admin.splitGroup({ group: 0, into: 3 });
  const seed = new RespClient(cluster.nodes[0].redisClusterAddress);
  const map = await until('three primaries', async () => {
    const ranges = await seed.call('CLUSTER', 'SLOTS');
    return new Set(ranges.map(([, , [, port]]) => port)).size === 3 && ranges;
  }).finally(() => seed.close());
  primaries = map.map(([first, last, [host, port]]) => ({
    address: `${host}:${port}`,
    client: new RespClient(`${host}:${port}`),
    own: keys.filter((key) => redisSlotOf(key) >= first && redisSlotOf(key) <= last),
  }));
  for (const { client, own } of primaries) {
    await until('a primary with only its own keys', async () => {
      return (await client.call('SCAN', 0, 'COUNT', 1_000))[1].length === own.length;
    });
  }
});
afterAll(async () => {
  for (const { client } of primaries) client.close();
  await cashe.close();
  await cluster.stop();
});

it('keeps the keys for the SDK and the ordinary port, and then keeps the hash', async () => {
  expect(await Promise.all(keys.map((key) => cashe.get(key)))).toEqual(keys);
  const [size, map, values] = await cluster
    .connect()
    .pipeline('DBSIZE', 'CLUSTER SLOTS', ['MGET', ...keys]);
  expect([size, map.length, values]).toEqual([keys.length, 1, keys]);
  const change = cashe.admin.changeSettings({ changes: { slotHash: SlotHash.MURMUR3 } });
  await expect(change).rejects.toThrow(/only while the cluster has one shard: run cashe merge/);
});

it("lists exactly the keys of each primary's slots", async () => {
  for (const { client, own } of primaries) {
    const scanned = [];
    let cursor = '0';
    do {
      const page = await client.call('SCAN', cursor);
      cursor = page[0];
      scanned.push(...page[1]);
    } while (cursor !== '0');
    const [size, listed, info] = await client.pipeline('DBSIZE', 'KEYS *', 'INFO');
    expect([size, listed.sort(), scanned.sort()]).toEqual([own.length, own, own]);
    expect(info).toMatch(/redis_mode:cluster.*role:master.*cluster_enabled:1/s);
  }
});

it('redirects by the first key, and runs nothing of such a command or transaction', async () => {
  const [{ client, own }, other] = primaries;
  const [here, there] = [own[0], other.own[0]];
  const redirected = [`DEL ${there} ${here}`, `BLPOP ${there} 0`, ['EVAL', 'return 1', 1, there]];
  expect(await client.pipeline(...redirected)).toEqual(Array(3).fill(moved(there, other)));
  expect(await client.pipeline('MULTI', `DEL ${there}`, `DEL ${here}`, 'EXEC')).toEqual([
    '+OK',
    moved(there, other),
    '+QUEUED',
    expect.stringMatching(/^-EXECABORT/),
  ]);
  expect(await client.call('MGET', here, there)).toEqual([here, there]);
  const replies = await client.pipeline('MULTI', `GET ${here}`, `GET ${there}`, 'EXEC');
  expect(replies.at(-1)).toEqual([here, there]);
  expect(await client.pipeline('READONLY', `GET ${there}`, `DEL ${there}`, 'READWRITE')).toEqual([
    '+OK',
    there,
    moved(there, other),
    '+OK',
  ]);
});

it("watches another primary's key", async () => {
  const [{ client, own }, other] = primaries;
  await client.call('WATCH', own[0], other.own[0]);
  await other.client.call('SET', other.own[0], 'changed');
  expect(await client.pipeline('MULTI', `DEL ${other.own[0]}`, 'EXEC')).toEqual([
    '+OK',
    '+QUEUED',
    null,
  ]);
});

it("flushes one primary's keys", async () => {
  const { client, own } = primaries[1];
  expect(await client.call('FLUSHALL')).toBe('+OK');
  const left = await cluster.connect().call('KEYS', '*');
  expect(left.sort()).toEqual(keys.filter((key) => !own.includes(key)));
});

it('moves the shard channels of only those clients that subscribe again', async () => {
  const [{ address, client: publisher, own }, other] = primaries;
  const [here, there] = [own[0], other.own[0]];
  const subscriber = async (...setup: string[]) => {
    const client = new RespClient(address);
    await client.pipeline(...setup, `SSUBSCRIBE ${here}`, `SSUBSCRIBE ${there}`);
    return client;
  };
  const library = (name, version) =>
    subscriber(`CLIENT SETINFO LIB-NAME ${name}`, `CLIENT SETINFO LIB-VER ${version}`);
  const staying = [await library('node-redis', '5.12.5'), await library('go-redis', '9.22.0')];
  const nodeRedis = await library('node-redis', '6.10.0');
  expect(await nodeRedis.read()).toEqual(['sunsubscribe', there, 1]);
  await (await subscriber('CLIENT SETNAME ioredis-cluster(ssubscriber)')).closed;
  await publisher.pipeline(`SPUBLISH ${there} a`, `SPUBLISH ${here} b`);
  for (const client of staying) expect(await client.read()).toEqual(['smessage', there, 'a']);
  expect(await nodeRedis.read()).toEqual(['smessage', here, 'b']);
  for (const client of [...staying, nodeRedis]) client.close();
});

it('redirects its clients before it stops, also those that only read', async () => {
  const { address, client, own } = primaries[2];
  await client.call('READONLY');
  const stopped = cluster.nodes.find((node) => node.redisClusterAddress === address).stop();
  // A call rejects once the connection is closed.
  let reply = '';
  while (!reply.startsWith('-MOVED')) reply = String(await client.call('GET', own[0]));
  expect(reply).not.toContain(address);
  await stopped;
});
