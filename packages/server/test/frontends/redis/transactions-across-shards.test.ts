// One node with three shards must reply as one with a single shard does.
import { connect } from '@cashe/client';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { tokenSha256 } from '../../../src/frontends/shared/tokens.js';
import { groupOfKey, startWithEitherHash } from '../../support/either-hash.js';
import type { RedisNodes } from '../../support/redis-nodes.js';

const KEYS = Array.from({ length: 12 }, (_, at) => `key${at}`);
const [A, B] = [1, 2].map((group) => KEYS.find((key) => groupOfKey(key, 4) === group));
const limits = { call_deadline_ms: 60_000 };
const cache = { max_value_bytes: 6_000_000, max_request_bytes: 6_000_000 };
const access = {
  roles: [
    { name: 'all', grants: ['read', 'write'].map((verb) => ({ verb, prefix: '' })) },
    { name: 'reader', grants: [{ verb: 'read', prefix: '' }] },
    { name: 'half', grants: [{ verb: 'write', prefix: A }] },
  ],
  bindings: [
    { principal: 'anonymous', role: 'all' },
    ...['reader', 'half'].map((role) => ({ principal: `token/${role}`, role })),
  ],
  tokens: ['reader', 'half'].map((name) => ({ name, sha256: tokenSha256(`${name}-secret`) })),
};
let sharded: RedisNodes;
let whole: RedisNodes;

beforeAll(async () => {
  sharded = await startWithEitherHash(1, { access }, { cache, cluster: { groups: 3 }, limits });
  whole = await startWithEitherHash(1, {}, { limits });
});
afterAll(() => Promise.all([sharded?.stop(), whole?.stop()]));

const exec = async (client, ...commands) =>
  (await client.pipeline('MULTI', ...commands, 'EXEC')).at(-1);
const sdk = () => connect({ endpoints: [sharded.nodes[0].clientAddress], timeoutMs: 60_000 });

it.each([
  ['one shard', () => whole],
  ['three shards', () => sharded],
])('fails the WATCH of a transaction without commands, in every API, on %s', async (_, nodes) => {
  const [port, other] = [nodes().connect(), nodes().connect()];
  const endpoints = [nodes().nodes[0].clientAddress];
  await using client = await connect({ endpoints, timeoutMs: 60_000 });
  for (const keys of [[A], [A, B], [B, A]]) {
    for (const change of ['PING', `SET ${A} 1`, `PEXPIRE ${A} 900000`, `DEL ${A}`]) {
      await port.call('WATCH', ...keys);
      const watched = await client.commands.watch(...keys);
      await other.pipeline(change);
      const { reply } = await client.grpc.kv.execute({ watches: watched });
      const replies = [await exec(port), await client.commands.transaction([], { watched })];
      expect([change, ...replies, reply.kind.$case]).toEqual(
        change === 'PING' ? [change, [], [], 'array'] : [change, null, null, 'nil'],
      );
    }
  }
});

it('gives random transactions the replies of a single shard', async () => {
  const key = fc.constantFrom(...KEYS);
  const keys = fc.array(key, { minLength: 1, maxLength: 4 });
  const pairs = keys.map((some) => some.flatMap((one, at) => [one, at]));
  const command = fc.oneof(
    fc.tuple(fc.constantFrom('INCR', 'GET', 'LPOP', 'HGETALL'), key),
    fc.tuple(fc.constantFrom('RPUSH', 'APPEND', 'PUBLISH'), key, fc.nat(9)),
    fc.tuple(fc.constantFrom('MGET', 'DEL', 'EXISTS', 'MSET'), keys).map((args) => args.flat()),
    pairs.map((args) => ['MSET', ...args]),
    key.map((one) => ['EVAL', "return redis.call('DEL', KEYS[1])", 1, one]),
    fc.constantFrom('PING', 'SELECT 0', 'SELECT 1', 'SELECT 99', 'EVAL return(7) 0'),
  );
  const step = fc.oneof(
    fc.array(command, { maxLength: 6 }).map((commands) => ['MULTI', ...commands, 'EXEC']),
    command.map((one) => [one]),
    pairs.map((args) => [['MSETNX', ...args]]),
    keys.map((some) => [['WATCH', ...some]]),
  );
  const property = fc.asyncProperty(
    fc.constantFrom(2, 3),
    fc.array(step, { minLength: 5 }),
    async (protocol, steps) => {
      const [actual, expected] = await Promise.all(
        [sharded, whole].map(async (cluster) => {
          const client = cluster.connect();
          await client.pipeline(`HELLO ${protocol}`, 'FLUSHALL');
          return client.pipeline(...steps.flat(), ['MGET', ...KEYS]).finally(() => client.close());
        }),
      );
      expect(actual).toEqual(expected);
    },
  );
  await fc.assert(property, { numRuns: 30, endOnFailure: true });
});

