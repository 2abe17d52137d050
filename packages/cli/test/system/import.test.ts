// Copies the keys of a real redis-server into a real node: with `cashe import`, from the running
// server and from its RDB file, and with DUMP and RESTORE.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { freePorts, waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';
import { unitOf } from '@cashe/codec';
import { parseRedisUrl, RedisSource } from '@cashe/migration';
import { RestNodes } from '../../../server/test/frontends/rest/support/rest-nodes.js';
import { cashe as run } from '../support/command.js';
import { startRedis } from '../support/redis-server.js';

const PASSWORD = 'p@ss/word';
const nodes = new RestNodes();
const directory = mkdtempSync(join(tmpdir(), 'cashe-import-'));
const [cert, key] = [join(directory, 'cert.pem'), join(directory, 'key.pem')];
let [stopRedis, redis, cashe, endpoint, port, tlsPort] = [];

const urlOf = (scheme, at, password = PASSWORD) =>
  `${scheme}://:${encodeURIComponent(password)}@127.0.0.1:${at}`;
const importFrom = (...args) => run(['import', '--replace', `--endpoint=${endpoint}`, ...args]);
const inCashe = (args, database = 0) => cashe.commands.runUnit(unitOf(args), { database });

const dumpFile = join(directory, 'dump.rdb');
const sources = {
  'a running server': async () => urlOf('redis', port),
  'an RDB file': () => redis.call('SAVE').then(() => dumpFile),
};
const eachSource = it.each(Object.keys(sources));
const groupWrites = [
  ['XGROUP', 'CREATE', 'stream', 'workers', '0'],
  ['XREADGROUP', 'GROUP', 'workers', 'ada', 'COUNT', '1100', 'STREAMS', 'stream', '>'],
  ['XREADGROUP', 'GROUP', 'workers', 'bob', 'COUNT', '2', 'STREAMS', 'stream', '>'],
  ['XDEL', 'stream', '1-1'],
];

beforeAll(async () => {
  [port, tlsPort] = await freePorts(2);
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=redis';
  const output = ['-addext', 'subjectAltName=IP:127.0.0.1', '-out', cert, '-keyout', key];
  execFileSync('openssl', [...request.split(' '), ...output], { stdio: 'ignore' });
  const options = {
    port,
    databases: 20,
    requirepass: PASSWORD,
    'tls-port': tlsPort,
    'tls-cert-file': cert,
    'tls-key-file': key,
    'tls-auth-clients': 'no',
  };
  stopRedis = await startRedis(directory, options);
  redis = await RedisSource.open(parseRedisUrl(urlOf('redis', port)), 60_000);
  endpoint = (await nodes.one()).clientAddress;
  cashe = await connect({ endpoints: [endpoint], timeoutMs: 60_000 });
  await run(['config', 'set', 'cache.eviction', 'lru', `--endpoint=${endpoint}`]);
  await run(['config', 'set', 'cache.max_value_bytes', '16MiB', `--endpoint=${endpoint}`]);
  // On a loaded machine, a DUMP of such a value can exceed the default limit.
  await run(['config', 'set', 'cache.max_command_ms', '30000', `--endpoint=${endpoint}`]);
  // An imported key without a TTL must not get this default.
  await run(['config', 'set', 'cache.default_ttl_ms', '9000000', `--endpoint=${endpoint}`]);
});
beforeEach(async () => {
  await Promise.all([redis.call('FLUSHALL'), redis.call('SELECT', '0'), inCashe(['FLUSHALL'])]);
});
afterAll(async () => {
  redis?.close();
  await cashe?.close();
  await nodes.stopAll();
  await stopRedis?.();
  rmSync(directory, { recursive: true });
});

