/**
 * `npm run bench -- mixed`: measures how concurrent large values affect the latency of small ones.
 */

import { loadavg, tmpdir } from 'node:os';
import { CallerProcess } from '../caller/caller-process.js';
import { type CallerOp, callerOps } from '../caller/messages.js';
import { ClusterProcess } from '../cluster/cluster-process.js';
import { runCommand, say } from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import { grouped, table } from '../common/table.js';
import type { LoadResult } from '../load/load.js';
import { type MixedOptions, mixedUsage, parseMixedOptions } from './options.js';

const smallBytes = 64;
const perSecondMax = 100;
const head = ['op', 'background', 'by', 'p50 ms', 'p99 ms', 'ratio', 'max ms', 'ops/s'];

type Runs = readonly LoadResult[];
interface Beside {
  readonly valueBytes: number;
  readonly by: CallerProcess;
  readonly name: string;
}

async function run(args: readonly string[]): Promise<number> {
  const options = parseMixedOptions(args);
  if (options === undefined) {
    say(mixedUsage);
    return 0;
  }
  say(machineText(describeMachine(tmpdir())));
  const cluster = await ClusterProcess.start();
  const callers: CallerProcess[] = [];
  try {
    const small = await CallerProcess.connect(cluster.endpoints);
    callers.push(small);
    const other = await CallerProcess.connect(cluster.endpoints);
    callers.push(other);
    for (const op of callerOps) await small.measure({ ...options, op, valueBytes: smallBytes });
    for (const op of callerOps) say(table([head, ...(await measure(small, other, op, options))]));
    say(
      `load average after ${loadavg()
        .map((value) => value.toFixed(1))
        .join(' ')}`,
    );
  } finally {
    for (const caller of callers) await caller.stop();
    await cluster.stop('kill');
  }
  return 0;
}

async function measure(
  small: CallerProcess,
  other: CallerProcess,
  op: CallerOp,
  options: MixedOptions,
): Promise<string[][]> {
  const kinds: (Beside | undefined)[] = [
    undefined,
    ...options.valueBytes.flatMap((valueBytes) => [
      { valueBytes, by: small, name: 'same client' },
      { valueBytes, by: other, name: 'another' },
    ]),
  ];
  const runs: LoadResult[][] = kinds.map(() => []);
  // Interleave the cases, so that unrelated load on the machine affects all of them equally.
  for (let round = 0; round < options.rounds; round += 1) {
    for (const [kind, beside] of kinds.entries()) {
      runs[kind]?.push(await measureOnce(small, op, beside, options));
    }
  }
  const alone = median(runs[0] ?? [], 'p99Ms');
  return kinds.map((beside, kind) => rowOf(op, beside, runs[kind] ?? [], alone));
}

async function measureOnce(
  small: CallerProcess,
  op: CallerOp,
  beside: Beside | undefined,
  { kibPerSecond, callers, seconds }: MixedOptions,
): Promise<LoadResult> {
  const calls = { op, callers, seconds, valueBytes: smallBytes };
  if (beside === undefined) return small.measure(calls);
  const { valueBytes, by } = beside;
  const perSecond = Math.min(perSecondMax, (kibPerSecond * 1_024) / valueBytes);
  await by.steady({ ops: callerOps, valueBytes, perSecond });
  try {
    return await small.measure(calls);
  } finally {
    const { skipped } = await by.endSteady();
    if (skipped > 0) say(`${skipped} calls for ${valueBytes} bytes skipped: too many in flight`);
  }
}

function rowOf(op: CallerOp, beside: Beside | undefined, runs: Runs, aloneMs: number): string[] {
  const p99Ms = median(runs, 'p99Ms');
  return [
    op,
    beside === undefined ? 'nothing' : `${grouped(beside.valueBytes)} bytes`,
    beside?.name ?? '',
    median(runs, 'p50Ms').toFixed(2),
    p99Ms.toFixed(2),
    (p99Ms / aloneMs).toFixed(2),
    Math.max(...runs.map(({ maxMs }) => maxMs)).toFixed(1),
    grouped(median(runs, 'ops') / (runs[0]?.seconds ?? 1)),
  ];
}

function median(runs: Runs, metric: 'p50Ms' | 'p99Ms' | 'ops'): number {
  const sorted = runs.map((run) => run[metric]).toSorted((a, b) => a - b);
  return sorted[Math.floor((sorted.length - 1) / 2)] ?? 0;
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('mixed', mixedUsage, () => run(args));
}