it('gives random pipelines the replies of a single shard', async () => {
  const key = fc.constantFrom(...KEYS);
  const read = fc.tuple(fc.constantFrom('GET', 'LLEN', 'TYPE', 'EXISTS'), key);
  const failing = (at) => `redis.call('APPEND', KEYS[1], ${at}) error('after a write')`;
  const command = fc.oneof(
    read,
    fc.tuple(fc.constantFrom('INCR', 'LPOP', 'DEL'), key),
    fc.tuple(fc.constantFrom('RPUSH', 'SET'), key, fc.constantFrom(1, 2, 3, 'x'.repeat(40_000))),
    fc.tuple(fc.constantFrom('MGET', 'DEL', 'MSET', 'MSETNX'), key, key, key, key),
    fc.tuple(key, fc.nat(9)).map(([one, at]) => ['EVAL', at ? failing(at) : 'retur', 1, one]),
  );
  const stretch = fc.oneof(...[read, command].map((one) => fc.array(one, { minLength: 8 })));
  const clients = [sharded.connect(), whole.connect()];
  const property = fc.asyncProperty(fc.array(stretch, { maxLength: 4 }), async (stretches) => {
    const commands = ['FLUSHALL', ...stretches.flatMap((some) => [...some, 'DBSIZE'])];
    const [actual, expected] = await Promise.all(clients.map((one) => one.pipeline(...commands)));
    expect(actual).toEqual(expected);
  });
  await fc.assert(property, { numRuns: 30, endOnFailure: true });
});

it('needs few commits for a pipeline that keeps changing its shard', async () => {
  await using cashe = await sdk();
  const commits = async () =>
    (await cashe.admin.status({})).groups.reduce((sum, group) => sum + group.appliedIndex, 0);
  const before = await commits();
  const keys = Array.from({ length: 3000 }, (_, at) => `bulk${at}`);
  const client = sharded.connect();
  await client.pipeline(...keys.map((key) => ['SET', key, key]));
  expect((await commits()) - before).toBeLessThan(300);
  expect(await client.pipeline(...keys.map((key) => ['GET', key]))).toEqual(keys);
});

it('gives each command of a pipeline its own permission error', async () => {
  const sets = Array(4)
    .fill([`SET ${A} 1`, `SET ${B} 1`])
    .flat();
  const replies = async (name) => {
    const all = await sharded.connect().pipeline(`AUTH ${name}-secret`, ...sets, `EXISTS ${A}`);
    return all.slice(1).map((reply) => `${reply}`.split(' ')[0]);
  };
  expect(await replies('half')).toEqual([...Array(4).fill(['+OK', '-NOPERM']).flat(), '-NOPERM']);
  expect(await replies('reader')).toEqual([...Array(8).fill('-NOPERM'), '1']);
});

it('does not let a pipeline take an element ahead of a blocked client', async () => {
  const client = sharded.connect();
  const popped = sharded.connect().call('BLPOP', `{${B}}jobs`, 0);
  while (!(await client.call('INFO', 'clients')).includes('blocked_clients:1'));
  await client.call('SET', B, 1);
  const commands = [`RPUSH {${B}}jobs job`, `SET ${A} 1`, `LPOP {${B}}jobs`, `SET ${A} 2`];
  expect(await client.pipeline(...commands)).toEqual([1, '+OK', null, '+OK']);
  expect(await popped).toEqual([`{${B}}jobs`, 'job']);
});

