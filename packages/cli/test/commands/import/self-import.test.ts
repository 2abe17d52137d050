import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type RunningNode, startNode } from '@cashe/server';
import { type RedisNodes, startRedisNodes } from '../../../../server/test/support/redis-nodes.js';
import { cashe } from '../../support/command.js';

const options = { tuning: { api: { callDeadlineMs: 60_000 } } };
const elements = Array.from({ length: 3000 }, (_, at) => `${at}`);
const clusters: RedisNodes[] = [];

async function start(count: number): Promise<RedisNodes> {
  const cluster = await startRedisNodes(count, options);
  clusters.push(cluster);
  await cluster.connect().call('RPUSH', 'list', ...elements);
  return cluster;
}
afterEach(() => Promise.all(clusters.splice(0).map((cluster) => cluster.stop())));

const importing = (from: RunningNode, to: RunningNode, ...flags: string[]) =>
  cashe(['import', `redis://${from.redisAddress}`, `--endpoint=${to.clientAddress}`, ...flags]);

it('rejects every node of the destination as the source', async () => {
  const { nodes, connect } = await start(2);
  for (const flags of [[], ['--verify'], ['--follow'], ['--follow', '--prune']]) {
    for (const source of nodes) {
      const text = expect.stringMatching(/a cluster into itself.*--endpoint\n$/);
      expect(await importing(source, nodes[0], ...flags)).toEqual({ code: 2, text });
    }
  }
  expect([await connect().call('LLEN', 'list'), await connect().call('DBSIZE')]).toEqual([3000, 1]);
}, 120_000);

it('imports from another cluster, and reports each evicted key in a line', async () => {
  const [source, destination] = [await start(1), await start(1)];
  await source.connect().call('MSET', ...elements.slice(0, 60));
  const [from, to] = [source.nodes[0], destination.nodes[0]];
  expect(await importing(from, to, '--follow')).toEqual({
    code: 2,
    text: expect.stringContaining('add --replace'),
  });
  expect(await importing(from, to, '--replace')).toMatchObject({ code: 0 });
  await destination.connect().call('FLUSHALL');
  await destination.connect().call('CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru');
  await cashe(['config', 'set', 'cache.capacity', '20', `--endpoint=${to.clientAddress}`]);
  const report = join(destination.home, 'report');
  await importing(from, to, '--evict', `--report=${report}`);
  expect(readFileSync(report, 'utf8')).toMatch(/^database 0, key "\w+"\tgone: evicted/);
}, 120_000);

it('imports from a cluster that has the same id, because its directory was copied', async () => {
  const { nodes, home, connect, restart } = await start(1);
  await nodes[0].stop();
  const dataDir = join(home, 'copy');
  cpSync(join(home, 'n0'), dataDir, { recursive: true });
  const original = await restart(nodes[0]);
  const listen = '127.0.0.1:0';
  const copy = await startNode({
    ...options,
    id: 'n0',
    dataDir,
    listen,
    raftListen: listen,
    redis: listen,
  });
  try {
    await copy.ready;
    await connect(original).call('SET', 'new', 'value');
    expect(await importing(original, copy, '--replace')).toMatchObject({ code: 0 });
    expect((await connect(copy).call('KEYS', '*')).sort()).toEqual(['list', 'new']);
  } finally {
    await copy.stop();
  }
}, 120_000);
