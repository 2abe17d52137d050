// Moves hashes with field TTLs between a real node and Redis 8 or Valkey 9, in every way.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts, waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';
import { unitOf } from '@cashe/codec';
import { parseRedisUrl, RedisSource } from '@cashe/migration';
import { RestNodes } from '../../../server/test/frontends/rest/support/rest-nodes.js';
import { cashe as run } from '../support/command.js';
import { redis8, startRedis } from '../support/redis-server.js';

const nodes = new RestNodes();
const cleanups = [];
const names = Array.from({ length: 2500 }, (_, at) => `\xff${at}`);
const sizes = { small: 5, large: names.length };
const succeeded = { code: 0, text: expect.any(String) };
let [cashe, endpoint, directory] = [];

const inCashe = (...args) => cashe.commands.runUnit(unitOf(args));
const cli = (...args) => run([...args, `--endpoint=${endpoint}`]);
const until = (what, check) => waitUntil(what, 60_000, async () => (await check()) || undefined);

/** A field's TTL is its index in hours, modulo 4. */
async function fill(call) {
  for (const [key, size] of Object.entries(sizes)) {
    await call('HSET', key, ...names.slice(0, size).flatMap((name) => [name, `${name}!`]));
    for (const hours of [1, 2, 3]) {
      const some = names.slice(0, size).filter((_, at) => at % 4 === hours);
      await call('HEXPIRE', key, `${hours * 3600}`, 'FIELDS', `${some.length}`, ...some);
    }
  }
}

async function expectFilled(call) {
  for (const [key, size] of Object.entries(sizes)) {
    const some = names.slice(0, size);
    expect(await call('HLEN', key)).toBe(size);
    expect(await call('HMGET', key, ...some)).toEqual(some.map((name) => `${name}!`));
    const ttls = await call('HTTL', key, 'FIELDS', `${size}`, ...some);
    expect(ttls.map((ttl) => (ttl < 0 ? ttl : Math.round(ttl / 3600)))).toEqual(
      some.map((_, at) => at % 4 || -1),
    );
  }
}

async function start(server, options = {}) {
  const [port] = await freePorts(1);
  const command = server === 'Redis' ? redis8() : 'valkey-server';
  cleanups.push(await startRedis(directory, { port, ...options }, command));
  const url = `redis://127.0.0.1:${port}`;
  const redis = await RedisSource.open(parseRedisUrl(url), 60_000);
  cleanups.push(() => redis.close());
  return { url, call: (...args) => redis.call(...args) };
}

beforeAll(async () => {
  endpoint = (await nodes.one()).clientAddress;
  cashe = await connect({ endpoints: [endpoint], timeoutMs: 60_000 });
});
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'cashe-field-ttls-'));
  return inCashe('FLUSHALL');
});
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  rmSync(directory, { recursive: true });
});
afterAll(async () => {
  await cashe?.close();
  await nodes.stopAll();
});

describe.each(['Redis', 'Valkey'])('%s', (server) => {
  it('is imported while it runs, from its RDB file and from its AOF', async () => {
    const { url, call } = await start(server, { appendonly: 'yes', appendfsync: 'always' });
    const imports = async (source) => {
      await inCashe('FLUSHALL');
      expect(await cli('import', source)).toEqual(succeeded);
      await expectFilled(inCashe);
      expect(await inCashe('DBSIZE')).toBe(2);
    };
    await fill(call);
    await call('HSETEX', 'brief', 'PX', '300', 'FIELDS', '1', 'field', 'value');
    await call('SAVE');
    await until('the field expires', async () => (await call('EXISTS', 'brief')) === 0);
    const aof = join(directory, 'appendonlydir');
    for (const source of [url, join(directory, 'dump.rdb'), aof]) await imports(source);
    await call('BGREWRITEAOF');
    await until('the AOF is rewritten', async () =>
      /aof_rewrite_in_progress:0/.test(await call('INFO')),
    );
    await imports(aof);
  });

  it('is followed', async () => {
    const { url, call } = await start(server, { 'repl-diskless-sync-delay': 0 });
    const copied = async (key) => {
      await call('HSETEX', key, 'EX', '5000', 'FIELDS', '1', 'field', 'value');
      await until(`${key} is copied`, () => inCashe('EXISTS', key));
    };
    const args = ['import', '--follow', '--replace', url, `--endpoint=${endpoint}`];
    const child = spawn(process.execPath, [join(__dirname, '../../bin/cashe.mjs'), ...args]);
    cleanups.push(() => child.kill('SIGKILL') && once(child, 'close'));
    await copied('first');
    await fill(call);
    // The second key belongs to a later round of copies than the hashes.
    for (const key of ['second', 'third']) await copied(key);
    await expectFilled(inCashe);
  });

  it('writes dumps that Cashe restores', async () => {
    const { call } = await start(server);
    await fill(call);
    for (const key of Object.keys(sizes))
      await inCashe('RESTORE', key, '0', await call('DUMP', key));
    await expectFilled(inCashe);
  });

  it('loads an export', async () => {
    await fill(inCashe);
    await inCashe('XADD', 'stream', '1-1', 'field', 'value');
    const flags = server === 'Valkey' ? ['--valkey'] : [];
    expect(await cli('export', join(directory, 'dump.rdb'), ...flags)).toEqual(succeeded);
    await expectFilled((await start(server)).call);
  });
});

it('writes dumps that Redis restores', async () => {
  const { call } = await start('Redis');
  await fill(inCashe);
  for (const key of Object.keys(sizes)) await call('RESTORE', key, '0', await inCashe('DUMP', key));
  await expectFilled(call);
});

it('names the hashes whose TTLs an export for Redis 7.2 lacks', async () => {
  await fill(inCashe);
  expect(await cli('export', join(directory, 'dump.rdb'), '--redis-version=7.2')).toEqual({
    code: 1,
    text: expect.stringContaining('2 hashes exported without the TTLs of their fields'),
  });
  expect(await (await start('Valkey')).call('HLEN', 'large')).toBe(sizes.large);
});

it('restores a backup without the fields that have expired since', async () => {
  const file = join(directory, 'backup');
  await fill(inCashe);
  for (const key of ['large', 'brief'])
    await inCashe('HSETEX', key, 'PX', '1500', 'FIELDS', '1', 'field', 'value');
  await inCashe('SET', 'later', '', 'PX', '2000');
  expect(await cli('backup', file)).toEqual(succeeded);
  await until('the fields expire', async () => (await inCashe('EXISTS', 'later')) === 0);
  await inCashe('FLUSHALL');
  expect(await cli('restore', file)).toEqual({
    code: 0,
    text: expect.stringContaining('2 entries restored'),
  });
  await expectFilled(inCashe);
});
