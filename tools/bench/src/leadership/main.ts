/** `npm run bench -- leadership`: measures failover time and detects spurious elections. */

import { type ChildProcess, spawn } from 'node:child_process';
import { loadavg, tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@cashe/client';
import { transferLeadership } from '../cluster/cluster-calls.js';
import { ClusterProcess } from '../cluster/cluster-process.js';
import type { NodeProcess } from '../cluster/node-process.js';
import { runCommand, say } from '../common/command-line.js';
import { describeMachine, machineText } from '../common/machine.js';
import {
  type FaultKind,
  type LeadershipOptions,
  leadershipUsage,
  parseLeadershipOptions,
} from './options.js';
import { SteadySets } from './steady-sets.js';

/** Enough concurrent writers that a request is always in flight. */
const faultCallers = 64;
/** Pause between sets in the almost idle mode, which has a single writer. */
const idlePauseMs = 100;
const pollMs = 1_000;
/**
 * Pause between faults. Nodes raise their election timeout after delays, and this lets it return to
 * normal.
 */
const restMs = 3_000;
const callTimeoutMs = 10_000;
const serveTimeoutMs = 60_000;

const signals = { kill: 'SIGKILL', stop: 'SIGSTOP', term: 'SIGTERM', move: 'transfer' } as const;

async function run(args: readonly string[]): Promise<number> {
  const options = parseLeadershipOptions(args);
  if (options === undefined) {
    say(leadershipUsage);
    return 0;
  }
  say(machineText(describeMachine(tmpdir())));
  const cluster = await ClusterProcess.start({ serveTimeoutMs });
  const loops = new BusyLoops(options.busyLoops);
  try {
    const elections = await watch(cluster, options);
    say(
      `load average after ${loadavg()
        .map((value) => value.toFixed(1))
        .join(' ')}`,
    );
    return elections > 0 ? 1 : 0;
  } finally {
    loops.stop();
    await cluster.stop('kill');
  }
}

async function watch(cluster: ClusterProcess, options: LeadershipOptions): Promise<number> {
  const cashe = await connect({ endpoints: cluster.endpoints, timeoutMs: callTimeoutMs });
  const isSteady = options.kind === 'steady';
  const sets = new SteadySets(cashe, isSteady ? 1 : faultCallers, isSteady ? idlePauseMs : 0);
  try {
    if (isSteady) return await steady(cluster, sets, options.minutes);
    for (const fault of options.faults) await measureFault(cluster, sets, fault, options.rounds);
    return 0;
  } finally {
    await sets.stop();
    await cashe.close();
  }
}

/** Watches an almost idle cluster, prints each election and returns the number of new terms. */
async function steady(cluster: ClusterProcess, sets: SteadySets, minutes: number): Promise<number> {
  const startMs = performance.now();
  const first = await highestTerm(cluster);
  let term = first;
  while (performance.now() - startMs < minutes * 60_000) {
    await sleep(pollMs);
    const next = await highestTerm(cluster);
    if (next <= term) continue;
    const seconds = ((performance.now() - startMs) / 1_000).toFixed(0);
    say(`after ${seconds} s: term ${term} → ${next}, load ${loadavg()[0]?.toFixed(1)}`);
    term = next;
  }
  const gap = `longest gap between responses ${sets.takeGapMs().toFixed(0)} ms`;
  const { acknowledged, failed } = sets;
  say(`${term - first} terms in ${minutes} min; ${acknowledged} sets, ${failed} failed; ${gap}`);
  return term - first;
}

/**
 * The highest term of group 0 on any node. A node that does not respond in time is skipped until
 * the next poll.
 */
async function highestTerm(cluster: ClusterProcess): Promise<number> {
  const terms = cluster.nodes.map(async (_, index) => {
    const status = await cluster.status(index).catch(() => undefined);
    return status?.groups.find(({ group }) => group === 0)?.term ?? 0;
  });
  return Math.max(...(await Promise.all(terms)));
}

async function measureFault(
  cluster: ClusterProcess,
  sets: SteadySets,
  fault: FaultKind,
  rounds: number,
): Promise<void> {
  const gaps: number[] = [];
  for (let round = 0; round < rounds; round += 1) {
    await sleep(restMs);
    const leader = await cluster.leader();
    sets.takeGapMs();
    const failedBefore = sets.failed;
    await begin(leader, fault);
    await sleep(pollMs);
    gaps.push(sets.takeGapMs());
    if (sets.failed > failedBefore) say(`${sets.failed - failedBefore} sets failed`);
    if (fault === 'stop') leader.resume();
    else if (fault !== 'move') leader.start();
    await cluster.waitUntilServing();
  }
  gaps.sort((a, b) => a - b);
  const median = gaps[Math.floor((gaps.length - 1) / 2)] ?? 0;
  const all = gaps.map((gap) => gap.toFixed(0)).join(' ');
  say(`${signals[fault]}: median ${median.toFixed(0)} ms of ${all}`);
}

async function begin(leader: NodeProcess, fault: FaultKind): Promise<void> {
  if (fault === 'stop') leader.pause();
  else if (fault === 'move') await transferLeadership(leader.clientAddress, '', callTimeoutMs);
  else await leader.kill(signals[fault]);
}

export function main(args: readonly string[]): Promise<void> {
  return runCommand('leadership', leadershipUsage, () => run(args));
}

/** Spawns CPU-burning processes to simulate a busy machine. */
class BusyLoops {
  readonly #loops: readonly ChildProcess[];

  constructor(count: number) {
    this.#loops = Array.from({ length: count }, () =>
      spawn('sh', ['-c', 'while :; do :; done'], { stdio: 'ignore' }),
    );
    process.once('exit', this.#kill);
  }

  stop(): void {
    process.removeListener('exit', this.#kill);
    this.#kill();
  }

  readonly #kill = (): void => {
    for (const loop of this.#loops) loop.kill('SIGKILL');
  };
}
