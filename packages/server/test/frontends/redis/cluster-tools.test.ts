// What cluster clients and tools send to every primary.
import { waitUntil } from '@cashe/bench';
import { redisSlotOf } from '@cashe/codec';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type RedisNodes, RespClient, startRedisNodes } from '../../support/redis-nodes.js';

let cluster: RedisNodes;
let clients: RespClient[] = [];
const together = (...args) => Promise.all(clients.map((client) => client.call(...args)));

async function inTurn(...args) {
  const replies = [];
  for (const client of clients) replies.push(await client.call(...args));
  return replies;
}

beforeAll(async () => {
  cluster = await startRedisNodes(
    3,
    { redisCluster: '127.0.0.1:0', tuning: { api: { callDeadlineMs: 60_000 } } },
    { cluster: { groups: 3, slot_hash: 'redis' } },
  );
  clients = cluster.nodes.map((node) => new RespClient(node.redisClusterAddress));
});
afterAll(async () => {
  for (const client of clients) client.close();
  await cluster.stop();
});

it.each([
  ['together', together],
  ['in turn', inTurn],
])('each primary loads and deletes a library once, %s', async (_, send) => {
  const code = "#!lua name=lib\nredis.register_function('one', function() return 1 end)";
  const all = (reply) => Array(3).fill(reply);
  const exists = all("-ERR Library 'lib' already exists");
  expect(await send('FUNCTION', 'DELETE', 'never')).toEqual(all('-ERR Library not found'));
  for (let round = 0; round < 2; round++) {
    expect(await send('FUNCTION', 'LOAD', code)).toEqual(all('lib'));
    expect(await send('FUNCTION', 'LOAD', `${code} -- other`)).toEqual(exists);
    if (round > 0) expect(await send('FUNCTION', 'LOAD', code)).toEqual(exists);
    expect(await send('FUNCTION', 'DELETE', 'lib')).toEqual(all('+OK'));
    clients.reverse();
  }
  expect(await send('FUNCTION', 'DELETE', 'lib')).toEqual(all('-ERR Library not found'));
});

it('counts subscribers per node, but on the ordinary port for the cluster', async () => {
  await cluster.connect().pipeline('SUBSCRIBE a', 'SSUBSCRIBE a', 'PSUBSCRIBE b*');
  const queries = ['NUMSUB a', 'SHARDNUMSUB a', 'NUMPAT', 'CHANNELS'].map((one) => `PUBSUB ${one}`);
  const one = [['a', 1], ['a', 1], 1, ['a']];
  const none = [['a', 0], ['a', 0], 0, []];
  const plain = cluster.connect(cluster.nodes[1]);
  await waitUntil('the totals', 60_000, async () => {
    expect(await plain.pipeline(...queries)).toEqual(one);
    return true;
  });
  expect(await clients[0].pipeline(...queries)).toEqual(one);
  expect(await clients[1].pipeline(...queries)).toEqual(none);
});

it.each([
  ['ioredis', 'to the replicas', 0],
  ['ioredis', 'to the replicas of an outdated map', 1],
  ['node-redis', 'to the replicas of an outdated map', 2],
  ['go-redis', 'to every node', undefined],
])(
  'counts a subscriber once on the ordinary port if %s sends READONLY %s',
  async (library, _, shift) => {
    const channel = `news ${library} ${shift}`;
    const connections = cluster.nodes.map((node) => cluster.connect(node));
    const counts = () =>
      Promise.all(connections.map(async (one) => (await one.call('PUBSUB', 'NUMSUB', channel))[1]));
    await cluster.connect().call('SUBSCRIBE', channel);
    await waitUntil('the totals', 60_000, async () => (await counts()).join() === '1,1,1');
    const maps = await Promise.all(connections.map((one) => one.call('CLUSTER', 'SLOTS')));
    const [[, , [, port]]] = maps[0];
    const leader = cluster.nodes.findIndex((node) => node.redisAddress.endsWith(`:${port}`));
    const primary = (leader + (shift ?? 0)) % 3;
    for (const [at, connection] of connections.entries()) {
      await connection.call('CLIENT', 'SETINFO', 'LIB-NAME', library);
      if (shift === undefined || at !== primary) await connection.call('READONLY');
    }
    expect(await counts()).toEqual(connections.map((_, at) => (at === primary ? 1 : 0)));
    const replica = connections[(primary + 1) % 3];
    expect(await replica.pipeline('PUBSUB CHANNELS', 'PUBSUB NUMPAT')).toEqual([[], 0]);
    await Promise.all(connections.map((one, at) => one.call(at === 0 ? 'RESET' : 'READWRITE')));
    expect(await counts()).toEqual([1, 1, 1]);
  },
);

it('counts and lists the keys of a slot', async () => {
  const keys = Array.from({ length: 5_000 }, (_, at) => `{a}${at}`).sort();
  const slot = redisSlotOf('a');
  const others = keys.map((_, at) => `k${at}`).filter((key) => redisSlotOf(key) !== slot);
  const plain = cluster.connect();
  await plain.call('MSET', ...[...keys, ...others].flatMap((key) => [key, 1]));
  const [, , [, port]] = (await clients[0].call('CLUSTER', 'SLOTS')).find(
    ([, last]) => last >= slot,
  );
  const at = cluster.nodes.findIndex((node) => node.redisClusterAddress.endsWith(`:${port}`));
  for (const client of [plain, clients[at]]) {
    const [count, listed, ...rest] = await client.pipeline(
      `CLUSTER COUNTKEYSINSLOT ${slot}`,
      ...[9_000, 1, 0, -1, 'x'].map((limit) => `CLUSTER GETKEYSINSLOT ${slot} ${limit}`),
      'CLUSTER COUNTKEYSINSLOT 16384',
    );
    expect([count, listed.sort(), ...rest]).toEqual([
      keys.length,
      keys,
      [expect.stringContaining('{a}')],
      [],
      '-ERR Invalid slot or number of keys',
      '-ERR value is not an integer or out of range',
      '-ERR Invalid slot',
    ]);
  }
});
