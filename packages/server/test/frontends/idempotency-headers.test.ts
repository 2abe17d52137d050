// Which keys of a gRPC or REST call count, and which shards a keyed call needs.
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { request } from 'node:http';
import { json } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { IncrementRequest, KVClient } from '@cashe/proto';
import { credentials, Metadata } from '@grpc/grpc-js';
import { type RedisNodes, startRedisNodes } from '../support/redis-nodes.js';

let cluster: RedisNodes;
let kv: KVClient;

async function start(count: number, options = {}, configuration = {}): Promise<void> {
  const limits = { call_deadline_ms: 60_000 };
  const all = { rest: '127.0.0.1:0', drainMs: 200, ...options };
  cluster = await startRedisNodes(count, all, { limits, ...configuration });
  kv = new KVClient(cluster.nodes[0].clientAddress, credentials.createInsecure());
}

afterEach(async () => {
  kv.close();
  await cluster.stop();
});

/** Increments with a key-value op, and returns the count. */
async function overGrpc(key: string, idempotencyKeys: string[]): Promise<number> {
  const metadata = new Metadata();
  for (const one of idempotencyKeys) metadata.add('idempotency-key', one);
  const { count } = await promisify(kv.increment).call(
    kv,
    IncrementRequest.create({ key }),
    metadata,
  );
  return Number(count);
}

/** Increments with a command. `fetch` would join the headers. */
async function overRest(key: string, idempotencyKeys: string[]): Promise<number> {
  const headers = { 'content-type': 'application/json', 'idempotency-key': idempotencyKeys };
  const sent = request(`http://${cluster.nodes[0].restAddress}/v1/execute`, {
    method: 'POST',
    headers,
  });
  const [response] = await once(sent.end(JSON.stringify({ args: ['INCR', key] })), 'response');
  const { reply, message } = await json(response);
  return reply ?? message;
}

it('recognizes a repeat wherever an interceptor adds a random key', async () => {
  await start(1, {}, { cluster: { groups: 2 } });
  for (const add of [overRest, overGrpc]) {
    for (const position of [0, 1, 2]) {
      const own = `${add.name} ${position}`;
      const repeat = () => add(own, [randomUUID(), randomUUID()].toSpliced(position, 0, own));
      expect([...(await Promise.all([repeat(), repeat()])), await repeat()]).toEqual([1, 1, 1]);
    }
    for (const item of [1, 2])
      expect(await add(add.name, [`${add.name}, item ${item}`])).toBe(item);
  }
  expect(
    await overRest(
      'n',
      Array.from({ length: 17 }, () => randomUUID()),
    ),
  ).toMatch(/at most 16/);
}, 120_000);

it.each([
  ['rest', [1, 2, 3, 3]],
  ['all', [1, 2, 3, 4]],
])(
  'can ignore the keys of %s calls',
  async (ignoreIdempotencyKeys, expected) => {
    await start(1, { ignoreIdempotencyKeys });
    const counts = [];
    for (const add of [overRest, overRest, overGrpc, overGrpc])
      counts.push(await add('n', ['same']));
    expect(counts).toEqual(expected);
  },
  120_000,
);

it('writes exactly once to a healthy shard while another is down', async () => {
  await start(3, {}, { cluster: { groups: 3, replication_factor: 1 } });
  const keys = [...'abcdefghijkl'];
  await Promise.all(keys.map((key) => overGrpc(key, [])));
  await cluster.nodes[2].stop();
  const healthy = await Promise.any(keys.map((key) => overGrpc(key, []).then(() => key)));
  let count = 2;
  for (const add of [overGrpc, overRest]) {
    for (const key of keys) {
      const repeat = () => add(healthy, [add.name + key]);
      count++;
      expect([await repeat(), await repeat()]).toEqual([count, count]);
    }
  }
}, 120_000);
