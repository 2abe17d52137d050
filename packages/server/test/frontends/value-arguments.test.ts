// Every argument that stores a value takes one of cache.max_value_bytes, and names that setting for
// a larger one. The limit here exceeds an ordinary batch, and fits a JSON body of REST.
import { inspect } from 'node:util';
import { type Cashe, connect } from '@cashe/client';
import * as proto from '@cashe/proto';
import { credentials } from '@grpc/grpc-js';
import { responseOf } from '../support/api-fixture.js';
import { type RedisNodes, startRedisNodes } from '../support/redis-nodes.js';
import { DataClient } from './grpc/typed/support/data-client.js';
import { post, sendRequest } from './rest/support/rest-nodes.js';

const LIMIT = 1_200_000;
/** An element may exceed the limit by this much, which is meant for its encoding. */
const ELEMENT_SLACK = 64;
let cluster: RedisNodes;
let cashe: Cashe<'bytes'>;
let kv: proto.KVClient;
let data: DataClient;

beforeAll(async () => {
  const options = { rest: '127.0.0.1:0', tuning: { api: { callDeadlineMs: 60_000 } } };
  cluster = await startRedisNodes(1, options, {
    cache: { max_value_bytes: LIMIT, max_request_bytes: 4 * LIMIT },
  });
  const [{ clientAddress }] = cluster.nodes;
  cashe = await connect({ endpoints: [clientAddress], values: 'bytes', timeoutMs: 60_000 });
  kv = new proto.KVClient(clientAddress, credentials.createInsecure());
  data = new DataClient(clientAddress);
});
afterAll(async () => {
  kv.close();
  data.close();
  await cashe.close();
  await cluster.stop();
});

const key = 'k';
const name = Buffer.from('f');
const grpc = (method: string, type, request: object) =>
  responseOf((done) => kv[method](type.fromPartial(request), done));
const rest = async (path: string, body: object) =>
  (await post(cluster.nodes[0], `/v1/${path}`, body)).text;
const restSet = (value: Buffer) => [{ op: 'set', key, value: value.toString('base64') }];
const grpcSet = (value: Buffer) => [{ kind: { $case: 'set', value: { key, value } } }];
const unmet = [{ key, exists: true }];
/** Runs commands on the Redis port, with the value in the place of `V`. */
const redis = (...lines: string[]) =>
  Object.fromEntries(
    lines.map((line) => [
      line,
      (value: Buffer) => {
        const commands = line
          .split('; ')
          .map((one) => one.split(' ').map((word) => (word === 'V' ? `${value}` : word)));
        return cluster.connect().pipeline(...commands);
      },
    ]),
  );

const strings = {
  'SDK set': (value) => cashe.set(key, value),
  'SDK setMany': (value) => cashe.setMany([[key, value]]),
  'SDK then': (value) => cashe.transaction({ then: [{ set: key, value }] }),
  'SDK else': (value) => cashe.transaction({ if: unmet, else: [{ set: key, value }] }),
  'SDK command': (value) => cashe.commands.set(key, value),
  'gRPC Set': (value) => grpc('set', proto.SetRequest, { key, value }),
  'gRPC SetMany': (value) => grpc('setMany', proto.SetManyRequest, { entries: [{ key, value }] }),
  'gRPC ops': (value) => grpc('transaction', proto.TransactionRequest, { ops: grpcSet(value) }),
  'gRPC else_ops': (value) =>
    grpc('transaction', proto.TransactionRequest, { conditions: unmet, elseOps: grpcSet(value) }),
  'gRPC Execute': (value) => data.execute(['SET', key, value]),
  'REST PUT': async (body) =>
    (await sendRequest(cluster.nodes[0], 'PUT', '/v1/keys/k', { body })).text,
  'REST batch': (value) => rest('batch', { ops: restSet(value) }),
  'REST then': (value) => rest('transaction', { then: restSet(value) }),
  'REST else': (value) => rest('transaction', { if: unmet, else: restSet(value) }),
  'REST execute': (value) => rest('execute', { args: ['SET', key, `${value}`] }),
  ...redis('SET k V', 'SETNX k V', 'SETEX k 900 V', 'PSETEX k 900000 V', 'GETSET k V', 'MSET k V'),
  ...redis('MSETNX k V', 'APPEND k V', 'SETRANGE k 0 V', 'MULTI; SET k V; EXEC'),
  ...redis("EVAL redis.call('SET',KEYS[1],ARGV[1]) 1 k V"),
};
const elements = {
  'Hashes/Set': (value) => data.call('Hashes/Set', { key, fields: [{ name, value }] }),
  'Lists/Push': (value) => data.call('Lists/Push', { key, elements: [value] }),
  'Sets/Add': (value) => data.call('Sets/Add', { key, members: [value] }),
  'SortedSets/Add': (member) => data.call('SortedSets/Add', { key, members: [{ member }] }),
  'SortedSets/Increment': (member) => data.call('SortedSets/Increment', { key, member, delta: 1 }),
  'Streams/Add': (value) => data.call('Streams/Add', { key, fields: [{ name, value }] }),
  ...redis('HSET k f V', 'HSET k V v', 'HMSET k f V', 'HSETNX k f V', 'HINCRBY k V 1'),
  ...redis('HSETEX k EX 900 FIELDS 1 f V', 'LPUSH k V', 'RPUSH k V', 'RPUSH k a; LSET k 0 V'),
  ...redis('RPUSH k a; LINSERT k BEFORE a V', 'RPUSH k a; LPUSHX k V', 'RPUSH k a; RPUSHX k V'),
  ...redis('SADD k V', 'ZADD k 1 V', 'ZINCRBY k 1 V', 'GEOADD k 1 1 V', 'XADD k * f V'),
};

it.each(Object.entries({ ...strings, ...elements }))('%s', async (title, write) => {
  const attempt = async (bytes: number) => {
    await cashe.commands.del(key);
    const result = inspect(await write(Buffer.alloc(bytes, 'v')).catch(String), { depth: 9 });
    const isStored = Number(await cashe.commands.execute(['MEMORY', 'USAGE', key])) > bytes;
    return { isStored, result };
  };
  expect(await attempt(LIMIT)).toEqual({ isStored: true, result: expect.any(String) });
  expect(await attempt(LIMIT + 1 + (title in elements ? ELEMENT_SLACK : 0))).toEqual({
    isStored: false,
    result: expect.stringContaining('cache.max_value_bytes'),
  });
});

it('limits the values of a transaction together only by cache.max_request_bytes', async () => {
  const value = Buffer.alloc(LIMIT, 'v');
  const run = (length: number) =>
    cashe.transaction({
      if: [{ key, value }],
      then: Array.from({ length }, (_, at) => ({ set: `{k}${at}`, value })),
    });
  await cashe.set(key, value);
  expect(await run(3)).toMatchObject({ succeeded: true });
  await expect(run(4)).rejects.toThrow('cache.max_request_bytes');
});

it('waits for keys whose names exceed an ordinary batch', async () => {
  const keys = Array.from({ length: 80 }, (_, at) => `{k}${at}`.padEnd(16_000));
  expect(await cashe.commands.execute(['BLPOP', ...keys, 0.05])).toBeNull();
});
