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
import { median } from '../rounds/ratios.js';
import {
  busiestMicros,
  LoadedCluster,
  type Measured,
  type Order,
  valueBytes,
  type Workload,
} from './loaded-cluster.js';

const usage = `usage: npm run bench -- growth [options]

Grows a cluster from three nodes, and measures the busiest one at each size: with the SDK, and with
Redis pipelines for both values of cluster.pipeline_order. Needs Linux and redis-benchmark.

  --nodes LIST     sizes, ascending from 3 (default 3,6,9)
  --groups N       initial number of shards; they split as the cluster grows (default 1)
  --callers N      concurrent requests per node (default 256)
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

const cases: readonly Case[] = (['set', 'get'] as const).flatMap((op) => [
  { name: 'SDK', client: 'SDK', op, order: 'key' },
  { name: 'Pipelines, order per key', client: 'RESP', op, order: 'key' },
  { name: 'Pipelines, default order', client: 'RESP', op, order: 'connection' },
]);

async function run(args: readonly string[]): Promise<number> {
  const options = parseOptions(args);
  say(options === undefined ? usage : machineText(describeMachine(tmpdir())));
  if (options === undefined) return 0;
  const flags = [`--groups=${options.groups}`, `--max-bytes=${maxBytes}`, '--auto-split=on'];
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
    say(tableOf(options, costs, 0));
    say('\nThe same without its idle CPU use:');
    say(tableOf(options, costs, 1));
  } finally {
    await loaded.stop();
  }
  return 0;
}

/** Returns the cost of each case at the cluster's present size. */
async function measure(loaded: LoadedCluster, options: Options): Promise<Cost[]> {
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
  const netMicros = ({ microsPerOp, opsPerSecond }: Measured): number =>
    Math.max(...microsPerOp.map((micros, at) => micros - idle[at]! / opsPerSecond));
  return results.map((all) => [median(all.map(busiestMicros)), median(all.map(netMicros))]);
}

function tableOf({ sizes }: Options, costs: readonly Cost[][], kind: 0 | 1): string {
  const rows = cases.map(({ name, op }, at) => {
    const micros = costs.map((ofSize) => ofSize[at]![kind]);
    const ratio = (one: number): string => ` (${(one / micros[0]!).toFixed(2)})`;
    return [name, op, ...micros.map((one, size) => one.toFixed(1) + (size > 0 ? ratio(one) : ''))];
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
      nodes: { ...text, default: '3,6,9' },
      groups: { ...text, default: '1' },
      'warm-up': { ...text, default: '12' },
      callers: { ...text, default: '256' },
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
  return {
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
