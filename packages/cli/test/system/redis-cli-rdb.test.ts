// Downloads a sharded cluster with a real `redis-cli --rdb`, and loads the file into a real Redis.
import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { freePorts, waitUntil } from '@cashe/bench';
import { connectAdmin } from '@cashe/client/admin';
import { RespClient, startRedisNodes } from '../../../server/test/support/redis-nodes.js';
import { cashe } from '../support/command.js';
import { redis8, startRedis } from '../support/redis-server.js';

const keys = Array.from({ length: 40 }, (_, at) => `key:${at}`);
let [cluster, client] = [];

const download = (file, node = cluster.nodes[0]) =>
  promisify(execFile)('redis-cli', ['-u', `redis://${node.redisAddress}`, '--rdb', file], {
    encoding: 'latin1',
    maxBuffer: 2 ** 24,
  });

beforeAll(async () => {
  cluster = await startRedisNodes(3, {
    redisCluster: '127.0.0.1:0',
    tuning: { api: { callDeadlineMs: 60_000 } },
  });
  client = cluster.connect();
  const admin = await connectAdmin({
    endpoints: [cluster.nodes[0].clientAddress],
    timeoutMs: 60_000,
  });
  await admin.splitGroup({ group: 0, into: 2 });
  await waitUntil('the split ends', 60_000, async () => {
    const { splitting } = await admin.listMembers({});
    return splitting === undefined || undefined;
  });
  admin.close();
  // A download fails if a leader changes.
  for (const node of cluster.nodes) {
    const seed = new RespClient(node.redisClusterAddress);
    await waitUntil('the leaders to spread', 60_000, async () => {
      return (await seed.call('CLUSTER', 'INFO')).includes('cluster_size:2') || undefined;
    }).finally(() => seed.close());
  }
  await client.pipeline(
    ...keys.map((key) => ['SET', key, key]),
    ['RPUSH', 'list', ...keys.map((key) => key.padEnd(30_000))],
    'HSETEX hash EX 5000 FIELDS 1 field value',
  );
}, 180_000);
afterAll(() => cluster?.stop());

it.each([0, 1])('saves all shards through node %i', async (at) => {
  await download(join(cluster.home, `${at}.rdb`), cluster.nodes[at]);
  expect(readdirSync(join(cluster.home, `n${at}`)).join()).not.toContain('rdb');
  const [port] = await freePorts(1);
  const stop = await startRedis(cluster.home, { port, dbfilename: `${at}.rdb` }, redis8());
  const redis = new RespClient(`127.0.0.1:${port}`);
  try {
    expect(
      await redis.pipeline(
        'DBSIZE',
        ['MGET', ...keys],
        'LINDEX list 39',
        'HTTL hash FIELDS 1 field',
      ),
    ).toEqual([42, keys, 'key:39'.padEnd(30_000), [expect.closeTo(5000, -3)]]);
  } finally {
    redis.close();
    await stop();
  }
});

it('gives --cluster backup one file per primary, with each key in one of them', async () => {
  // Keys repeat for a while after the leaders have spread.
  await waitUntil('two files without repeats', 120_000, async () => {
    const target = mkdtempSync(join(cluster.home, 'backup-'));
    const seed = cluster.nodes[0].redisClusterAddress;
    await promisify(execFile)('redis-cli', ['--cluster', 'backup', seed, target]);
    const counts = [];
    for (const name of readdirSync(target).filter((one) => one.endsWith('.rdb'))) {
      const { text } = await cashe(['import', '--dry-run', join(target, name)]);
      counts.push(Number(/(\d+) keys/.exec(text)[1]));
    }
    expect(counts).toEqual([counts[0], 42 - counts[0]]);
    return true;
  });
}, 180_000);

it('serves the next client after one has left, whose standard output can be imported', async () => {
  const leaving = cluster.connect();
  leaving.write('REPLCONF capa eof\r\nSYNC\r\n');
  expect(await leaving.read()).toBe('+OK');
  leaving.close();
  const { stdout } = await waitUntil('the node is free', 60_000, () =>
    download('-').catch(() => undefined),
  );
  const file = join(cluster.home, 'piped.rdb');
  writeFileSync(file, stdout, 'latin1');
  expect(await cashe(['import', '--dry-run', file])).toEqual({
    code: 0,
    text: expect.stringContaining('42 keys'),
  });
});

it('rejects a replica, and sends no file that would lack entries', async () => {
  const replies = await cluster
    .connect()
    .pipeline('REPLCONF listening-port 1', 'REPLCONF capa eof', 'SYNC');
  expect(replies[2]).toMatch(/no Redis replicas/);
  await client.call('XADD', 'stream', '*', 'field', 'x'.repeat(16_378));
  await expect(download('-', cluster.nodes[1])).rejects.toThrow('cannot hold some stream entries');
});
