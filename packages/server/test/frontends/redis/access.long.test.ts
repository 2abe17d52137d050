// TLS, tokens, roles and the audit log on the Redis port.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connectAdmin } from '@cashe/client/admin';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { tokenSha256 } from '../../../src/frontends/shared/tokens.js';
import { TestCa } from '../../support/certificates.js';
import { type RedisNodes, startRedisNodes } from '../../support/redis-nodes.js';

const ca = new TestCa();
const tls = { ca: ca.cert };
const directory = mkdtempSync(join(tmpdir(), 'cashe-redis-tls-'));
const logged: string[] = [];
const grant = (verb: string) => ({ verb, prefix: 'app:' });
const access = {
  roles: [
    { name: 'writer', grants: [grant('read'), grant('write')] },
    { name: 'reader', grants: [grant('read')] },
  ],
  bindings: [
    { principal: 'token/writer', role: 'writer' },
    { principal: 'token/reader', role: 'reader' },
    { principal: 'client/app', role: 'writer' },
  ],
  tokens: ['writer', 'reader'].map((name) => ({ name, sha256: tokenSha256(`${name}-secret`) })),
};
let cluster: RedisNodes;

beforeAll(async () => {
  const texts = { ...ca.node('n0'), ca: ca.cert };
  const files = Object.entries(texts).map(([name, text]) => {
    writeFileSync(join(directory, name), text, { mode: 0o600 });
    return [name, join(directory, name)];
  });
  const record = (message: string, fields?: object) =>
    logged.push(JSON.stringify([message, fields]));
  cluster = await startRedisNodes(1, {
    tls: { ...Object.fromEntries(files), clientAuth: 'request' },
    access,
    log: { error: record, warn: record, info: record, debug: record },
    tuning: { api: { firstRequestTimeoutMs: 2000 } },
  });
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
