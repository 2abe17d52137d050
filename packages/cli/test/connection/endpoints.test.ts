// Commands work through the endpoints they are given. The real nodes here advertise a client
// address that accepts connections and never responds.
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from '@cashe/client';
import { startNode } from '@cashe/server';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { until } from '../../../server/test/support/until.js';
import { callOptions } from '../../src/connection/call-options.js';
import { runHere } from '../../src/main.js';
import { cashe } from '../support/command.js';
import { fakeIo } from '../support/io.js';

const directory = mkdtempSync(join(tmpdir(), 'cashe-endpoints-'));
const file = join(directory, 'backup');
const sockets = [];
const servers = [];
const nodes = [];
const keyCount = 2_000;
let follower = '';

async function silentAddress() {
  const server = createServer((socket) => sockets.push(socket.on('error', () => undefined)));
  servers.push(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${server.address().port}`;
}

/** Returns the address that the node really listens on. */
async function start(id, options = {}) {
  const reserved = createServer();
  await once(reserved.listen(0, '127.0.0.1'), 'listening');
  const listen = `127.0.0.1:${reserved.address().port}`;
  const advertise = await silentAddress();
  await once(reserved.close(), 'close');
  const dataDir = join(directory, id);
  const raftListen = '127.0.0.1:0';
  const node = await startNode({ id, listen, raftListen, advertise, dataDir, ...options });
  nodes.push(node);
  await node.ready;
  return listen;
}

const via = (endpoint, ...args) => cashe([...args, `--endpoint=${endpoint}`, '--timeout=60000']);

beforeAll(async () => {
  const leader = await start('a');
  follower = await start('b', { join: leader });
  const client = await connect({
    endpoints: [follower],
    timeoutMs: 60_000,
    connectTimeoutMs: 60_000,
  });
  const value = 'x'.repeat(1_000);
  await client.setMany(Array.from({ length: keyCount }, (_, at) => [`k${at}`, value]));
  await client.close();
  expect(await via(follower, 'backup', file)).toEqual({
    code: 0,
    text: expect.stringContaining(`${keyCount} entries saved`),
  });
});
afterAll(async () => {
  for (const socket of sockets) socket.destroy();
  for (const server of servers) server.close();
  await Promise.all(nodes.map((node) => node.stop()));
  rmSync(directory, { recursive: true });
});

describe('through a follower, with unreachable advertised addresses', () => {
  it('status shows every member', async () => {
    const { text } = await via(follower, 'status', '--json');
    expect(JSON.parse(text).map(({ nodeId, error }) => [nodeId, error])).toEqual([
      ['a', undefined],
      ['b', undefined],
    ]);
  });

  it('restore writes every entry', async () => {
    expect(await via(follower, 'restore', file, '--replace')).toEqual({
      code: 0,
      text: `${keyCount} entries restored\n${keyCount} existing keys replaced\n`,
    });
  });
});

it('reads a token file for each connection, and keeps the last token if it is gone', () => {
  const tokenFile = join(directory, 'token');
  writeFileSync(tokenFile, 'old\n');
  const { token } = callOptions({ tokenFile });
  writeFileSync(tokenFile, 'new\n');
  expect(token()).toBe('new');
  rmSync(tokenFile);
  expect(token()).toBe('new');
});

describe('a URL', () => {
  it('is accepted by --endpoint', async () => {
    expect((await via(`cashe://${follower}`, 'has', 'k1')).code).toBe(0);
  });

  it('in CASHE_URL gives endpoints, TLS and token, unless flags override it', () => {
    const url = 'cashes://:secret@a:1,b';
    expect(callOptions({}, url)).toMatchObject({
      endpoints: ['a:1', 'b:3000'],
      tls: true,
      token: 'secret',
    });
    expect(callOptions({ token: 'own' }, url).token).toBe('own');
    expect(callOptions({ endpoint: ['c:1'] }, url)).toMatchObject({
      endpoints: ['c:1'],
      tls: undefined,
      token: undefined,
    });
  });

  it('that is malformed is a usage error that does not show the token', async () => {
    const { code, text } = await via('cashe://:secret@a:1/path', 'status');
    expect([code, text]).toEqual([2, expect.stringContaining('--endpoint has a path')]);
    expect(text).not.toContain('secret');
  });
});

it('set names the value limit of the cluster for input above 64 MiB', async () => {
  const io = fakeIo({ stdin: new Uint8Array(65 * 1024 * 1024) });
  expect(await runHere(['set', 'k', `--endpoint=${follower}`, '--timeout=60000'], io)).toBe(5);
  expect(io.errorLines).toEqual([expect.stringMatching(/\((16777216|67108864) bytes\)/)]);
});

describe('restore', () => {
  it.each([
    ['lru', 0, /^100 entries restored, 1900 were evicted/],
    [
      'noeviction',
      5,
      /^100 entries restored, 1900 were rejected\n.*will not fit.*\ncashe: key "k\d+" was rejected/,
    ],
  ])('reports what a small %s cache holds', async (eviction, code, text) => {
    const small = await start(eviction, { capacity: 100, eviction });
    expect(await via(small, 'restore', file)).toEqual({ code, text: expect.stringMatching(text) });
  });

  it.each([
    [0, 'it is empty'],
    [7, 'it is truncated: it ends at byte 7'],
    [5_000, 'it is truncated: it ends at byte 5000'],
    [-8, 'it is truncated'],
  ])('names a file that is cut at byte %d', async (length, message) => {
    const cut = join(directory, 'cut');
    writeFileSync(cut, readFileSync(file).subarray(0, length));
    expect(await via(follower, 'restore', cut)).toEqual({
      code: 5,
      text: expect.stringContaining(message),
    });
  });

  it.each([
    ['restore', '', 'is a directory'],
    ['backup', '', 'is a directory'],
    ['restore', 'missing', 'no such file'],
  ])('%s names a path that is no file', async (command, name, message) => {
    expect(await via(follower, command, join(directory, name))).toEqual({
      code: 2,
      text: expect.stringContaining(message),
    });
  });
});

describe('with several endpoints', () => {
  it('status and members pass over a node that has no leader', async () => {
    const [listen, raftListen] = ['127.0.0.1:0', '127.0.0.1:0'];
    const own = { id: 'lost', listen, raftListen, dataDir: join(directory, 'lost') };
    const lost = await startNode({ ...own, join: await silentAddress() });
    lost.ready.catch(() => undefined);
    nodes.push(lost);
    const endpoints = [lost.clientAddress, follower].map((one) => `--endpoint=${one}`);
    // A busy machine can miss the moment that status gives the other endpoints.
    for (const command of ['status', 'members']) {
      await until(async () => {
        const { text } = await cashe([command, ...endpoints, '--timeout=60000']);
        return /^a\s/m.test(text) && /^b\s/m.test(text);
      });
    }
  });

  it.each([['members'], ['has', 'k1']])('%s skips one that hangs', async (...args) => {
    const hanging = `--endpoint=${await silentAddress()}`;
    const { code } = await cashe([...args, hanging, `--endpoint=${follower}`, '--timeout=3600000']);
    expect(code).toBe(0);
  });
});