eachSource('copies every type with its TTL from %s, and can be repeated', async (source) => {
  const many = Array.from({ length: 6000 }, (_, at) => `${at}:\xff${'x'.repeat(at % 300)}`);
  const writes = [
    ['SET', '\xff\0', '\r\n\xfe', 'EX', '5000'],
    ['SET', '', ''],
    ['MSET', ...many.slice(0, 1200).flatMap((name) => [`k${name}`, name])],
    ['HSET', 'hash', ...many.flatMap((name) => [name, `${name}!`])],
    ['SADD', 'set', ...many],
    ['ZADD', 'zset', '-inf', 'least', ...many.flatMap((name, at) => [String(at / 7), name])],
    ['RPUSH', 'list', ...many, ...many.slice(0, 1000)],
    ['RPUSH', 'wide', ...['a', 'b', 'c'].map((letter) => letter.repeat(700_000))],
    ['EXPIRE', 'list', '7000'],
    ...many.slice(0, 2500).map((name, at) => ['XADD', 'stream', `${1 + (at >> 2)}-*`, 'f', name]),
    ['XSETID', 'stream', '9000-1'],
    ...groupWrites,
    ['XADD', 'drained', 'MAXLEN', '0', '77-7', 'f', 'v'],
    ['SELECT', '15'],
    ['SET', 'other', 'database'],
    ['SELECT', '0'],
  ];
  await Promise.all(writes.map((args) => redis.call(...args)));
  await inCashe(['SET', 'hash', 'replaced']);
  await inCashe(['SET', 'own', 'kept']);

  for (const _ of [1, 2]) {
    const done = await importFrom(await sources[source]());
    expect(done).toEqual({
      code: 0,
      text: expect.stringMatching(/^1210 keys imported, 0 skipped\n/),
    });
  }
  for (const args of [
    ['DBSIZE'],
    ['MGET', '\xff\0', '', ...many.slice(0, 1200).map((name) => `k${name}`)],
    ['HLEN', 'hash'],
    ['HMGET', 'hash', ...many],
    ['SCARD', 'set'],
    ['SMISMEMBER', 'set', ...many.slice(0, 4000)],
    ['ZRANGE', 'zset', '0', '-1'],
    ['LRANGE', 'list', '0', '-1'],
    ['LINDEX', 'wide', '2'],
    ['XRANGE', 'stream', '-', '+'],
    ['XPENDING', 'stream', 'workers'],
    ['XACK', 'stream', 'workers', '1-1', '276-1', '276-2'],
    ['TTL', 'hash'],
    ['TTL', ''],
  ]) {
    const expected = await redis.call(...args);
    expect(await inCashe(args)).toEqual(args[0] === 'DBSIZE' ? expected + 1 : expected);
  }
  expect(await cashe.commands.zmscore('zset', 'least')).toEqual([-Infinity]);
  expect(Number((await inCashe(['ZSCORE', 'zset', many[5]])).text)).toBe(5 / 7);
  expect(Math.ceil((await inCashe(['TTL', 'list'])) / 1000)).toBe(7);
  expect(Math.ceil((await inCashe(['TTL', '\xff\0'])) / 1000)).toBe(5);
  expect(await inCashe(['XADD', 'stream', '9000-*', 'f', 'v'])).toBe('9000-2');
  expect(await inCashe(['XADD', 'drained', '77-*', 'f', 'v'])).toBe('77-8');
  expect(await inCashe(['GET', 'other'], 15)).toBe('database');
});

eachSource('reports what it skips of %s, and leaves no part of a skipped key', async (source) => {
  const huge = 'x'.repeat(17 * 1024 * 1024);
  await Promise.all(
    [
      ['SET', 'huge\x1b[2J', huge],
      ['RPUSH', 'partly', 'small', huge],
      ['SET', 'k'.repeat(20_000), 'v'],
      ['XGROUP', 'CREATE', 'grouped', 'workers', '$', 'MKSTREAM'],
      ['SELECT', '17'],
      ['SET', 'far', 'v'],
    ].map((args) => redis.call(...args)),
  );
  const report = join(directory, 'report');
  const { code, text } = await importFrom(await sources[source](), `--report=${report}`);
  expect(readFileSync(report, 'utf8').match(/^database .*\tskipped: /gm)).toHaveLength(4);
  expect(text).toMatch(/^1 keys imported, 4 skipped\n/m);
  expect(text.match(/^1 skipped: .*cache\.max_value_bytes/gm)).toHaveLength(2);
  expect(text).toContain('database 0, key "huge\\u001b[2J"');
  expect(text).toMatch(/1 skipped: the key has over \d+ bytes/);
  expect(text).toContain('1 skipped: Cashe has databases 0 to 15\n  database 17');
  expect([code, await cashe.commands.keys('*')]).toEqual([1, ['grouped']]);
});

