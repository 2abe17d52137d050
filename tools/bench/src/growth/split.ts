/** `npm run bench -- split`: what a split does to the speed of clients, on the same three nodes. */
import { tmpdir } from 'node:os';
import { basename } from 'node:path';
import { parseCommand, runCommand, say, secondsOf, wholeNumber } from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { grouped, markdownTable } from '../common/table.js';
import { profile } from '../rounds/profile.js';
import { median, ratiosOf } from '../rounds/ratios.js';
import type { Trial } from '../rounds/trial.js';
import {
  busiestMicros,
  LoadedCluster,
  type Measured,
  type Order,
  type Workload,
} from './loaded-cluster.js';

const usage = `usage: npm run bench -- split [options]

Compares three nodes that have been split into three shards with three nodes that have one, for both
values of cluster.pipeline_order. The cases alternate in rounds. Needs Linux and redis-benchmark.

  --callers N   concurrent requests per node: pipelines on 16 connections of redis-benchmark, or
                the calls on one connection of ioredis, or of one SDK client for all (default 256)
  --warm-up N   the longest wait for the JIT, in seconds per case (default 30)
  --rounds N    default 5
  --seconds N   the duration of a case in each round (default 0.6)
  --profile DIR also profiles the meta group's leader under pipelined SETs, in all three cases`;

const workloads: readonly Workload[] = [
  { client: 'RESP', op: 'set' },
  { client: 'RESP', op: 'get' },
  { client: 'RESP', op: 'set', isSingle: true },
  { client: 'ioredis', op: 'set' },
  { client: 'ioredis', op: 'get' },
  { client: 'SDK', op: 'set' },
  { client: 'SDK', op: 'get' },
];

interface Case {
  readonly loaded: LoadedCluster;
  readonly workload: Workload;
  readonly order: Order;
  readonly rounds: Measured[];
}

/** One shard, three in the default order, and three in order per key if that matters. */
function casesOf(workload: Workload, one: LoadedCluster, three: LoadedCluster): Case[] {
  const hasChoice = workload.client !== 'SDK' && workload.isSingle !== true;
  const orders: Order[] = hasChoice ? ['connection', 'key'] : ['connection'];
  return [
    { loaded: one, workload, order: 'connection', rounds: [] },
    ...orders.map((order) => ({ loaded: three, workload, order, rounds: [] })),
  ];
}

function rowOf(cases: readonly Case[]): string[] {
  const [{ rounds: before, workload }, connection, key] = cases as [Case, Case, Case?];
  const rates = (rounds: readonly Measured[]): number[] => rounds.map((one) => one.opsPerSecond);
  const ratio = ({ rounds }: Case): string => {
    const spread = ratiosOf(rates(rounds), rates(before));
    return `${spread.median.toFixed(2)} (${spread.min.toFixed(2)}-${spread.max.toFixed(2)})`;
  };
  const micros = cases.map(({ rounds }) => median(rounds.map(busiestMicros)).toFixed(1));
  return [
    workload.isSingle ? `${workload.client}, no pipeline` : workload.client,
    workload.op,
    grouped(median(rates(before))),
    ratio(connection),
    key ? ratio(key) : '',
    micros.join(' / '),
  ];
}

async function sayProfile({ loaded, order, workload }: Case, dir: string): Promise<void> {
  await loaded.setOrder(order);
  const trial: Trial = {
    caseName: `${workload.op} in ${order} order`,
    system: basename(loaded.cluster.dir),
    servers: loaded.cluster,
    run: async (seconds) => {
      const { opsPerSecond } = await loaded.measure(workload, seconds);
      return { ops: opsPerSecond * seconds, seconds };
    },
  };
  say((await profile(trial, 0, dir)).join('\n\n'));
}

async function run(args: readonly string[]): Promise<number> {
  const text = { type: 'string' } as const;
  const { values } = parseCommand({
    args: [...args],
    options: {
      callers: { ...text, default: '256' },
      'warm-up': { ...text, default: '30' },
      rounds: { ...text, default: '5' },
      seconds: { ...text, default: '0.6' },
      profile: text,
      help: { type: 'boolean', default: false },
    },
  });
  say(values.help ? usage : machineText(describeMachine(tmpdir())));
  if (values.help) return 0;
  const callers = wholeNumber('callers', values.callers, 1, 10_000);
  const warmUpSeconds = wholeNumber('warm-up', values['warm-up'], 0, 60);
  const roundCount = wholeNumber('rounds', values.rounds, 1, 99);
  const seconds = secondsOf('seconds', values.seconds);
  const started: LoadedCluster[] = [];
  try {
    while (started.length < 2) started.push(await LoadedCluster.start(callers, []));
    const [one, three] = started as [LoadedCluster, LoadedCluster];
    await three.split();
    const rows = workloads.map((workload) => casesOf(workload, one, three));
    for (let round = -1; round < roundCount; round++) {
      for (const { loaded, order, rounds, workload } of rows.flat()) {
        await loaded.setOrder(order);
        if (round < 0) await loaded.warmUp(workload, warmUpSeconds);
        else rounds.push(await loaded.measure(workload, seconds));
      }
    }
    const header = ['Client', 'Op', 'One shard', 'Three : one', 'With order per key'];
    say(markdownTable([[...header, 'Busiest node, µs per op'], ...rows.map(rowOf)]));
    if (values.profile) for (const each of rows[0]!) await sayProfile(each, values.profile);
  } finally {
    await Promise.all(started.map((loaded) => loaded.stop()));
  }
  return 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('split', usage, () => run(args));
}
