// What someone who comes from Redis tries first either works, or the error says what to do instead.
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@cashe/client';
import { ignoredVariableHint } from '@cashe/client/url';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { RestNodes } from '../../../server/test/frontends/rest/support/rest-nodes.js';
import { cashe } from '../support/command.js';

const directory = mkdtempSync(join(tmpdir(), 'cashe-habits-'));
const nodes = new RestNodes();
let endpoint = '';

beforeAll(async () => {
  endpoint = `--endpoint=${(await nodes.one()).clientAddress}`;
});
afterAll(async () => {
  await nodes.stopAll();
  rmSync(directory, { recursive: true });
});

const textOf = async (line) => (await cashe(line.replace('NODE', endpoint).split(' '))).text;

it.each([
  ['config print --port 6379', 'port 6379 serves HTTP, not Redis clients'],
  ['config print --listenaddr=:6379', 'use --redisaddr=:6379'],
  ['--maxmemory 256mb', 'use --max-bytes'],
  ['config print --max-bytes 256mb', 'max_bytes: 256MiB'],
  ['config print --max-bytes 2G', 'max_bytes: 1953125KiB'],
  ['config set maxmemory 256mb NODE', 'Cashe calls it cache.max_bytes'],
  ['config get maxmemory-policy NODE', 'Cashe calls it cache.eviction'],
  ['redis.conf', 'pass a YAML or JSON configuration file with --config'],
  ['hset key field value', 'use cashe exec HSET'],
  [
    'exec info NODE',
    'INFO works only on the Redis port (--redisaddr): use redis-cli, or cashe status',
  ],
  [
    'status --endpoint=redis://:secret@localhost',
    "is a Redis URL, but this client uses a node's gRPC",
  ],
])('cashe %s', async (line, advice) => {
  expect(await textOf(line)).toContain(advice);
});

it('names the type of a collection in get, and deletes with del', async () => {
  await textOf('exec HSET user name Ada NODE');
  expect(await textOf('get user NODE')).toContain('holds a hash; read it with cashe exec HGETALL');
  expect((await cashe(['del', 'user', endpoint])).code).toBe(0);
  expect((await cashe(['has', 'user', endpoint])).code).toBe(1);
});

it("recognizes Redis's files", async () => {
  const file = join(directory, 'file');
  writeFileSync(file, '# Redis\nbind ::1\nrequirepass hunter2\ndaemonize no\nmaxmemory 1gb\n');
  const text = await textOf(`--config=${file}`);
  expect(text).toMatch(/is a redis\.conf.*for maxmemory use --max-bytes; for requirepass use/);
  expect(text).not.toContain('hunter2');
  writeFileSync(file, `REDIS0011\xfa${'x'.repeat(30)}`, 'latin1');
  expect(await textOf(`restore ${file} NODE`)).toContain('an RDB file; use cashe import');
});

it('suspects a Redis port before TLS', async () => {
  const redis = createServer((socket) => {
    socket.on('error', () => undefined);
    socket.once('data', () => socket.end("-ERR unknown command 'PRI'\r\n"));
  });
  await once(redis.listen(0, '127.0.0.1'), 'listening');
  const text = await textOf(`status --endpoint=127.0.0.1:${redis.address().port}`);
  redis.close();
  expect(text).toMatch(/it may be a Redis or HTTP port.*check --endpoint\n$/);
  await expect(connect('redis://localhost')).rejects.toThrow('is a Redis URL');
});

it('mentions REDIS_URL only if the default address was used in its place', () => {
  const variables = { REDIS_URL: 'redis://cache' };
  expect(ignoredVariableHint(['localhost:3000'], variables)).toContain('REDIS_URL is ignored');
  expect(ignoredVariableHint(['cache:3000'], variables)).toBe('');
  expect(ignoredVariableHint(['localhost:3000'], {})).toBe('');
});
