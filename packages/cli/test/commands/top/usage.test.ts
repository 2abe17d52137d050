// Who uses a sharded cluster and what fills it, for clients of every protocol.
import { connect } from '@cashe/client';
import { ExecuteRequest, KVClient, WatchRequest } from '@cashe/proto';
import { tokenSha256 } from '@cashe/server/operator';
import { credentials, Metadata } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { responseOf } from '../../../../server/test/support/api-fixture.js';
import { consolePolicy, eventually } from '../../../../server/test/support/console-cluster.js';
import { type RedisNodes, startRedisNodes } from '../../../../server/test/support/redis-nodes.js';
import { cashe } from '../../support/command.js';

jest.setTimeout(120_000);

let cluster: RedisNodes;
let sdk: Awaited<ReturnType<typeof connect>>;
let redis: ReturnType<RedisNodes['connect']>;
let kv: KVClient;
const lines: object[] = [];
const metadata = Metadata.fromHttp2Headers({ authorization: 'Bearer admin-secret' });

const rest = (path: string, token = 'admin', method = 'GET', body?: object) =>
  fetch(`http://${cluster.nodes[1].restAddress}/v1/${path}`, {
    method,
    body: JSON.stringify(body),
    headers: {
      authorization: `Bearer ${token}-secret`,
      'user-agent': 'cron',
      ...(body && { 'content-type': 'application/json' }),
    },
  });
const overview = async (token?: string) => (await rest('cluster/overview?samples', token)).json();
const numbers = (length: number) => Array.from({ length }, (_, at) => at);

beforeAll(async () => {
  const take = (message: string, fields: object) => void lines.push({ message, ...fields });
  const log = { error: take, warn: take, info: take, debug: () => undefined };
  const options = { rest: '127.0.0.1:0', access: consolePolicy(false), log };
  cluster = await startRedisNodes(3, options, { cluster: { groups: 2 } });
  const address = cluster.nodes[0].clientAddress;
  sdk = await connect({
    endpoints: [address],
    token: 'admin-secret',
    clientName: 'shop',
    timeoutMs: 60_000,
  });
  kv = new KVClient(address, credentials.createInsecure(), {
    'grpc.primary_user_agent': 'billing',
  });
  redis = cluster.connect(cluster.nodes[2]);
  await redis.pipeline('AUTH admin-secret', 'CLIENT SETNAME worker');
  await Promise.all(
    numbers(300).map((at) => sdk.set(`sess:${at}`, 'x'.repeat(1_000), { ttlMs: 600_000 })),
  );
  await Promise.all(numbers(20).map((at) => sdk.set(`app:${at}:cart`, 'x')));
});

afterAll(async () => {
  kv?.close();
  await sdk?.close();
  await cluster?.stop();
});

it('names the clients and the prefixes, with their traffic', async () => {
  await eventually(async () => {
    await Promise.all(numbers(50).map((at) => sdk.get(`sess:${at}`)));
    await redis.pipeline(...numbers(5).map((at) => `GET gone:${at}`));
    await responseOf((done) => kv.get({ key: 'sess:1', consistency: 0 }, metadata, done));
    const { samples } = await overview();
    const active = samples.clients.filter(
      (one) => one.ops_per_minute * one.received_bytes_per_second * one.sent_bytes_per_second > 0,
    );
    expect(active[0]).toMatchObject({
      name: 'shop',
      principal: 'token/admin',
      address: '127.0.0.1',
    });
    expect(active.map(({ name, protocol }) => `${protocol} ${name.split(' ')[0]}`)).toEqual(
      expect.arrayContaining(['sdk shop', 'redis worker', 'grpc billing', 'rest cron']),
    );
    // This client has read a value of 1,000 bytes per op.
    const unary = active.find(({ name }) => name.startsWith('billing'));
    expect((60 * unary.sent_bytes_per_second) / unary.ops_per_minute).toBeGreaterThan(900);
    expect(samples.prefixes).toMatchObject([
      { pattern: 'sess:*', keys: 300, keys_without_ttl: 0, misses: 0 },
      { pattern: 'app:*:cart', keys: 20, keys_without_ttl: 20 },
      { pattern: 'gone:*', keys: 0, hits: 0 },
    ]);
    expect(samples.prefixes[0].hits * samples.prefixes[2].misses).toBeGreaterThan(0);
  });
  const { text } = await cashe([
    'top',
    `--endpoint=${cluster.nodes[0].clientAddress}`,
    '--token=admin-secret',
  ]);
  expect(text).toMatch(/^n2 .* ms +[\d.]+ .iB +- +127/m);
  expect(text).toMatch(/ sdk +127\.0\.0\.1 +token\/admin +shop$/m);
  expect(text).toMatch(/ 300 +0% .* 100% +sess:\*$/m);
});

it('exports the ready voters and the free space that the alerts use', async () => {
  await eventually(async () => {
    const text = await (await fetch(`http://${cluster.nodes[0].restAddress}/metrics`)).text();
    expect(text.match(/^cashe_raft_voter_ready\{group="\d"\} 1$/gm)).toHaveLength(3);
    expect(text).toMatch(/^cashe_disk_free_bytes [1-9]/m);
  });
});

