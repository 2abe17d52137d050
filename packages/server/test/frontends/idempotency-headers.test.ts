// Which keys of a gRPC or REST call count, whose they are, and which shards a keyed call needs.
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { request } from 'node:http';
import { json } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { ExecuteRequest, IncrementRequest, KVClient } from '@cashe/proto';
import { ListsClient, ListsPushRequest, PubSubClient } from '@cashe/proto/data';
import { credentials, Metadata, status } from '@grpc/grpc-js';
import { everything, grants, Policies } from '../support/access-node.js';
import { errorInfoOf } from '../support/error-info.js';
import { type RedisNodes, startRedisNodes } from '../support/redis-nodes.js';

let cluster: RedisNodes;
let kv: KVClient;

async function start(count: number, options = {}, configuration = {}): Promise<void> {
  const limits = { call_deadline_ms: 60_000 };
  const all = { rest: '127.0.0.1:0', drainMs: 200, ...options };
  cluster = await startRedisNodes(count, all, { limits, ...configuration });
  kv = new KVClient(cluster.nodes[0].clientAddress, credentials.createInsecure());
}

async function stop(): Promise<void> {
  kv.close();
  await cluster.stop();
}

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

describe('with an open policy', () => {
  afterEach(stop);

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
});

describe('for principals with few permissions', () => {
  const policies = new Policies();
  const keys = [...'abcdef'].map((letter) => `app:${letter}`);

  beforeAll(async () => {
    const app = grants('app:', 'read', 'write');
    const access = policies.of({ root: everything, alice: app, bob: app });
    await start(1, { access }, { cluster: { groups: 3 } });
  });
  afterAll(stop);

  function call(name: string, key: string, [Client, method, request]) {
    const client = new Client(cluster.nodes[0].clientAddress, credentials.createInsecure());
    const authorization = `Bearer ${policies.secretOf(name)}`;
    const metadata = Metadata.fromHttp2Headers({ authorization, 'idempotency-key': key });
    return promisify(client[method])
      .call(client, request, metadata)
      .finally(() => client.close());
  }

  const add = (key: string) => [KVClient, 'increment', IncrementRequest.fromPartial({ key })];
  const push = ListsPushRequest.fromPartial({ key: 'app:list', elements: [Buffer.from('x')] });
  const transaction = keys.map((key) => ({ args: ['INCR', key] }));

  it.each([
    ['an op', add('app:n')],
    ['a typed call', [ListsClient, 'push', push]],
    ['a span', [KVClient, 'execute', ExecuteRequest.fromPartial({ transaction })]],
  ])('keeps the key of %s private to its principal', async (key, request) => {
    const first = await call('alice', key, request);
    expect(await call('bob', key, request)).not.toEqual(first);
    expect(await call('alice', key, request)).toEqual(first);
    const error = await call('alice', key, add('app:other')).catch((thrown) => thrown);
    expect(error.code).toBe(status.INVALID_ARGUMENT);
    expect(errorInfoOf(error.metadata).reason).toBe('IDEMPOTENCY_KEY_REUSED');
  });

  it('checks permissions as without a key', async () => {
    const denied = { code: status.PERMISSION_DENIED };
    await expect(call('alice', 'denied', add('secret'))).rejects.toMatchObject(denied);
  });

  it('publishes a repeated message once', async () => {
    const subscriber = cluster.connect();
    await subscriber.call('AUTH', policies.secretOf('root'));
    await subscriber.call('SUBSCRIBE', 'app:news');
    for (const text of ['one', 'one', 'two']) {
      const request = { channel: 'app:news', message: Buffer.from(text) };
      await call('alice', text, [PubSubClient, 'publish', request]);
    }
    expect([(await subscriber.read())[2], (await subscriber.read())[2]]).toEqual(['one', 'two']);
  });
});
