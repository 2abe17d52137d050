// Loads the files of `cashe export` into a real redis-server, and compares it with the node.
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { freePorts } from '@cashe/bench';
import { connect } from '@cashe/client';
import { unitOf } from '@cashe/codec';
import { parseRedisUrl, RedisSource } from '@cashe/migration';
import { RestNodes } from '../../../server/test/frontends/rest/support/rest-nodes.js';
import { cashe as run } from '../support/command.js';
import { startRedis } from '../support/redis-server.js';

const nodes = new RestNodes();
const directory = mkdtempSync(join(tmpdir(), 'cashe-export-'));
const file = join(directory, 'dump.rdb');
let [cashe, endpoint] = [];

const inCashe = (args, database = 0) => cashe.commands.runUnit(unitOf(args), { database });
const exported = (...args) => run(['export', `--endpoint=${endpoint}`, file, ...args]);

async function withRedis(use) {
  const [port] = await freePorts(1);
  const stop = await startRedis(directory, { port, 'sanitize-dump-payload': 'yes' });
  const redis = await RedisSource.open(parseRedisUrl(`redis://127.0.0.1:${port}`), 60_000);
  try {
    await use(redis);
  } finally {
    redis.close();
    await stop();
  }
}

beforeAll(async () => {
  endpoint = (await nodes.one()).clientAddress;
  cashe = await connect({ endpoints: [endpoint], timeoutMs: 60_000 });
});
beforeEach(() => inCashe(['FLUSHALL']));
afterAll(async () => {
  await cashe?.close();
  await nodes.stopAll();
  rmSync(directory, { recursive: true });
});

it('names what the file lacks, and leaves out entries that would crash a server', async () => {
  await cashe.set('tagged', 'value', { tags: ['tag'] });
  await inCashe(['XADD', 'stream', '1-1', 'f', 'x'.repeat(16_378)]);
  await inCashe(['XADD', 'stream', '2-1', 'f', 'v']);
  const { code, text } = await exported();
  expect(code).toBe(1);
  expect(text).toMatch(/1 exported without their tags.*\n {2}database 0, key "tagged"/);
  expect(text).toMatch(/1 streams exported without.*\n {2}database 0, key "stream"/);
  await withRedis(async (redis) => {
    expect(await redis.call('GET', 'tagged')).toBe('value');
    expect(await redis.call('XRANGE', 'stream', '-', '+')).toEqual([['2-1', ['f', 'v']]]);
    const restoring = redis.call('RESTORE', 'copy', '0', await inCashe(['DUMP', 'stream']));
    await expect(restoring).rejects.toThrow('payload version');
  });
  expect((await exported('--redis-version=4')).code).toBe(2);
  expect(readdirSync(dirname(file)).filter((name) => name.endsWith('.partial'))).toEqual([]);
});

it('keeps large collections whole among many strings', async () => {
  const items = Array.from({ length: 1500 }, (_, at) => `${at}`.padEnd(1000));
  for (const name of ['a', 'b', 'c', 'd']) {
    await inCashe(['RPUSH', name, ...items]);
    await inCashe(['MSET', ...items.slice(0, 200).flatMap((_, at) => [name + at, 'value'])]);
  }
  expect((await exported()).code).toBe(0);
  await withRedis(async (redis) => {
    expect(await redis.call('DBSIZE')).toBe(804);
    for (const name of ['a', 'b', 'c', 'd']) {
      expect((await redis.call('LRANGE', name, '0', '-1')).join() === items.join()).toBe(true);
    }
  });
});

it.each([
  ['7.4', 'REDIS0010'],
  ['6.2', 'REDIS0009'],
])('exports every type for Redis %s', async (version, header) => {
  const many = Array.from({ length: 4000 }, (_, at) => `${at}:\xff${'x'.repeat(at % 300)}`);
  const library = "#!lua name=lib\nredis.register_function('one', function() return 1 end)";
  const writes = [
    ['SET', '\xff\0', '\r\n\xfe', 'EX', '5000'],
    ['SET', 'caf\xc3\xa9', '', 'EX', '7000'],
    ['HSET', 'hash', ...many.flatMap((name) => [name, `${name}!`])],
    ['SADD', 'set', '1', 'a'],
    ['ZADD', 'zset', '-inf', 'least', ...many.flatMap((name, at) => [String(at / 4), name])],
    ...[1, 2, 3, 4].map(() => ['RPUSH', 'list', ...many]),
    ...many.map((name, at) => ['XADD', 'stream', `${1 + at}-1`, at % 5 ? 'f' : 'g', name]),
    ['XGROUP', 'CREATE', 'stream', 'workers', '0'],
    ['XREADGROUP', 'GROUP', 'workers', 'ada', 'COUNT', '1100', 'STREAMS', 'stream', '>'],
    ['XREADGROUP', 'GROUP', 'workers', 'bob', 'COUNT', '2', 'STREAMS', 'stream', '>'],
    ['XDEL', 'stream', '1-1'],
    ['XGROUP', 'CREATE', 'empty', 'idle', '$', 'MKSTREAM'],
    ['FUNCTION', 'LOAD', 'REPLACE', library],
  ];
  await Promise.all(writes.map((args) => inCashe(args)));
  await inCashe(['SET', 'other', 'database'], 15);
  const isOld = version === '6.2';
  expect(await exported(`--redis-version=${version}`)).toEqual({
    code: isOld ? 1 : 0,
    text: expect.stringMatching(isOld ? /1 function libraries left out/ : /^10 entries exported/),
  });
  expect(readFileSync(file, 'latin1').slice(0, 9)).toBe(header);
  await withRedis(async (redis) => {
    for (const args of [
      ['DBSIZE'],
      ['MGET', '\xff\0', 'caf\xc3\xa9'],
      ['HMGET', 'hash', ...many],
      ['SMISMEMBER', 'set', '1', 'a', 'b'],
      ['ZRANGEBYSCORE', 'zset', '-inf', '900.25'],
      ['LRANGE', 'list', '0', '-1'],
      ['XRANGE', 'stream', '-', '+'],
      ['XPENDING', 'stream', 'workers'],
      ['XLEN', 'stream'],
      ['XPENDING', 'empty', 'idle'],
      ['TTL', 'hash'],
      ...(isOld ? [] : [['FCALL', 'one', '0']]),
    ]) {
      const expected = await inCashe(args);
      if (args[1] === 'empty') expect((await redis.call(...args))[0]).toBe(expected[0]);
      else expect(await redis.call(...args)).toEqual(expected);
    }
    expect(Math.ceil((await redis.call('TTL', '\xff\0')) / 1000)).toBe(5);
    expect(Math.ceil((await redis.call('TTL', 'caf\xc3\xa9')) / 1000)).toBe(7);
    await redis.call('SELECT', '15');
    expect(await redis.call('GET', 'other')).toBe('database');
  });
});
