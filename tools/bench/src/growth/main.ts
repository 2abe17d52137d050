/**
 * `npm run bench -- growth`: measures how a sharded cluster scales with its size. The nodes share
 * one machine, so the metric is the busiest node's CPU time per op, which would limit throughput on
 * separate machines. The metric is also shown with the node's idle CPU use subtracted, because idle
 * use is a large part of the total at these low request rates.
 */

import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@cashe/client';
import type { GroupStatus } from '@cashe/proto';
import { growTo, leadersOf } from '../cluster/balance.js';
import { ClusterProcess } from '../cluster/cluster-process.js';
import {
  parseCommand,
  runCommand,
  UsageError,
  wholeNumber,
  wholeNumbers,
} from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { grouped, table } from '../common/table.js';
import type { LoadResult } from '../load/load.js';
import { LoadProcess } from '../load/load-process.js';

const usage = `usage: npm run bench -- growth [options]

Grows a cluster from three nodes, and measures the busiest one at each size.

  --nodes LIST     sizes, ascending from 3 (default 3,6,9)
  --groups N       initial number of shards; they split as the cluster grows (default 1)
  --callers N      concurrent requests per shard (default 400)
  --warm-up N      warm-up seconds per op and node, as the nodes share CPUs (default 8)
  --seconds N      duration per op and size; GC noise dominates shorter runs (default 20)`;

const initialNodes = 3;
const valueBytes = 64;
/** Memory limit per node. */
const maxBytes = 16 * 2 ** 20;
const idleMs = 3_000;
const fillStep = 2_000;

interface Options {
  readonly sizes: readonly number[];
  readonly groups: number;
  readonly callersPerGroup: number;
  readonly warmupSecondsPerNode: number;
  readonly seconds: number;
}

interface Measured {
  readonly opsPerSecond: number;
  /** CPU time per op, for each node. */
  readonly microsPerOp: readonly number[];
}

async function run(args: readonly string[]): Promise<number> {
  const options = parseOptions(args);
  if (options === undefined) {
    process.stdout.write(`${usage}\n`);
    return 0;
  }
  process.stdout.write(`${machineText(describeMachine(tmpdir()))}\n`);
  const cluster = await ClusterProcess.start({
    args: [`--groups=${options.groups}`, `--max-bytes=${maxBytes}`],
  });
  const load = new LoadProcess([]);
  try {
    const busiest = ['busiest µs/op', 'of the first', 'without idling', 'of the first'];
    const rows = [['nodes', 'op', 'ops/s', ...busiest, 'all nodes µs/op', 'entries held']];
    const first = new Map<string, number>();
    const cells = (name: string, microsPerOp: readonly number[]): string[] => {
      const most = Math.max(...microsPerOp);
      if (!first.has(name)) first.set(name, most);
      return [most.toFixed(1), (most / (first.get(name) ?? most)).toFixed(2)];
    };
    for (const size of options.sizes) {
      await growTo(cluster, size);
      await load.connect(cluster.endpoints);
      await load.fill(valueBytes);
      const held = await entriesHeld(cluster);
      for (const op of ['set', 'get'] as const) {
        const { opsPerSecond, microsPerOp } = await measure(cluster, load, op, options);
        const idle = await idleMicrosPerSecond(cluster);
        const net = microsPerOp.map((micros, at) => micros - (idle[at] ?? 0) / opsPerSecond);
        const all = microsPerOp.reduce((sum, micros) => sum + micros, 0);
        const costs = [...cells(op, microsPerOp), ...cells(`net ${op}`, net), all.toFixed(1)];
        rows.push([String(size), op, grouped(opsPerSecond), ...costs, grouped(held)]);
      }
    }
    process.stdout.write(`${table(rows)}\n`);
  } finally {
    await load.stop();
    await cluster.stop('kill');
  }
  return 0;
}

async function measure(
  cluster: ClusterProcess,
  load: LoadProcess,
  op: 'set' | 'get',
  { callersPerGroup, seconds, warmupSecondsPerNode }: Options,
): Promise<Measured> {
  const { nodes } = cluster;
  const callers = callersPerGroup * (await leadersOf(cluster)).length;
  await load.run({ op, callers, valueBytes, seconds: warmupSecondsPerNode * nodes.length });
  const run = (): Promise<LoadResult> => load.run({ op, callers, valueBytes, seconds });
  const [{ ops, seconds: took }, micros] = await microsOf(cluster, run);
  return { opsPerSecond: ops / took, microsPerOp: micros.map((used) => used / ops) };
}

/**
 * Each node's idle CPU use in µs per second. Takes the lower of two samples, since JIT or GC may
 * inflate the first.
 */
async function idleMicrosPerSecond(cluster: ClusterProcess): Promise<readonly number[]> {
  const [, first] = await microsOf(cluster, () => sleep(idleMs));
  const [, second] = await microsOf(cluster, () => sleep(idleMs));
  return first.map((used, at) => Math.min(used, second[at] ?? used) / (idleMs / 1_000));
}

/** Returns the result of `run` and each node's CPU time while it ran. */
async function microsOf<Result>(
  { nodes }: ClusterProcess,
  run: () => Promise<Result>,
): Promise<[Result, number[]]> {
  const usages = () => Promise.all(nodes.map((node) => node.usage()));
  const before = await usages();
  const result = await run();
  const after = await usages();
  return [result, after.map(({ cpuMicros }, at) => cpuMicros - (before[at]?.cpuMicros ?? 0))];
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
      'warm-up': { ...text, default: '8' },
      callers: { ...text, default: '400' },
      seconds: { ...text, default: '20' },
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
    warmupSecondsPerNode: wholeNumber('warm-up', values['warm-up'], 0, 60),
    callersPerGroup: wholeNumber('callers', values.callers, 1, 10_000),
    seconds: wholeNumber('seconds', values.seconds, 1, 600),
  };
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('growth', usage, () => run(args));
}
