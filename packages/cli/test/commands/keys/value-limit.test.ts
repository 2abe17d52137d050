// A value at the limit of cache.max_value_bytes, through every interface of three nodes.
import { createHash, randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { freePorts } from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { GetRequest, KVClient, SetRequest } from '@cashe/proto';
import { startNode } from '@cashe/server';
import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { runHere } from '../../../src/main.js';
import { fakeIo } from '../../support/io.js';

const limit = 8 * 1024 * 1024;
const value = randomBytes(limit);
const digest = (bytes) => createHash('sha256').update(bytes).digest('hex');
const directory = mkdtempSync(join(tmpdir(), 'cashe-value-limit-'));
const ignore = () => undefined;
const log = { error: ignore, info: ignore, debug: ignore, warn: ignore };
let nodes = [];
let founders = [];
let client: Cashe<'bytes'>;

async function start(maxValueBytes) {
  nodes = await Promise.all(
    founders.map(({ id }) => {
      const dataDir = join(directory, id);
      return startNode({ id, founders, dataDir, rest: '127.0.0.1:0', maxValueBytes, log });
    }),
  );
  await Promise.all(nodes.map((node) => node.ready));
}

const stop = () => Promise.all(nodes.map((node) => node.stop()));

async function cli(node, args, stdin) {
  const io = fakeIo({ stdin });
  const code = await runHere([...args, `--endpoint=${node.clientAddress}`, '--timeout=60000'], io);
  return { code, out: Buffer.from(io.out.join(''), 'latin1'), error: io.errorLines.join('\n') };
}

beforeAll(async () => {
  const addresses = (await freePorts(6)).map((port) => `127.0.0.1:${port}`);
  founders = ['a', 'b', 'c'].map((id, at) => ({
    id,
    client: addresses[at],
    raft: addresses[at + 3],
  }));
  await start(limit);
  const endpoints = addresses.slice(0, 3);
  client = await connect({
    endpoints,
    values: 'bytes',
    timeoutMs: 60_000,
    connectTimeoutMs: 60_000,
  });
});

afterAll(async () => {
  await client?.close();
  await stop();
  rmSync(directory, { recursive: true, force: true });
});

it('stores, watches and returns 8 MiB through the SDK, and rejects one more byte', async () => {
  const watch = client.watch({ key: 'sdk' });
  await watch.ready;
  await client.set('sdk', value);
  expect(digest(await client.get('sdk'))).toBe(digest(value));
  for await (const event of watch) {
    expect(digest(event.value)).toBe(digest(value));
    break;
  }
  await expect(client.set('sdk', Buffer.alloc(limit + 1))).rejects.toMatchObject({
    code: 'TOO_LARGE',
    message: expect.stringContaining(String(limit)),
  });
});

it.each([0, 1, 2])('stores and returns 8 MiB through gRPC at node %i', async (at) => {
  const options = { 'grpc.max_receive_message_length': -1, 'grpc.enable_http_proxy': 0 };
  const kv = new KVClient(nodes[at].clientAddress, credentials.createInsecure(), options);
  const call = (method, request) =>
    promisify(kv[method]).call(kv, request, { deadline: Date.now() + 60_000 });
  try {
    await call('set', SetRequest.fromPartial({ key: 'grpc', value }));
    const response = await call('get', GetRequest.fromPartial({ key: 'grpc' }));
    expect(digest(response.value)).toBe(digest(value));
  } finally {
    kv.close();
  }
});

it('stores and returns 8 MiB through REST, and rejects one more byte', async () => {
  const url = (at) => `http://${nodes[at].restAddress}/v1/keys/rest`;
  expect((await fetch(url(0), { method: 'PUT', body: value })).ok).toBe(true);
  expect(digest(Buffer.from(await (await fetch(url(1))).arrayBuffer()))).toBe(digest(value));
  expect((await fetch(url(2), { method: 'PUT', body: Buffer.alloc(limit + 1) })).status).toBe(413);
});

it('stores and returns 8 MiB through the CLI', async () => {
  expect(await cli(nodes[1], ['set', 'cli'], value)).toMatchObject({ code: 0, error: '' });
  expect(digest((await cli(nodes[2], ['get', 'cli'])).out)).toBe(digest(value));
  expect(await cli(nodes[0], ['config', 'set', 'cache.max_value_bytes', '1GiB'])).toMatchObject({
    code: 2,
    error: expect.stringContaining('must be a number of bytes'),
  });
});

it('keeps a large value after a restart with a lower limit', async () => {
  await client.set('restart', value);
  await stop();
  await start(1024);
  await expect(client.set('restart', value)).rejects.toThrow('1024');
  expect(digest((await cli(nodes[0], ['get', 'restart'])).out)).toBe(digest(value));
});
