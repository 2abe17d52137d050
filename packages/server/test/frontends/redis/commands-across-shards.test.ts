// Scripts, commands on several keys and blocking commands, on three shards without key groups.
import { type Cashe, connect } from '@cashe/client';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { tokenSha256 } from '../../../src/frontends/shared/tokens.js';
import { groupOfKey, startWithEitherHash } from '../../support/either-hash.js';
import type { RedisNodes, RespClient } from '../../support/redis-nodes.js';

const KEYS = Array.from({ length: 30 }, (_, at) => `key${at}`);
const [A, B, C] = [1, 2, 3].map((group) => KEYS.find((key) => groupOfKey(key, 4) === group));
const access = {
  roles: [
    { name: 'all', grants: ['read', 'write'].map((verb) => ({ verb, prefix: '' })) },
    { name: 'reader', grants: [{ verb: 'read', prefix: '' }] },
    { name: 'part', grants: ['read', 'write'].map((verb) => ({ verb, prefix: A })) },
  ],
  bindings: [
    { principal: 'anonymous', role: 'all' },
    ...['reader', 'part'].map((role) => ({ principal: `token/${role}`, role })),
  ],
  tokens: ['reader', 'part'].map((name) => ({ name, sha256: tokenSha256(`${name}-secret`) })),
};
/** Numbers a job, and stores it under a key that it has not declared. */
const ADD_JOB = `local id = redis.call('INCR', KEYS[1])
  redis.call('HSET', 'job:' .. id, 'name', ARGV[1])
  return id`;
let cluster: RedisNodes;
let redis: RespClient;
let cashe: Cashe;

beforeAll(async () => {
  const limits = { call_deadline_ms: 60_000 };
  cluster = await startWithEitherHash(
    1,
    { access, metrics: '127.0.0.1:0' },
    { cluster: { groups: 3 }, limits },
  );
  redis = cluster.connect();
  cashe = await connect({ endpoints: [cluster.nodes[0].clientAddress], timeoutMs: 60_000 });
});
beforeEach(() => redis.pipeline('FLUSHALL'));
afterAll(async () => {
  await cashe?.close();
  await cluster?.stop();
});

const call = async (...args) => (await redis.pipeline(args))[0];
const upTo = (count) => Array.from({ length: count }, (_, at) => at + 1);

describe('a script', () => {
  it('may use undeclared keys, and keeps its place in a pipeline', async () => {
    const before = await spanCount();
    const adds = upTo(40).map((at) => ['EVAL', ADD_JOB, 1, A, `job ${at}`]);
    expect(await redis.pipeline(...adds, ['GET', A], 'HGET job:40 name')).toEqual([
      ...upTo(40),
      '40',
      'job 40',
    ]);
    expect((await spanCount()) - before).toBeLessThan(20);
  });

  it("keeps its place among the SDK's unawaited calls, and shares commits with them", async () => {
    const { commands } = cashe;
    const add = commands.defineScript(ADD_JOB);
    const before = await spanCount();
    const ids = upTo(500).map((at) => add([A], [`job ${at}`]));
    const count = commands.incrby(A, 0);
    expect([await Promise.all(ids), await count]).toEqual([upTo(500), 500]);
    expect(await call('HGET', 'job:500', 'name')).toBe('job 500');
    expect((await spanCount()) - before).toBeLessThan(50);
  });

  it('runs once if it writes and then returns the text of a routing error', async () => {
    const forging = `redis.call('INCR', KEYS[1]) return redis.error_reply('CROSSSLOT forged')`;
    await call('EVAL', forging, 1, A);
    await expect(cashe.commands.defineScript(forging)([A])).rejects.toThrow('CROSSSLOT forged');
    expect(await call('GET', A)).toBe('2');
  });

  it('cannot hide a key of another shard behind pcall', async () => {
    await call('SET', B, 'found');
    const script = `redis.call('INCR', KEYS[1]) return redis.pcall('GET', '${B}')`;
    expect([await call('EVAL', script, 1, A), await call('GET', A)]).toEqual(['found', '1']);
  });

  it('ends although it loops until a key exists that has not been fetched', async () => {
    await call('SET', B, 'found');
    const script = `while not redis.call('GET', '${B}') do end return 1`;
    expect(await call('EVAL', script, 2, A, C)).toBe(1);
  });

  it('follows a chain of keys', async () => {
    await call('MSET', ...upTo(29).flatMap((at) => [KEYS[at - 1], KEYS[at]]));
    const script = `local key = '${KEYS[0]}'
      while redis.call('EXISTS', key) == 1 do key = redis.call('GET', key) end return key`;
    expect(await call('EVAL', script, 0)).toBe(KEYS[29]);
  });

  it('scans, lists and counts the keys of all shards', async () => {
    const keys = upTo(700).map((at) => `page:${at}`);
    await call('MSET', ...keys.flatMap((key) => [key, 'x']));
    const found = [];
    let cursor = '0';
    do {
      const page = await call(
        'EVAL',
        "return redis.call('SCAN', ARGV[1], 'COUNT', 100)",
        0,
        cursor,
      );
      expect(page[1].length).toBeLessThan(200);
      [cursor] = page;
      found.push(...page[1]);
    } while (cursor !== '0');
    expect(found.sort()).toEqual(keys.sort());
    const script = `local deleted = redis.call('DEL', unpack(redis.call('KEYS', 'page:1*')))
      return { deleted, redis.call('DBSIZE') }`;
    expect(await call('EVAL', script, 0)).toEqual([111, 589]);
  });

  it('draws the same random elements in each pass', async () => {
    await call('SADD', A, ...upTo(5000));
    const script = `for _, member in ipairs(redis.call('SPOP', KEYS[1], 20)) do
      redis.call('SADD', KEYS[2], member) end`;
    await call('EVAL', script, 2, A, B);
    const counts = await redis.pipeline(['SCARD', A], ['SCARD', B], ['SINTERCARD', 2, A, B]);
    expect(counts).toEqual([4980, 20, 0]);
  });

  it('publishes its messages once', async () => {
    const subscriber = cluster.connect();
    await subscriber.pipeline('SUBSCRIBE news');
    await call('EVAL', `redis.call('PUBLISH', 'news', 'first') ${ADD_JOB}`, 2, A, B, 'job');
    await call('PUBLISH', 'news', 'second');
    const received = [await subscriber.read(), await subscriber.read()];
    expect(received.map((message) => message[2])).toEqual(['first', 'second']);
    subscriber.close();
  });
});