it('carries values of 16 MiB through imports, a backup, DUMP and RESTORE', async () => {
  const large = '0123456\xff'.repeat(2 * 1024 * 1024);
  await Promise.all([redis.call('SET', 'a', large), redis.call('RPUSH', 'b', 'small', large)]);
  const backup = join(directory, 'backup');
  const steps = [
    ...Object.values(sources).map((source) => async () => ['import', await source()]),
    async () => {
      expect((await run(['backup', backup, `--endpoint=${endpoint}`])).code).toBe(0);
      return ['restore', backup];
    },
  ];
  for (const step of steps) {
    const args = await step();
    await inCashe(['FLUSHALL']);
    expect(await run([...args, `--endpoint=${endpoint}`])).toMatchObject({ code: 0 });
    const found = [await inCashe(['GET', 'a']), await inCashe(['LINDEX', 'b', '1'])];
    expect(found.map((value) => value === large)).toEqual([true, true]);
  }
  await inCashe(['RESTORE', 'c', '0', await redis.call('DUMP', 'b')]);
  await redis.call('RESTORE', 'c', '0', await inCashe(['DUMP', 'c']));
  expect((await redis.call('LINDEX', 'c', '1')) === large).toBe(true);
});

it('restores the dumps of Redis, and Redis restores its own', async () => {
  const many = Array.from({ length: 1200 }, (_, at) => `${at % 2 ? '\xff'.repeat(at) : ''}${at}`);
  const writes = [
    ['SET', 'string', 'ab'.repeat(20_000)],
    ['RPUSH', 'list', ...many],
    ['SADD', 'set', '1', '-70000'],
    ['HSET', 'hash', ...many],
    ['ZADD', 'zset', '-inf', 'a', '0.1', 'b'],
    ...many.map((name, at) => ['XADD', 'stream', `${1 + (at >> 2)}-*`, at % 5 ? 'f' : name, name]),
    ['XADD', 'stream', '18446744073709551615-0', 'f', 'v'.repeat(20_000)],
    ...groupWrites,
  ];
  await Promise.all(writes.map((args) => redis.call(...args)));
  const reads = [
    ['GET', 'string'],
    ['LRANGE', 'list', '0', '-1'],
    ['SMISMEMBER', 'set', '1', '-70000', '2'],
    ['HMGET', 'hash', ...many],
    ['ZRANGE', 'zset', '0', '-1', 'WITHSCORES'],
    ['XREVRANGE', 'stream', '+', '-'],
    ['XPENDING', 'stream', 'workers'],
    ['XINFO', 'GROUPS', 'stream'],
  ];
  const readAll = () => Promise.all(reads.map((args) => redis.call(...args)));
  const expected = await readAll();
  for (const key of new Set(reads.map((args) => args[args[0] === 'XINFO' ? 2 : 1]))) {
    const restored = await inCashe(['RESTORE', key, '0', await redis.call('DUMP', key)]);
    expect(restored).toMatchObject({ text: 'OK' });
    await redis.call('RESTORE', key, '0', await inCashe(['DUMP', key]), 'REPLACE');
  }
  expect(await readAll()).toEqual(expected);
  expect(await inCashe(reads[5])).toEqual(expected[5]);
});