it.each([
  ['', 2],
  [' NOLOOP', 0],
])('with TRACKING ON%s, invalidates %i keys of its own pipeline', async (option, count) => {
  const client = sharded.connect();
  const sets = [A, B, A, B].map((key) => `SET ${key} 1`);
  await client.pipeline('DBSIZE', 'HELLO 3', `CLIENT TRACKING ON${option}`, `GET ${A}`, `GET ${B}`);
  const received = await client.pipeline(...sets);
  received.push(await client.call('PING'));
  while (received.at(-1) !== '+PONG') received.push(await client.read());
  expect(received).toHaveLength(sets.length + 1 + count);
});

it('runs a command that moves data between shards in a transaction', async () => {
  const client = sharded.connect();
  await client.call('MSET', A, 1, B, 1);
  expect(await exec(client, `INCR ${B}`, `RENAME ${B} ${A}`)).toEqual([2, '+OK']);
  expect(await client.call('MGET', A, B)).toEqual(['2', null]);
});

it('checks permissions in every shard, and serves a client that may only read', async () => {
  const [half, reader] = [sharded.connect(), sharded.connect()];
  await half.pipeline(['MSET', A, 1, B, 1], 'AUTH half-secret');
  expect(await half.call('MSET', A, 2, B, 2)).toMatch(/^-NOPERM/);
  await reader.call('AUTH', 'reader-secret');
  expect(await exec(reader, `GET ${A}`, 'PING', `MGET ${B} ${A}`)).toEqual([
    '1',
    '+PONG',
    ['1', '1'],
  ]);
});

it('wakes a blocked client in another shard', async () => {
  const popped = sharded.connect().call('BLPOP', `{${B}}queue`, 0);
  await exec(sharded.connect(), `SET ${A} 1`, `RPUSH {${B}}queue job`);
  expect(await popped).toEqual([`{${B}}queue`, 'job']);
});

it("keeps the order of an SDK client's calls around its transactions", async () => {
  await using cashe = await sdk();
  await cashe.commands.execute(['MSET', A, '0', B, '0']);
  const both = () =>
    cashe.commands.transaction([
      ['INCR', A],
      ['INCR', B],
    ]);
  const turn = () =>
    Promise.all([
      both(),
      both(),
      cashe.commands.incr(A),
      cashe.increment(B).then(({ count }) => count),
    ]);
  const results = await Promise.all(Array.from({ length: 10 }, turn));
  expect(results.flat(2)).toEqual(Array.from({ length: 60 }, (_, at) => 1 + (at >> 1)));
});

it('commits the concurrent transactions of an SDK client together', async () => {
  await using cashe = await sdk();
  const appliedIndex = async () => (await cashe.admin.status({})).groups[0].appliedIndex;
  const before = await appliedIndex();
  await Promise.all(
    Array.from({ length: 300 }, (_, at) =>
      cashe.commands.execute(['MSET', A, `${at}`, B, `${at}`]),
    ),
  );
  expect(await cashe.getMany([A, B])).toEqual(['299', '299']);
  expect((await appliedIndex()) - before).toBeLessThan(30);
});

it.each([100_000, 5_000_000])('returns %d bytes from a shard that only reads', async (size) => {
  await using cashe = await sdk();
  await cashe.commands.execute(['SET', A, 'x'.repeat(size)]);
  for (const other of [
    ['SET', B, '1'],
    ['GET', B],
  ]) {
    const [value] = await cashe.commands.transaction([['GET', A], other]);
    expect(value.length).toBe(size);
  }
});

it('keeps the order of transactions that fill several batches', async () => {
  await using cashe = await sdk();
  await cashe.commands.execute(['MSET', A, '0', B, '']);
  const commands = [
    ['INCR', A],
    ['SET', B, 'x'.repeat(100_000), 'GET'],
  ];
  const replies = await Promise.all(
    Array.from({ length: 100 }, () => cashe.commands.transaction(commands)),
  );
  expect(replies.map(([count]) => count)).toEqual(replies.map((_, at) => at + 1));
});

it('sends an MSET that exceeds one request in parts, before later calls', async () => {
  await using cashe = await sdk();
  const pairs = [A, B].flatMap((key) => [key, 'x'.repeat(4_000_000)]);
  const send = (...args) => cashe.commands.execute(args);
  await expect(send('MSETNX', ...pairs)).rejects.toMatchObject({ code: 'TOO_LARGE' });
  expect(await Promise.all([send('MSET', ...pairs), send('APPEND', B, 'x')])).toEqual([
    'OK',
    4_000_001,
  ]);
});
