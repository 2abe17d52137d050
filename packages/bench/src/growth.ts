/**
 * `npm run growth`: what a cluster of several groups gains with its nodes. On one machine nodes
 * share the processors, so what counts is the processor time per op of the busiest of them: that is
 * what bounds nodes on machines of their own.
 */
import { tmpdir } from 'node:os';
import { connect } from '@cashe/client';
import { type GroupStatus, Role } from '@cashe/proto';
import { ClusterProcess } from './cluster-process.js';
import { LoadProcess } from './load-process.js';
import { describeMachine, machineText } from './machine.js';
import { parseCommand, runCommand, UsageError, wholeNumber, wholeNumbers } from './options.js';
import { grouped, table } from './table.js';
import { waitUntil } from './wait-until.js';

const usage = `usage: npm run growth -- [options]

Grows a cluster from three nodes, and measures the busiest one at each size.

  --nodes LIST     sizes, ascending from 3 (default 3,6,9)
  --groups N       groups of keys it is founded with; 2 to 12 (default 12)
  --callers N      per node, that each wait for an answer before they ask again (default 400)
  --seconds N      per op and size (default 4)`;

const founders = 3;
const valueBytes = 64;
/** Each compiles its code on processors that all share, and until it has, that is what it does. */
const warmupSecondsPerNode = 4;
/** Entries that each node offers room for. */
const capacity = 60_000;
const fillStep = 5_000;
const balanceMs = 120_000;

interface Options {
  readonly sizes: readonly number[];
  readonly groups: number;
  readonly callersPerNode: number;
  readonly seconds: number;
}

interface Measured {
  readonly opsPerSecond: number;
  readonly busiest: number;
  readonly all: number;
}

async function run(args: readonly string[]): Promise<number> {
  const options = parseOptions(args);
  if (options === undefined) {
    process.stdout.write(`${usage}\n`);
    return 0;
  }
  process.stdout.write(`${machineText(describeMachine(tmpdir()))}\n`);
  const cluster = await ClusterProcess.start({
    args: [`--groups=${options.groups}`, `--capacity=${capacity}`],
  });
  const load = new LoadProcess([]);
  try {
    const head = ['nodes', 'op', 'ops/s', 'busiest µs/op', 'of the first', 'all nodes µs/op'];
    const rows = [[...head, 'entries held']];
    const first = new Map<string, number>();
    for (const size of options.sizes) {
      await growTo(cluster, size);
      await load.connect(cluster.endpoints);
      await load.fill(valueBytes);
      const held = await entriesHeld(cluster);
      for (const op of ['set', 'get'] as const) {
        const { opsPerSecond, busiest, all } = await measure(cluster, load, op, options);
        if (!first.has(op)) first.set(op, busiest);
        const ratio = busiest / (first.get(op) ?? busiest);
        const costs = [busiest.toFixed(1), ratio.toFixed(2), all.toFixed(1)];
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

/** Nodes join one after the other, until replicas and leaders are on all of them alike. */
async function growTo(cluster: ClusterProcess, size: number): Promise<void> {
  while (cluster.nodes.length < size) await cluster.addNode();
  await waitUntil('replicas and leaders on all nodes alike', balanceMs, async () => {
    const keyGroups = (await groupsOf(cluster)).map((groups) => {
      return groups.filter(({ group }) => group > 0);
    });
    const led = keyGroups.map((groups) => groups.filter(({ role }) => role === Role.LEADER));
    return isEven(keyGroups) && isEven(led) ? led : undefined;
  });
}

function groupsOf(cluster: ClusterProcess): Promise<readonly (readonly GroupStatus[])[]> {
  return Promise.all(cluster.nodes.map(async (_, index) => (await cluster.status(index)).groups));
}

function isEven(ofNodes: readonly (readonly unknown[])[]): boolean {
  const counts = ofNodes.map(({ length }) => length);
  return Math.max(...counts) - Math.min(...counts) <= 1;
}

async function measure(
  { nodes }: ClusterProcess,
  load: LoadProcess,
  op: 'set' | 'get',
  { callersPerNode, seconds }: Options,
): Promise<Measured> {
  const callers = callersPerNode * nodes.length;
  await load.run({ op, callers, valueBytes, seconds: warmupSecondsPerNode * nodes.length });
  const usages = () => Promise.all(nodes.map((node) => node.usage()));
  const before = await usages();
  const { ops, seconds: took } = await load.run({ op, callers, valueBytes, seconds });
  const after = await usages();
  const used = after.map(({ cpuMicros }, at) => (cpuMicros - (before[at]?.cpuMicros ?? 0)) / ops);
  const all = used.reduce((sum, micros) => sum + micros, 0);
  return { opsPerSecond: ops / took, busiest: Math.max(...used), all };
}

/** Writes new keys until every group evicts. */
async function entriesHeld(cluster: ClusterProcess): Promise<number> {
  const cashe = await connect({ endpoints: cluster.endpoints });
  try {
    const before = evictionsOf(await leadersOf(cluster));
    for (let written = 0; ; written += fillStep) {
      const keys = Array.from({ length: fillStep }, (_, at) => `held:${written + at}`);
      await cashe.setMany(keys.map((key) => ({ key, value: '' })));
      const leaders = await leadersOf(cluster);
      if (leaders.every(({ group, evictions }) => evictions > (before.get(group) ?? 0))) {
        return leaders.reduce((sum, { entries }) => sum + entries, 0);
      }
    }
  } finally {
    await cashe.close();
  }
}

/** The leading replica of each group of keys. */
async function leadersOf(cluster: ClusterProcess): Promise<readonly GroupStatus[]> {
  return (await groupsOf(cluster)).flat().filter(({ group, role }) => {
    return group > 0 && role === Role.LEADER;
  });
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
      groups: { ...text, default: '12' },
      callers: { ...text, default: '400' },
      seconds: { ...text, default: '4' },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return undefined;
  const sizes = wholeNumbers('nodes', values.nodes, founders, 12);
  if (sizes.some((size, at) => size <= (sizes[at - 1] ?? 0))) {
    throw new UsageError('--nodes must ascend: a cluster only grows here');
  }
  return {
    sizes,
    groups: wholeNumber('groups', values.groups, 2, 12),
    callersPerNode: wholeNumber('callers', values.callers, 1, 10_000),
    seconds: wholeNumber('seconds', values.seconds, 1, 600),
  };
}

await runCommand('growth', usage, () => run(process.argv.slice(2)));