it('names what it cannot hold of a file of Redis 8, also when it is compressed', async () => {
  const file = join(directory, 'export.gz');
  const fixture = join(__dirname, '../../../../test/fixtures/rdb/redis-8.8.rdb');
  writeFileSync(file, gzipSync(readFileSync(fixture)));
  const { code, text } = await importFrom(file);
  expect([code, text]).toEqual([1, expect.stringMatching(/^20 keys imported, 2 skipped\n/)]);
  expect(text).not.toContain('hash fields');
  expect(text).toContain('vectorset is not supported\n  database 3, key "vectors"');
  expect(await inCashe(['GET', 'last'], 3)).toBe('value');
});

eachSource('copies the function libraries of %s', async (source) => {
  const origin = `function() return '${source}' end`;
  const code = `#!lua name=lib\nredis.register_function('origin', ${origin})`;
  await redis.call('FUNCTION', 'LOAD', code);
  const done = await importFrom(await sources[source]());
  await redis.call('FUNCTION', 'FLUSH');
  expect(done).toEqual({ code: 0, text: expect.stringContaining('1 function libraries imported') });
  expect(await inCashe(['FCALL', 'origin', '0'])).toBe(source);
});

it.each(['yes', 'no'])('replays an AOF with aof-use-rdb-preamble %s', async (preamble) => {
  const folder = join(directory, 'appendonlydir');
  const rewritten = () =>
    waitUntil('the AOF is rewritten', 60_000, async () => {
      const info = await redis.call('INFO', 'persistence');
      return !/aof_rewrite_(in_progress|scheduled):1/.test(info) || undefined;
    });
  const all = (writes) => Promise.all(writes.map((args) => redis.call(...args)));
  await all([
    ['MSET', 'balance', 'old', 'gone', '1'],
    ['XADD', 'stream', '1-1', 'f', 'v'],
    ['CONFIG', 'SET', 'aof-use-rdb-preamble', preamble, 'aof-timestamp-enabled', 'yes'],
    ['CONFIG', 'SET', 'appendfsync', 'always', 'appendonly', 'yes'],
  ]);
  await rewritten();
  await all([
    ['SET', 'balance', 'new', 'EX', '5000'],
    ['DEL', 'gone'],
    ['RPUSH', 'long', ...Array.from({ length: 3000 }, (_, at) => `${at}`.padEnd(500))],
    ['XADD', 'stream', '2-1', 'f', 'v'],
    ...groupWrites,
    ['EVAL', "redis.call('SET', 'kept', 1, 'PX', 1) redis.call('PERSIST', 'kept')", '0'],
    ['SELECT', '3'],
    ['SET', 'flushed', '1'],
    ['FLUSHDB'],
    ['INCR', 'counter'],
    ['EVAL', "redis.call('INCR', 'counter') redis.call('INCR', 'counter')", '0'],
  ]);
  await redis.call('CONFIG', 'SET', 'appendonly', 'no');
  await inCashe(['SET', 'own', 'kept'], 3);
  const [base, increment] = ['.base.', '.incr.'].map((kind) =>
    join(
      folder,
      readdirSync(folder).findLast((name) => name.includes(kind)),
    ),
  );
  const single = join(directory, 'single.aof');
  const whole = Buffer.concat([readFileSync(base), readFileSync(increment)]);
  writeFileSync(single, whole);
  for (const source of [folder, base, single]) {
    expect(await importFrom(source)).toEqual({ code: 0, text: '5 keys imported, 0 skipped\n' });
    expect(await inCashe(['LLEN', 'long'])).toBe(3000);
    expect(await inCashe(['MGET', 'balance', 'gone', 'kept'])).toEqual(['new', null, '1']);
    expect(await inCashe(['MGET', 'counter', 'own', 'flushed'], 3)).toEqual(['3', 'kept', null]);
    expect(Math.ceil((await inCashe(['TTL', 'balance'])) / 1000)).toBe(5);
    expect(await inCashe(['XPENDING', 'stream', 'workers'])).toEqual([
      2,
      '1-1',
      '2-1',
      [['ada', '2']],
    ]);
  }
  writeFileSync(single, whole.subarray(0, -3));
  expect(await importFrom(single)).toEqual({ code: 1, text: expect.stringContaining('cut short') });
  expect(await inCashe(['GET', 'counter'], 3)).toBe('1');
  writeFileSync(single, whole.toString('latin1').replace('$3\r\nnew', '$2\r\nnew'), 'latin1');
  expect(await importFrom(single)).toEqual({
    code: 5,
    text: expect.stringContaining('is damaged'),
  });
  expect(await importFrom(directory)).toEqual({ code: 2, text: expect.stringContaining('no AOF') });
  if (preamble === 'no') return;
  writeFileSync(single, readFileSync(base));
  expect(await importFrom(single)).toEqual({
    code: 1,
    text: expect.stringContaining('base of an'),
  });
});

