/**
 * Executes the fault schedule. Each step injects faults, waits, heals them and waits for recovery.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Availability } from '../check/availability.js';
import type { TtlRestart } from '../check/ttl-bounds.js';
import type { ChaosCluster } from './chaos-cluster.js';
import { type Begun, deadTransferMsMax, Nemesis } from './nemesis.js';
import { faultKinds, nameOf, type Step } from './schedule.js';

/** The record of a completed step. Times are in ms since the start of the run. */
export interface StepDone {
  readonly name: string;
  readonly what: readonly string[];
  readonly fromMs: number;
  readonly healedMs: number;
  /** When the cluster was serving again. */
  readonly servedMs: number;
}

/**
 * Filled in as the run proceeds, so that completed steps are reported even if a later one fails.
 */
export interface FaultRun {
  readonly steps: StepDone[];
  /**
   * Periods in which the cluster may have reset every TTL to its full length. These times come from
   * `performance.now()`, like those in the client history.
   */
  readonly restarts: TtlRestart[];
  /** Cluster behaviour that the injected faults do not explain. */
  readonly problems: string[];
}

interface FaultOptions {
  readonly cluster: ChaosCluster;
  readonly availability: Availability;
  readonly schedule: readonly Step[];
  /** No new fault starts after this time, unless some fault kind has not had its first run yet. */
  readonly totalMs: number;
  readonly run: FaultRun;
  /** Called with true when a step's faults begin and with false when they are healed. */
  readonly onFault: (isThere: boolean) => void;
  readonly onStep: (step: StepDone) => void;
}

export const calm = 'no fault';
/** The cluster must serve again within this time after its faults are healed. */
export const recoveryMsMax = 60_000;

export async function runFaults(options: FaultOptions): Promise<void> {
  const { availability, schedule, totalMs, run, onStep } = options;
  const startMs = performance.now();
  for (const [at, step] of schedule.entries()) {
    const isLate = performance.now() - startMs >= totalMs;
    if (isLate && at >= faultKinds.length) break;
    availability.enter(nameOf(step));
    const fromMs = performance.now();
    const { what, problems, healedMs } = await perform(options, step);
    run.problems.push(...problems);
    await options.cluster.processes.waitUntilServing(recoveryMsMax);
    const servedMs = performance.now();
    availability.enter(calm);
    if (isDeadTransfer(step)) run.problems.push(...stoppedWrites(step, availability));
    if (mayRestartTtls(step)) run.restarts.push({ fromMs, toMs: servedMs });
    const done: StepDone = {
      name: nameOf(step),
      what,
      fromMs: Math.round(fromMs - startMs),
      healedMs: Math.round(healedMs - startMs),
      servedMs: Math.round(servedMs - startMs),
    };
    run.steps.push(done);
    onStep(done);
    await sleep(step.restMs);
  }
}

interface Performed {
  readonly what: readonly string[];
  readonly problems: readonly string[];
  readonly healedMs: number;
}

async function perform({ cluster, onFault }: FaultOptions, step: Step): Promise<Performed> {
  const nemesis = new Nemesis(cluster);
  const begun: Begun[] = [];
  onFault(true);
  try {
    for (const fault of step.faults) {
      begun.push(await nemesis.begin(fault));
      await sleep(step.lastsMs / step.faults.length);
    }
  } finally {
    for (const { undo } of begun.reverse()) await undo();
    onFault(false);
  }
  const reported = begun.toReversed();
  return {
    what: reported.map(({ text }) => text),
    problems: reported.flatMap(({ problem }) => problem ?? []),
    healedMs: performance.now(),
  };
}

function isDeadTransfer({ faults }: Step): boolean {
  return faults.some(({ kind }) => kind.startsWith('transferTo'));
}

/**
 * Reports a problem if writes stalled too long during a leader transfer to a dead node. The quorum
 * is intact, so they must resume quickly.
 */
function stoppedWrites(step: Step, { longestMs }: Availability): string[] {
  const ms = Math.round(longestMs.get(nameOf(step)) ?? 0);
  return ms > deadTransferMsMax ? [`no write for ${ms} ms during ${nameOf(step)}`] : [];
}

/**
 * Whether a majority may have been down at once. The cluster can then lose track of time and reset
 * every TTL to its full length.
 */
function mayRestartTtls({ faults }: Step): boolean {
  const kills = faults.filter(({ kind }) => kind.startsWith('kill'));
  return kills.length > 0 && (faults.length > 1 || /All|Majority/.test(kills[0]?.kind ?? ''));
}
