// Runs `cashe import --follow` as a process, while a real redis-server is being written to.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts, waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';
import { unitOf } from '@cashe/codec';
import { RedisSource } from '../../../src/cli/commands/import/redis-source.js';
import { parseRedisUrl } from '../../../src/cli/commands/import/redis-url.js';
import { RestNodes } from '../../frontends/rest/support/rest-nodes.js';
import { redis8, startRedis } from '../support/redis-server.js';

const nodes = new RestNodes();
const directory = mkdtempSync(join(tmpdir(), 'cashe-follow-'));
const cleanups = [];
let [cashe, endpoint] = [];

const inCashe = (args, database = 0) => cashe.commands.runUnit(unitOf(args), { database });
const until = (what, check) => waitUntil(what, 60_000, async () => (await check()) || undefined);

async function source(options = {}, command = undefined) {
  const [port, busPort] = await freePorts(2);
  const own = { port, 'repl-diskless-sync-delay': 0, dbfilename: `${port}.rdb` };
  const bus = options['cluster-enabled'] && {
    'cluster-port': busPort,
    'cluster-config-file': `${port}.conf`,
  };
  cleanups.push(await startRedis(directory, { ...own, ...bus, ...options }, command));
  const url = `redis://127.0.0.1:${port}`;
  const redis = await RedisSource.open(parseRedisUrl(url), 60_000);
  cleanups.push(() => redis.close());
  return { redis, url, port, busPort };
}

function follow(url) {
  const args = [join(__dirname, '../../../bin/cashe.mjs'), 'import', '--follow', url];
  const child = spawn(process.execPath, [...args, `--endpoint=${endpoint}`]);
  let text = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk) => {
      text += chunk;
    });
  }
  const ended = once(child, 'close').then(([code]) => ({ code, text }));
  const stop = (signal) => {
    child.kill(signal);
    return ended;
  };
  cleanups.push(() => stop('SIGKILL'));
  return {
    ended,
    stop,
    printed: (pattern) => until(`it prints ${pattern}`, () => pattern.test(text)),
  };
}

beforeAll(async () => {
  endpoint = (await nodes.one()).clientAddress;
  cashe = await connect({ endpoints: [endpoint], timeoutMs: 60_000 });
});
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  await inCashe(['FLUSHALL']);
});
afterAll(async () => {
  await cashe?.close();
  await nodes.stopAll();
  rmSync(directory, { recursive: true });
});

it.each(['yes', 'no'])(
  'follows through broken connections, with diskless sync %s',
  async (mode) => {
    const { redis, url } = await source({
      'repl-diskless-sync': mode,
      'repl-backlog-size': '64mb',
    });
    await redis.call('MSET', 'gone', '1', 'moved', '2', 'renamed', '3');
    await redis.call('XGROUP', 'CREATE', 'events', 'workers', '$', 'MKSTREAM');
    const script = `local n = redis.call('INCR', 'counter')
    redis.call('LPUSH', 'waiting', n)
    if n % 3 == 0 then redis.call('LMOVE', 'waiting', 'done', 'RIGHT', 'LEFT') end
    redis.call('HSET', 'session', n % 50, n)
    redis.call('PEXPIRE', 'session', 5000000)
    redis.call('SET', 'job:' .. n % 40, n)
    redis.call('DEL', 'job:' .. (n + 20) % 40)
    redis.call('XADD', 'events', 'MAXLEN', 100, '*', 'n', n)`;
    const write = async () => {
      await redis.call('EVAL', script, '0');
      await redis.call('XREADGROUP', 'GROUP', 'workers', 'ada', 'STREAMS', 'events', '>');
    };
    const writeUntil = (what, check) => until(what, () => write().then(check));
    const following = follow(url);
    await writeUntil('a first copy exists', () => inCashe(['EXISTS', 'counter']));
    await following.printed(/following: lag/);
    for (const type of ['replica', 'normal']) {
      await redis.call('CLIENT', 'KILL', 'TYPE', type);
      const least = (await redis.call('INCR', 'counter')) + 5;
      await writeUntil('it resumes', async () => Number(await inCashe(['GET', 'counter'])) > least);
    }
    await redis.call('DEL', 'gone');
    await redis.call('MOVE', 'moved', '4');
    await redis.call('RENAME', 'renamed', 'name');
    await redis.call('COPY', 'name', 'copy', 'DB', '4');
    await redis.call('SET', 'large', 'x'.repeat(300_000));
    await following.printed(/in sync/);
    await write();
    expect(await following.stop('SIGINT')).toMatchObject({ code: 0 });
    expect(await redis.call('INFO', 'stats')).toMatch(/sync_full:1\r\nsync_partial_ok:1\r/);
    const jobs = Array.from({ length: 40 }, (_, at) => `job:${at}`);
    for (const args of [
      ['DBSIZE'],
      ['MGET', 'counter', 'gone', 'moved', 'renamed', 'name', 'large', ...jobs],
      ['LRANGE', 'waiting', '0', '-1'],
      ['LRANGE', 'done', '0', '-1'],
      ['HMGET', 'session', ...jobs.map((_, at) => String(at))],
      ['XRANGE', 'events', '-', '+'],
      ['XPENDING', 'events', 'workers'],
    ]) {
      expect(await inCashe(args)).toEqual(await redis.call(...args));
    }
    expect(await inCashe(['MGET', 'moved', 'copy'], 4)).toEqual(['2', '3']);
    expect(Math.ceil((await inCashe(['TTL', 'session'])) / 1000)).toBe(5);
  },
);