it('imports nothing from a damaged file', async () => {
  await redis.call('MSET', 'a', 'first value', 'b', 'second value');
  const whole = readFileSync(await sources['an RDB file'](), 'latin1');
  for (const [content, error] of [
    [whole.replace('second', 'sec0nd'), 'is damaged: its checksum does not match'],
    [whole.slice(0, -12), 'is truncated'],
    [gzipSync(whole).toString('latin1').slice(0, -12), 'is damaged gzip data'],
    ['cashe backup 2\n', 'use cashe restore'],
  ]) {
    writeFileSync(dumpFile, content, 'latin1');
    expect(await importFrom(dumpFile)).toEqual({ code: 5, text: expect.stringContaining(error) });
  }
  expect(await inCashe(['DBSIZE'])).toBe(0);
  expect((await importFrom('missing.rdb')).text).toContain('no such file');
});

it('reports that a cluster that is too small has evicted imported keys', async () => {
  const capacity = (keys) =>
    run(['config', 'set', 'cache.capacity', keys, `--endpoint=${endpoint}`]);
  await redis.call('MSET', ...Array.from({ length: 60 }, (_, at) => String(at)));
  await capacity('20');
  const done = await importFrom(urlOf('redis', port), '--evict');
  await capacity('1000000');
  expect(done).toEqual({ code: 1, text: expect.stringContaining('10 or more are gone: evicted') });
});

it('copies all primaries of a Redis Cluster, and names one that is down', async () => {
  const ports = await freePorts(4);
  const members = [];
  try {
    for (const at of [0, 1]) {
      const stop = await startRedis(directory, {
        port: ports[at],
        'cluster-port': ports[at + 2],
        'cluster-enabled': 'yes',
        'cluster-config-file': `nodes-${at}.conf`,
        'cluster-require-full-coverage': 'no',
        dbfilename: `none-${at}.rdb`,
      });
      const url = `redis://127.0.0.1:${ports[at]}`;
      members.push({ stop, url, redis: await RedisSource.open(parseRedisUrl(url), 60_000) });
      const slots = at === 0 ? ['0', '8191'] : ['8192', '16383'];
      await members[at].redis.call('CLUSTER', 'ADDSLOTSRANGE', ...slots);
    }
    const [first, second] = members;
    await first.redis.call('CLUSTER', 'MEET', '127.0.0.1', String(ports[1]), String(ports[3]));
    for (const member of members) {
      await waitUntil('the cluster is formed', 60_000, async () => {
        const info = await member.redis.call('CLUSTER', 'INFO');
        return /state:ok.*assigned:16384/s.test(info) || undefined;
      });
    }
    await Promise.all([first.redis.call('SET', 'b', '1'), second.redis.call('SET', 'a', '2')]);
    expect(await importFrom(first.url)).toEqual({ code: 0, text: '2 keys imported, 0 skipped\n' });
    expect(await inCashe(['MGET', 'a', 'b'])).toEqual(['2', '1']);
    const load = ({ redis: primary }, name, result) => {
      const code = `redis.register_function('${name}', function() return ${result} end)`;
      return primary.call('FUNCTION', 'LOAD', 'REPLACE', `#!lua name=${name}\n${code}`);
    };
    await Promise.all([load(first, 'both', 1), load(second, 'both', 1)]);
    await Promise.all([load(first, 'one', 1), load(second, 'two', 2)]);
    const all = '2 keys imported, 0 skipped\n3 function libraries imported\n';
    expect(await importFrom(first.url)).toEqual({ code: 0, text: all });
    await load(second, 'both', 2);
    const conflict = expect.stringContaining('another version of the function library both');
    expect(await importFrom(first.url)).toEqual({ code: 1, text: conflict });
    await second.stop();
    const text = expect.stringContaining('left out:\n  the keys of slots 8192-16383: Redis at');
    expect(await importFrom(first.url)).toEqual({ code: 1, text });
  } finally {
    for (const member of members) member.redis.close();
    await Promise.all(members.map(({ stop }) => stop()));
  }
});