describe('permissions', () => {
  it('let a client that may only read use keys of several shards', async () => {
    await redis.pipeline(['SADD', A, 'x', 'y'], ['SADD', B, 'y']);
    const reader = cluster.connect();
    const [, common, stored] = await reader.pipeline(
      'AUTH reader-secret',
      ['SINTER', A, B],
      ['SINTERSTORE', C, A, B],
    );
    expect([common, String(stored)]).toEqual([['y'], expect.stringContaining('NOPERM')]);
    reader.close();
  });

  it('cover the undeclared keys of a script', async () => {
    await call('SET', B, 'secret');
    const limited = cluster.connect();
    const script = `return redis.call('GET', '${B}')`;
    const [, reply] = await limited.pipeline('AUTH part-secret', ['EVAL', script, 2, A, C]);
    expect(String(reply)).toContain('NOPERM');
    limited.close();
  });
});

describe('a blocking command', () => {
  it('prefers its earlier keys', async () => {
    await redis.pipeline(['RPUSH', C, 'third'], ['RPUSH', B, 'second']);
    expect(await call('BLPOP', A, B, C, 0)).toEqual([B, 'second']);
    expect(await cashe.commands.blpop([A, B, C], 0)).toEqual({ key: C, element: 'third' });
  });

  it('gives each element of any shard to one waiter', async () => {
    const clients = upTo(3).map(() => cluster.connect());
    const pops = [
      ...clients.map(async (client) => (await client.call('BLPOP', A, B, C, 0))[1]),
      ...upTo(3).map(async () => (await cashe.commands.blpop([C, B, A], 0)).element),
    ];
    await untilBlocked(3);
    for (const [at, key] of [C, B, A, B, B, C].entries()) await call('RPUSH', key, at);
    const items = (await Promise.all(pops)).map(Number);
    expect(items.sort()).toEqual([0, 1, 2, 3, 4, 5]);
    for (const client of clients) client.close();
  });

  it('moves an element to another shard', async () => {
    const client = cluster.connect();
    const moved = client.pipeline(['BLMOVE', A, B, 'LEFT', 'LEFT', 0]);
    await untilBlocked(1);
    await call('RPUSH', A, 'job');
    expect([await moved, await call('LRANGE', B, 0, -1)]).toEqual([['job'], ['job']]);
    client.close();
  });

  it('reads the new entries of streams in several shards', async () => {
    await call('XADD', B, '1-1', 'n', 'old');
    const client = cluster.connect();
    const read = client.pipeline(['XREAD', 'BLOCK', 0, 'STREAMS', A, B, '$', '$']);
    await untilBlocked(1);
    await call('XADD', B, '2-1', 'n', 'new');
    expect(await read).toEqual([[[B, [['2-1', ['n', 'new']]]]]]);
    client.close();
  });
});

async function untilBlocked(count) {
  for (;;) {
    const blocked = Number(/blocked_clients:(\d+)/.exec(await call('INFO', 'clients'))[1]);
    if (blocked >= count) return;
  }
}

async function spanCount() {
  const text = await (await fetch(`http://${cluster.nodes[0].metricsAddress}/metrics`)).text();
  return Number(/^cashe_span_duration_seconds_count\S* (\d+)/m.exec(text)[1]);
}