it('shows others only their own clients and the prefixes that they may read', async () => {
  await eventually(async () => {
    const { samples } = await overview('reader');
    expect(samples.clients).toMatchObject([{ principal: 'token/reader' }]);
    expect(samples.prefixes).toMatchObject([{ pattern: 'app:*:cart' }]);
  });
});

it('names the clients of long commands on any node, but not to other principals', async () => {
  const script = 'for i = 1, tonumber(ARGV[1]) do end';
  const senders = { shop: (loops) => sdk.commands.execute(['EVAL', script, 1, 'sdk', loops]) };
  for (const node of cluster.nodes) {
    const client = cluster.connect(node);
    await client.pipeline('AUTH admin-secret', `CLIENT SETNAME at-${node.id}`);
    senders[`at-${node.id}`] = (loops) =>
      client.call('EVAL', `${script} -- ${node.id}`, 1, 'k', loops);
  }
  let loops = 250_000;
  for (const [name, send] of Object.entries(senders)) {
    for (; loops < 2 ** 30; loops *= 2) {
      await send(loops);
      if ((await overview()).samples.long_commands.some((one) => one.client_name === name)) break;
    }
    const endpoint = `--endpoint=${cluster.nodes[0].clientAddress}`;
    const { text } = await cashe(['top', endpoint, '--token=admin-secret']);
    expect(text).toMatch(new RegExp(` EVAL\\w* +127.0.0.1:\\d+ +token/admin +${name}$`, 'm'));
  }
  expect((await overview('reader')).samples.long_commands).toEqual([]);
  const pausedBy = async (token?: string): Promise<string[]> =>
    (await overview(token)).samples.pauses.map(({ command }) => command ?? '');
  for (; !(await pausedBy()).includes('EVAL'); loops *= 2) await senders.shop(loops);
  expect([...new Set(await pausedBy('reader'))]).toEqual(['']);
});

it('shows the idle connections and streams that still have an old secret', async () => {
  await cluster.connect().pipeline('AUTH reader-secret', 'CLIENT SETNAME forgotten');
  const old = Metadata.fromHttp2Headers({ authorization: 'Bearer reader-secret' });
  const watch = kv.watch(WatchRequest.create({ prefix: 'app:' }), old).on('error', () => undefined);
  const { policy, revision } = await sdk.admin.getAccess({});
  const secrets = ['reader', 'renewed'].map((one) => ({
    name: 'reader',
    sha256: tokenSha256(`${one}-secret`),
  }));
  const tokens = [{ name: 'admin', sha256: '' }, ...secrets];
  await sdk.admin.setAccess({ policy: { ...policy, tokens }, expectedRevision: revision });
  const connected = async () =>
    (await overview('renewed')).samples.clients
      .filter(({ connections }) => connections > 0)
      .map((one) => `${one.protocol} ${one.uses_old_secret}`);
  await eventually(async () => {
    expect(await connected()).toEqual(
      expect.arrayContaining(['grpc true', 'redis true', 'rest false']),
    );
  });
  watch.cancel();
  await eventually(async () => expect(await connected()).not.toContain('grpc true'));
});

const execute = ExecuteRequest.create({ args: [Buffer.from('FlushDB')] });

it.each([
  ['redis', 'worker', 'FLUSHALL', () => redis.call('FLUSHALL')],
  ['sdk', 'shop', 'FLUSHALL', () => sdk.commands.flushall()],
  ['sdk', 'shop', 'clear of a prefix', () => sdk.clear({ prefix: 'app:' })],
  ['sdk', 'shop', 'clear', () => sdk.clear({ all: true })],
  ['rest', 'cron', 'FLUSHDB', () => rest('execute', 'admin', 'POST', { args: ['flushdb'] })],
  ['rest', 'cron', 'clear of a prefix', () => rest('keys?prefix=app:', 'admin', 'DELETE')],
  ['grpc', 'billing', 'FLUSHDB', () => responseOf((done) => kv.execute(execute, metadata, done))],
])('logs that the %s client %s sent %s', async (protocol, client, command, send) => {
  await send();
  expect(lines).toContainEqual({
    message: 'flush requested',
    command,
    protocol,
    principal: 'token/admin',
    client: expect.stringContaining(client),
    source: expect.stringMatching(/^127\.0\.0\.1:\d+$/),
  });
});

it('logs the principal whose script flushes', async () => {
  const info = jest.fn();
  const single = await startRedisNodes(1, { log: { error: info, warn: info, info, debug: info } });
  try {
    await single.connect().pipeline('SELECT 3', ['EVAL', "return redis.call('FLUSHDB')", 0]);
    expect(info).toHaveBeenCalledWith('flushing keys', {
      principal: 'anonymous',
      group: 0,
      databases: [3],
    });
  } finally {
    await single.stop();
  }
});