it('copies one database over TLS, only with a trusted certificate', async () => {
  await Promise.all([redis.call('SET', 'a', '1'), redis.call('SELECT', '2')]);
  await redis.call('SET', 'b', '2');
  const url = `${urlOf('rediss', tlsPort)}/2`;
  expect(await importFrom(url)).toEqual({ code: 3, text: expect.stringMatching(/certificate/) });
  expect((await importFrom(url, `--redis-ca=${cert}`)).code).toBe(0);
  expect([await inCashe(['GET', 'a']), await inCashe(['GET', 'b'], 2)]).toEqual([null, '2']);
});

it('reports a rejected login without the password', async () => {
  const { code, text } = await importFrom(urlOf('redis', port, 'hunter2'));
  expect([code, text.includes('WRONGPASS'), text.includes('hunter2')]).toEqual([5, true, false]);
  expect((await importFrom(`redis://127.0.0.1:${port}`)).text).toContain('NOAUTH');
});

eachSource('predicts without a cluster what the keys of %s count', async (source) => {
  const ids = Array.from({ length: 20_000 }, (_, at) => String(100_000_000 + 977 * at));
  const long = ids.map((id) => id.padEnd(90, 'x'));
  const writes = [
    ['SET', 'string', 'v'.repeat(5_000_000), 'EX', '5000'],
    ['SADD', 'ids', ...ids.slice(0, 400)],
    ['HSET', 'hash', ...long.flatMap((name) => [name, '1'])],
    ['ZADD', 'zset', ...long.flatMap((name, at) => [String(at), name])],
    ['RPUSH', 'list', ...long],
    ...long
      .slice(0, 2000)
      .map((name, at) => ['XADD', 'stream', `${1 + at}-1`, 'f', name.repeat(9)]),
    ...groupWrites,
    ['SELECT', '17'],
    ['SET', 'beyond', 'the databases'],
  ];
  await Promise.all(writes.map((args) => redis.call(...args)));
  const from = await sources[source]();

  const { code, text } = await run(['import', '--dry-run', `--endpoint=${endpoint}`, from]);
  expect([code, await inCashe(['DBSIZE'])]).toEqual([1, 0]);
  expect(text).toMatch(/^6 keys to import, 1 skipped\n/);
  expect(text).toMatch(/\n {2}set: 2 KiB\ncontainer per node: at least 3\d\d MiB, or 3\d\d MiB/);
  expect(text).toContain('cache.max_value_bytes needed: 5 MiB');

  await importFrom(from);
  const names = ['string', 'ids', 'hash', 'zset', 'list', 'stream'];
  const sizes = await Promise.all(names.map((name) => inCashe(['MEMORY', 'USAGE', name])));
  const predicted = Number(/\((\d+) bytes\)/.exec(text)[1]);
  expect(predicted / sizes.reduce((sum, size) => sum + size)).toBeCloseTo(1, 3);
});
