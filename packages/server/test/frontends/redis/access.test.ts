// TLS, tokens, roles and the audit log on the Redis port.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '@cashe/bench';
import { connectAdmin } from '@cashe/client/admin';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { tokenSha256 } from '../../../src/frontends/shared/tokens.js';
import { TestCa } from '../../support/certificates.js';
import { type RedisNodes, RespClient, startRedisNodes } from '../../support/redis-nodes.js';

const ca = new TestCa();
const tls = { ca: ca.cert };
const directory = mkdtempSync(join(tmpdir(), 'cashe-redis-tls-'));
const logged: string[] = [];
const grant = (verb: string) => ({ verb, prefix: 'app:' });
const PRINTABLE = String.fromCharCode(...Array.from({ length: 95 }, (_, at) => 32 + at));
const PASSWORDS = [PRINTABLE, 'pässwörd€', 'x'.repeat(2000)];
const access = {
  roles: [
    { name: 'writer', grants: [grant('read'), grant('write')] },
    { name: 'reader', grants: [grant('read')] },
  ],
  bindings: [
    { principal: 'token/writer', role: 'writer' },
    { principal: 'token/reader*', role: 'reader' },
    { principal: 'client/app', role: 'writer' },
  ],
  tokens: [
    ...['writer', 'reader'].map((name) => ({ name, sha256: tokenSha256(`${name}-secret`) })),
    ...PASSWORDS.map((text, at) => ({ name: `reader${at}`, sha256: tokenSha256(text) })),
  ],
};
let cluster: RedisNodes;
let sentinel: string;

beforeAll(async () => {
  const texts = { ...ca.node('n0'), ca: ca.cert };
  const files = Object.entries(texts).map(([name, text]) => {
    writeFileSync(join(directory, name), text, { mode: 0o600 });
    return [name, join(directory, name)];
  });
  const record = (message: string, fields?: object) =>
    logged.push(JSON.stringify([message, fields]));
  sentinel = `127.0.0.1:${(await freePorts(1))[0]}`;
  cluster = await startRedisNodes(
    1,
    {
      tls: { ...Object.fromEntries(files), clientAuth: 'request' },
      access,
      log: { error: record, warn: record, info: record, debug: record },
      tuning: { api: { firstRequestTimeoutMs: 2000 } },
    },
    { redis: { sentinel_listen: sentinel } },
  );
});

afterAll(async () => {
  await cluster.stop();
  rmSync(directory, { recursive: true });
});

it('lists its port as the TLS port in CLUSTER SHARDS', async () => {
  const [, [[, , , [node]]]] = await cluster
    .connect(undefined, tls)
    .pipeline('AUTH reader-secret', 'CLUSTER SHARDS');
  expect(`127.0.0.1:${node[node.indexOf('tls-port') + 1]}`).toBe(cluster.nodes[0].redisAddress);
});

it.each(PASSWORDS)('accepts a password with any characters, and no other: %#', async (text) => {
  const password = Buffer.from(text).toString('latin1');
  for (const login of [['AUTH'], ['AUTH', 'user'], ['HELLO', '2', 'AUTH', 'user']]) {
    const client = cluster.connect(undefined, tls);
    expect(await client.call(...login, `${password} `)).toMatch(/^-WRONGPASS/);
    await client.call(...login, password);
    expect(await client.call('EXISTS', 'app:none')).toBe(0);
  }
});

it('lets any user subscribe to the Sentinel events that Lettuce needs', async () => {
  const client = cluster.connect(undefined, tls);
  await client.call('AUTH', 'reader-secret');
  const channels =
    '+slave +sdown -sdown fix-slave-config +convert-to-slave +role-change +elected-leader ' +
    '+reset-master +switch-master failover-end failover-end-for-timeout +sentinel -odown';
  expect(await client.call('PSUBSCRIBE', '*')).toMatch(/^-NOPERM/);
  expect(await client.call('SUBSCRIBE', ...channels.split(' '))).toEqual([
    'subscribe',
    '+slave',
    1,
  ]);
});

it("gives the pattern * only Sentinel's events on the Sentinel port", async () => {
  const [client, writer] = [new RespClient(sentinel, tls), cluster.connect(undefined, tls)];
  await client.call('AUTH', 'reader-secret');
  expect(await client.call('PSUBSCRIBE', '*')).toEqual(['psubscribe', '*', 1]);
  expect(await writer.pipeline('AUTH writer-secret', 'PUBLISH app:news 1')).toEqual(['+OK', 0]);
  expect(await client.call('PUNSUBSCRIBE', '*')).toEqual(['punsubscribe', '*', 0]);
  client.close();
});

it('sends a plaintext client an error that names TLS', async () => {
  expect(await cluster.connect().call('PING')).toBe('-ERR this port speaks TLS: use rediss://');
});

