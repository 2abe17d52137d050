/** `npm run bench -- stalls`: the longest event loop stalls that huge collections cause. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { withRedis } from '../clients/redis-client.js';
import { balanced, balanceMsMax, waitForMembers } from '../cluster/balance.js';
import { splitGroup } from '../cluster/cluster-calls.js';
import { ClusterProcess } from '../cluster/cluster-process.js';
import { ExtraPorts } from '../cluster/extra-ports.js';
import type { NodeProcess } from '../cluster/node-process.js';
import { waitUntil } from '../cluster/wait-until.js';
import { checkoutAt, serverOf } from '../common/checkout.js';
import { parseCommand, runCommand, wholeNumber } from '../common/command-line.js';
import { markdownTable } from '../common/table.js';
import { addElements, twelveDigits, value64 } from '../port/fill.js';
import type { Stalls } from './stall-probe.js';

const usage = `usage: npm run bench -- stalls [options]

Loads a sorted set and a list into one node. While a client pushes to and pops from the list, the
benchmark adds two nodes, splits the shard, deletes the sorted set and lets the list expire. It
reports the main thread's longest stretch of CPU time without an event loop iteration, including GC.

  --count N       elements of each collection; default 1,000,000
  --baseline DIR  measures the server of another built checkout instead`;

const probeUrl = new URL('../../dist/stalls/stall-probe.js', import.meta.url).href;
/** Long enough for the GC to collect a deleted collection. */
const settleMs = 15_000;
const callTimeoutMs = 30_000;

/** Runs `work` while a client keeps the list busy. */
async function underLoad(redis: Redis, work: () => Promise<unknown>): Promise<void> {
  let isDone = false;
  const rotate = async (): Promise<void> => {
    while (!isDone) await Promise.all([redis.rpush('queue', value64), redis.lpop('queue')]);
  };
  const finish = (): void => {
    isDone = true;
  };
  await Promise.all([rotate(), work().finally(finish)]);
}

const stallsOf = (nodes: readonly NodeProcess[]): Promise<Stalls[]> =>
  Promise.all(nodes.map((node) => node.request<Stalls>('stalls')));

async function addTwoNodes(cluster: ClusterProcess): Promise<void> {
  const joiners = await cluster.startJoiners(2);
  // Leave out the startup of each process, which ends before the node receives its snapshot.
  const started = joiners.map(async (node) => {
    await waitUntil('a listening node', balanceMsMax, () =>
      cluster.status(cluster.nodes.indexOf(node)),
    );
    await stallsOf([node]);
  });
  await Promise.all(started);
  await cluster.waitUntilServing();
  await waitForMembers(cluster, 'three voters', ({ waitsFor }) => waitsFor.length === 0);
}

async function measure(cluster: ClusterProcess, redis: Redis, count: number): Promise<string> {
  const rows = [['Phase', 'Longest stall on each node, ms', 'Stalls over 10 ms', 'Duration, s']];
  const phase = async (name: string, work: () => Promise<unknown>): Promise<void> => {
    await stallsOf(cluster.nodes);
    const startMs = performance.now();
    await underLoad(redis, work);
    const stalls = await stallsOf(cluster.nodes);
    rows.push([
      name,
      stalls.map(({ longestMs }) => longestMs.toFixed(1)).join(', '),
      stalls.map((one) => one.count).join(', '),
      ((performance.now() - startMs) / 1_000).toFixed(0),
    ]);
    process.stderr.write(`${name} done\n`);
  };
  await addElements(redis, ['ZADD', 'scores'], count, (index) => [
    String((index * 7_919) % 1_000_003),
    twelveDigits(index),
  ]);
  await addElements(redis, ['RPUSH', 'queue'], count, () => [value64]);
  await underLoad(redis, () => sleep(settleMs));
  await phase('The client alone', () => sleep(settleMs));
  await phase('Snapshot for two new nodes', () => addTwoNodes(cluster));
  await underLoad(redis, () => sleep(settleMs));
  await phase('Split', async () => {
    await splitGroup(cluster.node(0).clientAddress, { group: 0, into: 2 }, callTimeoutMs);
    await balanced(cluster, cluster.nodes.length);
  });
  const sizes = [await redis.zcard('scores'), await redis.llen('queue')];
  if (sizes.some((size) => size !== count)) throw new Error(`the split left ${sizes} elements`);
  await underLoad(redis, () => sleep(settleMs));
  await phase('Delete', () => redis.del('scores').then(() => sleep(settleMs)));
  await phase('Expiry', () => redis.pexpire('queue', 100).then(() => sleep(settleMs)));
  return markdownTable(rows);
}

async function run(args: readonly string[]): Promise<number> {
  const { values } = parseCommand({
    args: [...args],
    options: {
      count: { type: 'string', default: '1000000' },
      baseline: { type: 'string' },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) {
    process.stdout.write(`${usage}\n`);
    return 0;
  }
  const count = wholeNumber('count', values.count, 1, 1e7);
  const ports = new ExtraPorts('redisaddr');
  const cluster = await ClusterProcess.start({
    ...(await serverOf(checkoutAt(values.baseline))),
    size: 1,
    routes: ports,
    execArgs: () => ['--import', probeUrl],
    config: { cache: { eviction: 'noeviction', max_bytes: '4GiB' } },
  });
  try {
    const endpoint = ports.of(cluster.node(0).clientAddress);
    process.stdout.write(
      `${await withRedis(endpoint, (redis) => measure(cluster, redis, count))}\n`,
    );
  } finally {
    await cluster.stop('kill');
  }
  return 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('stalls', usage, () => run(args));
}