it('follows every primary of a cluster, and reports the keys that it cannot hold', async () => {
  const members = [];
  for (const slots of [
    ['0', '8191'],
    ['8192', '16383'],
  ]) {
    members.push(await source({ 'cluster-enabled': 'yes' }));
    await members.at(-1).redis.call('CLUSTER', 'ADDSLOTSRANGE', ...slots);
  }
  const [first, second] = members;
  await first.redis.call('CLUSTER', 'MEET', '127.0.0.1', `${second.port}`, `${second.busPort}`);
  for (const { redis } of members) {
    await until('the cluster is formed', async () =>
      /state:ok.*assigned:16384/s.test(await redis.call('CLUSTER', 'INFO')),
    );
  }
  const following = follow(first.url);
  await following.printed(/following: lag/);
  await Promise.all([first.redis.call('SET', '{b}old', '1'), second.redis.call('SET', 'a', '2')]);
  await until('both are copied', async () => (await inCashe(['DBSIZE'])) === 2);
  await first.redis.call('FLUSHALL');
  await first.redis.call('SET', 'b', '1');
  await first.redis.call('SET', '{b}'.padEnd(20_000), 'v');
  const text = expect.stringContaining('1 skipped: the key has over');
  expect(await following.stop('SIGTERM')).toEqual({ code: 1, text });
  expect(await inCashe(['MGET', 'a', 'b', '{b}old'])).toEqual(['2', '1', null]);
});

it('follows flushes and swaps, and keeps the keys that it has not imported', async () => {
  const { redis, url } = await source();
  await inCashe(['SET', 'own', '1']);
  await redis.call('EVAL', "for n = 1, 1200 do redis.call('SET', n, n) end", '0');
  const following = follow(url);
  await following.printed(/following: lag/);
  const hasSizes = (...sizes) =>
    until(
      `the sizes are ${sizes}`,
      async () => `${[await inCashe(['DBSIZE']), await inCashe(['DBSIZE'], 1)]}` === `${sizes}`,
    );
  await redis.call('SWAPDB', '0', '1');
  await redis.call('SET', 'a', '1');
  await hasSizes(2, 1200);
  await redis.call('FLUSHDB');
  await hasSizes(1, 1200);
  await redis.call('FLUSHALL');
  await redis.call('SET', 'b', '2');
  expect(await following.stop('SIGINT')).toMatchObject({ code: 0 });
  await hasSizes(2, 0);
  expect(await inCashe(['MGET', 'own', 'a', 'b'])).toEqual(['1', null, '2']);
});

it('applies no write twice to a large key whose database is copied anew', async () => {
  const { redis, url } = await source();
  await redis.call('EVAL', "for n = 1, 2000 do redis.call('ZADD', 'zset', 0, n) end", '0');
  const following = follow(url);
  await following.printed(/following: lag/);
  const [increment, swap] = [
    ['ZINCRBY', 'zset', '1', '7'],
    ['SWAPDB', '0', '1'],
  ];
  await redis.call(...increment);
  await until('it is copied', () => inCashe(['ZCOUNT', 'zset', '1', '1']));
  await Promise.all(
    [['MULTI'], swap, swap, increment, ['EXEC']].map((args) => redis.call(...args)),
  );
  expect(await following.stop('SIGINT')).toMatchObject({ code: 0 });
  expect(await inCashe(['ZCOUNT', 'zset', '2', '2'])).toBe(1);
});

