// Idempotency keys over gRPC, for principals with few permissions, on a node with two shards.
import { promisify } from 'node:util';
import { ExecuteRequest, IncrementRequest, KVClient } from '@cashe/proto';
import { ListsClient, ListsPushRequest, PubSubClient } from '@cashe/proto/data';
import { credentials, Metadata, status } from '@grpc/grpc-js';
import { everything, grants, Policies } from '../support/access-node.js';
import { errorInfoOf } from '../support/error-info.js';
import { type RedisNodes, startRedisNodes } from '../support/redis-nodes.js';

const policies = new Policies();
const keys = [...'abcdef'].map((letter) => `app:${letter}`);
let cluster: RedisNodes;

beforeAll(async () => {
  const app = grants('app:', 'read', 'write');
  const access = policies.of({ root: everything, alice: app, bob: app });
  const options = { access, tuning: { api: { callDeadlineMs: 60_000 } } };
  cluster = await startRedisNodes(1, options, { cluster: { groups: 3 } });
});
afterAll(() => cluster.stop());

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
