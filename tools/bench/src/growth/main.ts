/**
 * `npm run bench -- growth`: measures how a sharded cluster scales with its size. The nodes share
 * one machine, so the metric is the busiest node's CPU time per op, which would limit throughput on
 * separate machines. It is also shown without the node's idle CPU use, which is a larger part of
 * the total at these low request rates than it would be there.
 */

import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@cashe/client';
import type { GroupStatus } from '@cashe/proto';
import { leadersOf } from '../cluster/balance.js';
import type { ClusterProcess } from '../cluster/cluster-process.js';
import { waitUntil } from '../cluster/wait-until.js';
import {
  parseCommand,
  runCommand,
  say,
  secondsOf,
  UsageError,
  wholeNumber,
  wholeNumbers,
} from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { grouped, markdownTable } from '../common/table.js';
import { redisVersion } from '../compare/rival-server.js';
import { median } from '../rounds/ratios.js';
import { valueBytes } from './cluster-client.js';
import {
  busiestMicros,
  LoadedCluster,
  type Measured,
  type Order,
  type Workload,
} from './loaded-cluster.js';
import { redisClusterCosts } from './redis-cluster.js';

const usage = `usage: npm run bench -- growth [options]

Grows a cluster from three nodes, and measures the busiest one at each size. Needs Linux,
redis-benchmark and redis-server.

  --cases LIST     default all: cluster (pipelines to each primary of the cluster port), ioredis
                   (its cluster client), sdk, key and connection (pipelines to any node, in that
                   cluster.pipeline_order), and redis (the first case on a Redis Cluster)
  --nodes LIST     sizes, ascending from 3 (default 3,6,9)
  --groups N       initial number of shards; they split as the cluster grows (default 1)
  --callers N      concurrent requests per node (default 2048)
  --warm-up N      the longest wait for the JIT, in seconds per case and node (default 12)
  --rounds N       default 3
  --seconds N      the duration of a case in each round (default 1.5)
  --capacity       also fill the cluster at each size, and count its entries`;

const initialNodes = 3;
/** Memory limit per node. */
const maxBytes = 16 * 2 ** 20;
const statusMsMax = 60_000;
const idleMs = 1_000;
const fillStep = 2_000;

interface Options {
  readonly cases: readonly Case[];
  readonly comparesRedis: boolean;
  readonly sizes: readonly number[];
  readonly groups: number;
  readonly callersPerNode: number;
  readonly warmUpSecondsPerNode: number;
  readonly rounds: number;
  readonly seconds: number;
  readonly countsEntries: boolean;
}

interface Case extends Workload {
  readonly name: string;
  readonly order: Order;
}

/** The busiest node's CPU time per op, with and without its idle use. */
type Cost = readonly [gross: number, net: number];

const clients = {
  cluster: { name: 'To each primary', client: 'cluster', order: 'key' },
  ioredis: { name: 'ioredis Cluster', client: 'ioredis-cluster', order: 'key' },
  sdk: { name: 'SDK', client: 'SDK', order: 'key' },
  key: { name: 'Any node, order per key', client: 'RESP', order: 'key' },
  connection: { name: 'Any node, default order', client: 'RESP', order: 'connection' },
} as const;
const ops = ['set', 'get'] as const;

async function run(args: readonly string[]): Promise<number> {
  const options = parseOptions(args);
  say(options === undefined ? usage : machineText(describeMachine(tmpdir())));
  if (options === undefined) return 0;
  if (options.cases.length > 0) await growCashe(options);
  if (options.comparesRedis) await compareRedis(options);
  return 0;
}

async function growCashe(options: Options): Promise<void> {
  const flags = [
    `--groups=${options.groups}`,
    `--max-bytes=${maxBytes}`,
    '--eviction=lru',
    '--auto-split=on',
    '--slot-hash=redis',
  ];
  const loaded = await LoadedCluster.start(options.callersPerNode, flags);
  try {
    const costs: Cost[][] = [];
    for (const size of options.sizes) {
      await loaded.growTo(size);
      const { length: shards } = await waitUntil('the leaders', statusMsMax, () =>
        leadersOf(loaded.cluster),
      );
      costs.push(await measure(loaded, options));
      const held = options.countsEntries ? await entriesHeld(loaded.cluster) : undefined;
      say(`${size} nodes: shard count ${shards}${held ? `, ${grouped(held)} entries held` : ''}`);
    }
    say(`\nThe busiest node's µs per op, and the ratio to the first size:`);
    say(
      tableOf(
        options,
        costs.map((all) => all.map(([gross]) => gross)),
      ),
    );
    say('\nThe same without its idle CPU use:');
    say(
      tableOf(
        options,
        costs.map((all) => all.map(([, net]) => net)),
      ),
    );
  } finally {
    await loaded.stop();
  }
}