it.each([
  ['the default server', () => undefined],
  ['Redis 8', redis8],
])('copies only the changes of large keys from %s', async (_, command) => {
  const { redis, url } = await source({}, command());
  const run = (body) => redis.call('EVAL', `local r = redis.call ${body}`, '0');
  await run(`for n = 1, 3000 do
    local name = n .. string.rep('.', 30)
    r('RPUSH', 'waiting', name) r('RPUSH', 'done', name) r('SADD', 'set', name)
    r('ZADD', 'zset', n, name) r('HSET', 'hash', n, name) r('APPEND', 'text', name)
    r('XADD', 'events', '*', 'n', name)
  end r('XGROUP', 'CREATE', 'events', 'workers', 0)`);
  const step = `local n = r('INCR', 'counter')
    r('LPUSH', 'waiting', n, -n) r('RPOPLPUSH', 'waiting', 'active')
    r('LMOVE', 'active', 'done', 'LEFT', n % 3 == 0 and 'left' or 'right') r('RPUSH', 'done', n)
    r('RPOPLPUSH', 'done', 'done') r('LREM', 'waiting', 1, 3 - n) r('PEXPIRE', 'done', 5000000)
    r('SADD', 'set', n, -n) r('SPOP', 'set') r('SMOVE', 'set', 'other', n)
    r('ZINCRBY', 'zset', 4000.5, n) r('ZPOPMIN', 'zset') r('ZRANGESTORE', 'top', 'zset', 0, 2)
    r('HINCRBY', 'hash', 'count', 2) r('HDEL', 'hash', n % 99) r('HSET', 'hash', (n + 50) % 99, n)
    redis.pcall('HEXPIRE', 'hash', 5000, 'FIELDS', 1, 'count') r('APPEND', 'text', n)
    r('XADD', 'events', 'MAXLEN', '~', 2900, 'LIMIT', 500, '*', 'n', n)
    local read = r('XREADGROUP', 'GROUP', 'workers', n % 3, 'COUNT', 2, 'STREAMS', 'events', '>')
    r('XACK', 'events', 'workers', read[1][2][1][1]) return n`;
  const rounds = async (count) => {
    for (let left = count; left > 0; left--) {
      const least = await run(step);
      await until(
        'a round ends',
        async () => (await run(step)) && Number(await inCashe(['GET', 'counter'])) > least,
      );
    }
  };
  const following = follow(url);
  await following.printed(/following: lag/);
  await rounds(3);
  await redis.call('CONFIG', 'RESETSTAT');
  await rounds(4);
  expect(await redis.call('INFO', 'commandstats')).not.toMatch(/dump|hscan|xrange/);
  // As if they had expired here just before their renewal.
  await inCashe(['DEL', 'hash', 'text']);
  await rounds(2);
  expect(await following.stop('SIGINT')).toMatchObject({ code: 0 });
  for (const command of [
    ...['LRANGE waiting 0 -1', 'LRANGE done 0 -1', 'SORT set ALPHA', 'GET text', 'HLEN hash'],
    ...['ZRANGE zset 0 -1 WITHSCORES', 'XRANGE events - +', 'XPENDING events workers'],
    `HMGET hash count ${[...Array(99).keys()].join(' ')}`,
  ]) {
    const args = command.split(' ');
    const flat = (reply) => [reply].flat(3).map((item) => item?.text ?? item);
    const normalized = (reply) => (args[0] === 'SORT' ? flat(reply).sort() : flat(reply));
    expect(normalized(await inCashe(args))).toEqual(normalized(await redis.call(...args)));
  }
  expect(Math.ceil((await inCashe(['TTL', 'done'])) / 1000)).toBe(5);
  const fieldTtl = ['HTTL', 'hash', 'FIELDS', '1', 'count'];
  const [expected] = (await redis.callIfKnown(...fieldTtl)) ?? [-1];
  expect((await inCashe(fieldTtl))[0]).toBeCloseTo(expected, -3);
});

it('fails if the source has lost writes or forbids replication', async () => {
  const { redis, url } = await source({ 'repl-backlog-size': '16kb' });
  const failure = (code, part) => ({ code, text: expect.stringContaining(part) });
  const overtaken = follow(url);
  await overtaken.printed(/following: lag/);
  const overflow = Array.from({ length: 50 }, () => ['SET', 'k', 'x'.repeat(10_000)]);
  const writes = [['MULTI'], ['CLIENT', 'KILL', 'TYPE', 'replica'], ...overflow, ['EXEC']];
  await Promise.all(writes.map((args) => redis.call(...args)));
  expect(await overtaken.ended).toEqual(failure(3, 'repl-backlog-size'));

  await redis.call('ACL', 'SETUSER', 'default', '-psync');
  expect(await follow(url).ended).toEqual(failure(5, 'import without --follow'));
});
