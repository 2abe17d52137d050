/**
 * `npm run bench -- skeleton`: compares Cashe with a "skeleton" that does only the same networking
 * and fsyncs, to show how much overhead is left to optimize.
 */

import { loadavg, tmpdir } from 'node:os';
import { ClusterProcess } from '../cluster/cluster-process.js';
import type { ProcessUsage } from '../cluster/node-probe.js';
import {
  parseCommand,
  runCommand,
  say,
  wholeNumber,
  wholeNumbers,
} from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { grouped, table } from '../common/table.js';
import type { LoadResult } from '../load/load.js';
import { LoadProcess } from '../load/load-process.js';
import type { SkeletonRun } from './load.js';
import { SkeletonProcess } from './skeleton-process.js';

type Stop = () => Promise<void>;

/** A system under test: a Cashe cluster, or the skeleton (only networking and fsyncs). */
interface Side {
  readonly name: string;
  run(run: SkeletonRun): Promise<LoadResult>;
  /** Resource usage of the client, the leader and the followers, in that order. */
  usages(): Promise<ProcessUsage[]>;
}

interface Measurements {
  readonly opsPerSecond: number;
  readonly p50Ms: number;
  /** CPU time per op, for each process. */
  readonly microsPerOp: readonly number[];
}

/**
 * Enough rounds for JIT compilation to finish in both Cashe and the skeleton. Until then, the
 * compiler uses about 20 % of the CPU.
 */
const warmUpRounds = 3;

async function run(args: readonly string[]): Promise<number> {
  const options = parseSkeletonOptions(args);
  if (options === undefined) {
    say(skeletonUsage);
    return 0;
  }
  say(machineText(describeMachine(tmpdir())));
  const stops: Stop[] = [];
  try {
    const sides: Side[] = [];
    for (const groups of new Set([1, options.groups])) {
      sides.push(await casheSide(groups, options, stops), await skeletonSide(groups > 1, stops));
    }
    say(table(await measure(sides, options)));
    const loads = loadavg().map((value) => value.toFixed(1));
    say(`load average after ${loads.join(' ')}`);
  } finally {
    for (const stop of stops.toReversed()) await stop();
  }
  return 0;
}

async function casheSide(groups: number, options: SkeletonOptions, stops: Stop[]): Promise<Side> {
  const cluster = await ClusterProcess.start({ args: [`--groups=${groups}`] });
  const load = new LoadProcess([]);
  stops.push(
    () => cluster.stop('kill'),
    () => load.stop(),
  );
  await load.connect(cluster.endpoints);
  await load.fill(options.valueBytes);
  const leader = await cluster.leader();
  const nodes = [leader, ...cluster.nodes.filter((node) => node !== leader)];
  return {
    name: groups === 1 ? 'Cashe' : `Cashe, ${groups} groups`,
    run: (one) => load.run(one),
    usages: () => Promise.all([load.usage(), ...nodes.map((node) => node.usage())]),
  };
}

async function skeletonSide(isSpread: boolean, stops: Stop[]): Promise<Side> {
  const skeleton = await SkeletonProcess.start(isSpread);
  stops.push(() => skeleton.stop());
  return {
    name: isSpread ? 'skeleton, 3 leaders' : 'skeleton',
    run: (one) => skeleton.run(one),
    usages: () => skeleton.usages(),
  };
}

/**
 * Measures every case and returns the table rows. In `sides`, each Cashe cluster must be followed
 * by the skeleton that it is compared with.
 */
async function measure(sides: readonly Side[], options: SkeletonOptions): Promise<string[][]> {
  const { callers, valueBytes, seconds, rounds } = options;
  const cpu = ['client', 'leader', 'follower', 'follower'].map((name) => `${name} µs`);
  const rows = [['op', 'callers', '', 'ops/s', 'p50 ms', ...cpu, 'of the skeleton']];
  const cases = (['set', 'get'] as const).flatMap((op) =>
    callers.map((count) => ({ op, callers: count, valueBytes, seconds })),
  );
  for (let round = 0; round < warmUpRounds; round += 1) {
    for (const one of cases) for (const side of sides) await side.run(one);
  }
  for (const one of cases) {
    const all: Measurements[][] = sides.map(() => []);
    for (let round = 0; round < rounds; round += 1) {
      for (const [i, side] of sides.entries()) all[i]?.push(await results(side, one));
    }
    for (const [i, side] of sides.entries()) {
      const last = i % 2 === 0 ? percentOf(all[i] ?? [], all[i + 1] ?? []) : '';
      rows.push([one.op, String(one.callers), side.name, ...cells(all[i] ?? []), last]);
    }
  }
  return rows;
}

function percentOf(ours: readonly Measurements[], bare: readonly Measurements[]): string {
  const share = median(ours.map((own, i) => own.opsPerSecond / (bare[i]?.opsPerSecond ?? 0)));
  return `${(share * 100).toFixed(0)} %`;
}

async function results(side: Side, one: SkeletonRun): Promise<Measurements> {
  const before = await side.usages();
  const { ops, seconds, p50Ms } = await side.run(one);
  const after = await side.usages();
  const microsPerOp = after.map(
    ({ cpuMicros }, i) => (cpuMicros - (before[i]?.cpuMicros ?? 0)) / ops,
  );
  return { opsPerSecond: ops / seconds, p50Ms, microsPerOp };
}

function cells(rounds: readonly Measurements[]): string[] {
  const processes = rounds[0]?.microsPerOp ?? [];
  return [
    grouped(median(rounds.map(({ opsPerSecond }) => opsPerSecond))),
    median(rounds.map(({ p50Ms }) => p50Ms)).toFixed(2),
    ...processes.map((_, i) => median(rounds.map((one) => one.microsPerOp[i] ?? 0)).toFixed(1)),
  ];
}

/** For an even count, returns the lower of the middle two. */
function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) / 2)] ?? 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('skeleton', skeletonUsage, () => run(args));
}

interface SkeletonOptions {
  readonly callers: readonly number[];
  readonly valueBytes: number;
  readonly seconds: number;
  readonly rounds: number;
  readonly groups: number;
}

const skeletonUsage = `usage: npm run bench -- skeleton [options]

Compares Cashe with a minimal implementation: a client, a leader and two followers as processes,
one grpc-js stream between each, a majority's fdatasync for a set, a follower's reply for a get, and
nothing else. The difference in throughput is Cashe's own overhead. The runs are interleaved.

  --callers LIST     concurrent requests; default 1,10
  --value-bytes N    default 64
  --seconds N        duration of each run; default 1
  --rounds N         the medians of all rounds are shown; default 7
  --groups N         also run Cashe with N shards, and a skeleton whose three nodes all lead`;

/** Returns undefined for --help. */
function parseSkeletonOptions(args: readonly string[]): SkeletonOptions | undefined {
  const text = { type: 'string' } as const;
  const { values } = parseCommand({
    args: [...args],
    options: {
      callers: { ...text, default: '1,10' },
      'value-bytes': { ...text, default: '64' },
      seconds: { ...text, default: '1' },
      rounds: { ...text, default: '7' },
      groups: { ...text, default: '1' },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return undefined;
  return {
    callers: wholeNumbers('callers', values.callers, 1, 1_000),
    valueBytes: wholeNumber('value-bytes', values['value-bytes'], 0, 1_024),
    seconds: wholeNumber('seconds', values.seconds, 1, 60),
    rounds: wholeNumber('rounds', values.rounds, 1, 99),
    groups: wholeNumber('groups', values.groups, 1, 12),
  };
}