/** Returns the cost of each case at the cluster's present size. */
async function measure(loaded: LoadedCluster, options: Options): Promise<Cost[]> {
  const { cases } = options;
  const results = cases.map((): Measured[] => []);
  const warmUpSeconds = options.warmUpSecondsPerNode * loaded.cluster.nodes.length;
  for (let round = -1; round < options.rounds; round++) {
    for (const [at, one] of cases.entries()) {
      await loaded.setOrder(one.order);
      if (round < 0) await loaded.warmUp(one, warmUpSeconds);
      else results[at]!.push(await loaded.measure(one, options.seconds));
    }
  }
  const idle = await idleMicrosPerSecond(loaded);
  say(`an idle node uses at most ${(Math.max(...idle) / 10_000).toFixed(1)}% of a core`);
  const netMicros = ({ microsPerOp, opsPerSecond }: Measured): number =>
    Math.max(...microsPerOp.map((micros, at) => micros - idle[at]! / opsPerSecond));
  for (const [at, { name, op }] of cases.entries()) {
    const rounds = results[at]!.map((one) => busiestMicros(one).toFixed(2));
    const rate = grouped(median(results[at]!.map(({ opsPerSecond }) => opsPerSecond)));
    say(`${name}, ${op}: ${rounds.join(', ')} µs per op at ${rate} ops per second`);
  }
  return results.map((all) => [median(all.map(busiestMicros)), median(all.map(netMicros))]);
}

async function compareRedis({ callersPerNode, rounds, sizes }: Options): Promise<void> {
  const costs: number[][] = [];
  for (const size of sizes) costs.push(await redisClusterCosts(size, callersPerNode, rounds));
  const cases = ops.map((op) => ({ ...clients.cluster, op }));
  say(`\nRedis Cluster ${redisVersion()} with two replicas per primary:`);
  say(tableOf({ cases, sizes }, costs));
}

/** `costs` is indexed by size, and then by case. */
function tableOf(
  { cases, sizes }: Pick<Options, 'cases' | 'sizes'>,
  costs: readonly number[][],
): string {
  const rows = cases.map(({ name, op }, at) => {
    const micros = costs.map((ofSize) => ofSize[at]!);
    const ratio = (one: number): string => ` (${(one / micros[0]!).toFixed(2)})`;
    return [name, op, ...micros.map((one, size) => one.toFixed(2) + (size > 0 ? ratio(one) : ''))];
  });
  return markdownTable([['Client', 'Op', ...sizes.map((size) => `${size} nodes`)], ...rows]);
}

/** Each node's idle CPU use in µs per second. The GC may inflate the first of the two samples. */
async function idleMicrosPerSecond(loaded: LoadedCluster): Promise<readonly number[]> {
  const [, first] = await loaded.microsOf(() => sleep(idleMs));
  const [, second] = await loaded.microsOf(() => sleep(idleMs));
  return first.map((used, at) => Math.min(used, second[at] ?? used) / (idleMs / 1_000));
}

/**
 * Measures capacity: writes new keys until the first eviction and returns the number of entries.
 */
async function entriesHeld(cluster: ClusterProcess): Promise<number> {
  const cashe = await connect({ endpoints: cluster.endpoints });
  try {
    const before = evictionsOf(await leadersOf(cluster));
    for (let written = 0; ; written += fillStep) {
      const keys = Array.from({ length: fillStep }, (_, at) => `held:${written + at}`);
      await cashe.setMany(keys.map((key) => ({ key, value: 'x'.repeat(valueBytes) })));
      const leaders = await leadersOf(cluster);
      if (leaders.some(({ group, evictions }) => evictions > (before.get(group) ?? 0))) {
        return leaders.reduce((sum, { entries }) => sum + entries, 0);
      }
    }
  } finally {
    await cashe.close();
  }
}

function evictionsOf(groups: readonly GroupStatus[]): ReadonlyMap<number, number> {
  return new Map(groups.map(({ group, evictions }) => [group, evictions]));
}

function parseOptions(args: readonly string[]): Options | undefined {
  const text = { type: 'string' } as const;
  const { values } = parseCommand({
    args: [...args],
    options: {
      cases: { ...text, default: 'cluster,ioredis,sdk,key,connection,redis' },
      nodes: { ...text, default: '3,6,9' },
      groups: { ...text, default: '1' },
      'warm-up': { ...text, default: '12' },
      callers: { ...text, default: '2048' },
      rounds: { ...text, default: '3' },
      seconds: { ...text, default: '1.5' },
      capacity: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return undefined;
  const sizes = wholeNumbers('nodes', values.nodes, initialNodes, 12);
  if (sizes.some((size, at) => size <= (sizes[at - 1] ?? 0))) {
    throw new UsageError('--nodes must be in ascending order');
  }
  const names = values.cases.split(',');
  const unknown = names.find((name) => name !== 'redis' && !Object.hasOwn(clients, name));
  if (unknown !== undefined) throw new UsageError(`--cases has no case ${unknown}`);
  const chosen = Object.entries(clients).filter(([name]) => names.includes(name));
  return {
    cases: chosen.flatMap(([, client]) => ops.map((op) => ({ ...client, op }))),
    comparesRedis: names.includes('redis'),
    sizes,
    groups: wholeNumber('groups', values.groups, 1, 12),
    warmUpSecondsPerNode: wholeNumber('warm-up', values['warm-up'], 0, 60),
    callersPerNode: wholeNumber('callers', values.callers, 1, 10_000),
    rounds: wholeNumber('rounds', values.rounds, 1, 99),
    seconds: secondsOf('seconds', values.seconds),
    countsEntries: values.capacity,
  };
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('growth', usage, () => run(args));
}
