// Copies the keys of a real redis-server into a real node with `cashe import`.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '@cashe/bench';
import { connect } from '@cashe/client';
import { unitOf } from '@cashe/codec';
import { RestNodes } from '../../../server/test/frontends/rest/support/rest-nodes.js';
import { RedisSource } from '../../src/commands/import/redis-source.js';
import { parseRedisUrl } from '../../src/commands/import/redis-url.js';
import { cashe as run } from '../support/command.js';

const PASSWORD = 'p@ss/word';
const nodes = new RestNodes();
const directory = mkdtempSync(join(tmpdir(), 'cashe-import-'));
const [cert, key] = [join(directory, 'cert.pem'), join(directory, 'key.pem')];
let [server, redis, cashe, endpoint, port, tlsPort] = [];

const urlOf = (scheme, at, password = PASSWORD) =>
  `${scheme}://:${encodeURIComponent(password)}@127.0.0.1:${at}`;
const importFrom = (...args) => run(['import', `--endpoint=${endpoint}`, ...args]);
const inCashe = (args, database = 0) => cashe.commands.runUnit(unitOf(args), { database });

beforeAll(async () => {
  [port, tlsPort] = await freePorts(2);
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=redis';
  const output = ['-addext', 'subjectAltName=IP:127.0.0.1', '-out', cert, '-keyout', key];
  execFileSync('openssl', [...request.split(' '), ...output], { stdio: 'ignore' });
  const options = {
    bind: '127.0.0.1',
    port,
    save: '',
    databases: 20,
    requirepass: PASSWORD,
    'tls-port': tlsPort,
    'tls-cert-file': cert,
    'tls-key-file': key,
    'tls-auth-clients': 'no',
  };
  const args = Object.entries(options).flatMap(([name, value]) => [`--${name}`, String(value)]);
  server = spawn('redis-server', args, { cwd: directory });
  await new Promise((resolve, reject) => {
    let log = '';
    server.once('error', reject).once('close', () => reject(new Error(log)));
    server.stdout.on('data', (text) => {
      log += text;
      if (log.includes('Ready to accept connections')) resolve(undefined);
    });
  });
  redis = await RedisSource.open(parseRedisUrl(urlOf('redis', port)), 60_000);
  endpoint = (await nodes.one()).clientAddress;
  cashe = await connect({ endpoints: [endpoint], timeoutMs: 60_000 });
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
  if (server?.kill()) await once(server, 'close');
  rmSync(directory, { recursive: true });
});

it('copies every type with its TTL, and can be repeated', async () => {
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
    ['XADD', 'drained', 'MAXLEN', '0', '77-7', 'f', 'v'],
    ['SELECT', '15'],
    ['SET', 'other', 'database'],
    ['SELECT', '0'],
  ];
  await Promise.all(writes.map((args) => redis.call(...args)));
  await inCashe(['SET', 'hash', 'replaced']);
  await inCashe(['SET', 'own', 'kept']);

  for (const _ of [1, 2]) {
    const done = await importFrom(urlOf('redis', port));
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

it('reports what it skips, and leaves no part of a skipped key', async () => {
  const huge = 'x'.repeat(2 * 1024 * 1024);
  await Promise.all(
    [
      ['SET', 'huge\x1b[2J', huge],
      ['RPUSH', 'partly', 'small', huge],
      ['SET', 'k'.repeat(2000), 'v'],
      ['XGROUP', 'CREATE', 'grouped', 'workers', '$', 'MKSTREAM'],
      ['SELECT', '17'],
      ['SET', 'far', 'v'],
    ].map((args) => redis.call(...args)),
  );
  const { code, text } = await importFrom(urlOf('redis', port));
  expect(text).toMatch(/^1 keys imported, 4 skipped\n/m);
  expect(text).toContain('2 skipped: a value or element is too large');
  expect(text).toContain('database 0, key "huge\\u001b[2J"');
  expect(text).toContain('1 skipped: the key has over 1024 bytes');
  expect(text).toContain('1 skipped: Cashe has databases 0 to 15\n  database 17');
  expect(text).toContain('consumer groups are not supported\n  database 0, key "grouped"');
  expect([code, await cashe.commands.keys('*')]).toEqual([1, ['grouped']]);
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