it('requires a token, and audits a wrong one without logging it', async () => {
  const client = cluster.connect(undefined, tls);
  expect(
    await client.pipeline('GET app:a', 'INFO', 'HELLO 3', 'AUTH guess', 'AUTH writer-secret'),
  ).toEqual([
    '-NOAUTH Authentication required.',
    '-NOAUTH Authentication required.',
    expect.stringMatching(/^-NOAUTH HELLO must be called/),
    expect.stringMatching(/^-WRONGPASS/),
    '+OK',
  ]);
  expect(await client.pipeline('SET app:a 1', 'SET other 1', 'RESET', 'GET app:a')).toEqual([
    '+OK',
    expect.stringMatching(/^-NOPERM/),
    '+RESET',
    '-NOAUTH Authentication required.',
  ]);
  expect(logged.join()).toContain('unauthenticated');
  expect(logged.join()).not.toMatch(/guess|-secret/);
});

it('allows large commands only after AUTH, even in the same write', async () => {
  const large = ['SET', 'app:large', 'v'.repeat(100_000)];
  expect(await cluster.connect(undefined, tls).pipeline(large)).toEqual([
    '-ERR Protocol error: unauthenticated bulk length',
  ]);
  const client = cluster.connect(undefined, tls);
  expect((await client.pipeline('HELLO 3 AUTH default writer-secret', large))[1]).toBe('+OK');
});

it('delivers the large replies that precede RESET', async () => {
  const client = cluster.connect(undefined, tls);
  const value = 'v'.repeat(100_000);
  await client.pipeline('AUTH writer-secret', ['SET', 'app:large', value]);
  const replies = await client.pipeline(...Array(50).fill('GET app:large'), 'RESET');
  expect(replies.map((reply) => reply === value || reply)).toEqual([
    ...Array(50).fill(true),
    '+RESET',
  ]);
});

it('serves the reads in a pipeline of a principal that may not write', async () => {
  const client = cluster.connect(undefined, tls);
  expect(
    await client.pipeline('AUTH reader-secret', 'GET app:x', 'DEL app:x', 'GET app:x'),
  ).toEqual(['+OK', null, expect.stringMatching(/^-NOPERM/), null]);
});

it('lets a principal that may not write run the subcommands that only read', async () => {
  const lines = [
    'FUNCTION list',
    'FUNCTION DUMP',
    'FUNCTION STATS',
    'XGROUP HELP',
    'FUNCTION FLUSH',
  ];
  expect(await cluster.connect(undefined, tls).pipeline('AUTH reader-secret', ...lines)).toEqual([
    '+OK',
    [],
    expect.not.stringMatching(/^-/),
    expect.arrayContaining(['engines']),
    expect.any(Array),
    expect.stringMatching(/^-NOPERM/),
  ]);
});

it('identifies a client by its certificate, and hides other principals from it', async () => {
  const [client, other] = [{ ...tls, ...ca.client('app') }, tls].map((options) =>
    cluster.connect(undefined, options),
  );
  const [, id] = await other.pipeline('AUTH reader-secret', 'CLIENT ID');
  expect(await client.pipeline('INCR app:n', 'CLIENT LIST', `CLIENT KILL ID ${id}`)).toEqual([
    1,
    expect.stringMatching(/^[^\n]* user=client\/app [^\n]*\n$/),
    0,
  ]);
  const outsider = cluster.connect(undefined, { ...tls, ...new TestCa().client('app') });
  expect(await outsider.call('PING')).toMatch(/^-NOAUTH the certificate .* does not verify/);
});

it('denies MONITOR and SYNC to an ordinary user, and allows the events of Sentinel', async () => {
  const replies = await cluster
    .connect(undefined, tls)
    .pipeline(
      'AUTH reader-secret',
      'ACL WHOAMI',
      'MONITOR',
      'SYNC',
      'PUBLISH +switch-master x',
      'SUBSCRIBE +switch-master',
      'PSUBSCRIBE [-+]odown',
      'PSUBSCRIBE +*',
    );
  const denied = expect.stringMatching(/^-NOPERM/);
  expect(replies.slice(1)).toEqual([
    'token/reader',
    denied,
    denied,
    denied,
    ['subscribe', '+switch-master', 1],
    ['psubscribe', '[-+]odown', 2],
    denied,
  ]);
});

it('closes a connection whose certificate expires', async () => {
  const client = cluster.connect(undefined, { ...tls, ...ca.client('app', { validMs: 3000 }) });
  expect(await client.call('PING')).toBe('+PONG');
  await client.closed;
});

it('closes a connection that does not authenticate', async () => {
  await cluster.connect(undefined, tls).closed;
  expect(logged.join()).toContain('no AUTH within');
});

it('closes a connection whose token is removed', async () => {
  const client = cluster.connect(undefined, tls);
  expect(await client.call('AUTH', 'reader-secret')).toBe('+OK');
  const endpoints = [cluster.nodes[0].clientAddress];
  const admin = await connectAdmin({ endpoints, tls: { ...tls, ...ca.admin('root') } });
  const { policy, revision } = await admin.getAccess({});
  const without = { ...policy, tokens: policy.tokens.filter(({ name }) => name !== 'reader') };
  await admin.setAccess({ policy: without, expectedRevision: revision });
  admin.close();
  await client.closed;
});
