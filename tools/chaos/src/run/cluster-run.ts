/**
 * The `faults` and `steady` scenarios: three nodes behind proxies run under load, first with
 * faults, then without.
 */
import { Availability } from '../check/availability.js';
import { checkHistory } from '../check/check-history.js';
import { checkRedisHistory, readEverything } from '../check/final-reads.js';
import { Recorder } from '../check/recorder.js';
import { withTtlBounds } from '../check/ttl-bounds.js';
import { ChaosCluster } from '../faults/chaos-cluster.js';
import { calm, type FaultRun, runFaults } from '../faults/faults.js';
import { makeSchedule, type Step } from '../faults/schedule.js';
import { GreedyProcess } from '../greedy/greedy-process.js';
import { SteadyLoad, type SteadyResult, steadyErrors } from '../steady/steady-load.js';
import { Workload } from '../workload/workload.js';
import type { ChaosOptions } from './options.js';
import { describeStep } from './report.js';
import type { ClusterResult, FaultResult } from './results.js';
import { writeHistory, writeJson } from './run-files.js';

const nodes = 3;
const lastsMsMin = 400;
const opsMax = 1_000_000;

interface Seen {
  readonly recorder: Recorder;
  readonly availability: Availability;
  readonly faults: FaultRun;
  readonly loadMs: number;
}

export async function runCluster(options: ChaosOptions, dir: string): Promise<ClusterResult> {
  const { parts, command } = options;
  const schedule = makeSchedule({ ...options, nodes, lastsMsMin });
  writeJson(dir, 'schedule.json', schedule);
  const reads = options.seed % 2 === 0 ? 'lease' : 'quorum';
  const cluster = await ChaosCluster.start({ dir, command, reads });
  let greedy: GreedyProcess | undefined;
  /** Violations found by checks other than the linearizability and exactly-once checkers. */
  const others: string[] = [];
  try {
    if (parts.includes('greedy'))
      greedy = await GreedyProcess.start(cluster.processes, options.greedyEveryMs);
    const seen = parts.includes('faults')
      ? await observe(options, cluster, schedule, others)
      : undefined;
    const steady = parts.includes('steady')
      ? await steadily(options, cluster, dir, others)
      : undefined;
    if (greedy?.hasEnded) others.push('the greedy client exited unexpectedly');
    others.push(...cluster.deaths);
    await cluster.stop();
    const { faults, outcome } = await conclude(dir, seen, others);
    return { faults, steady, greedy: greedy?.stats, outcome };
  } finally {
    await greedy?.stop();
    await cluster.stop();
  }
}

async function observe(
  options: ChaosOptions,
  cluster: ChaosCluster,
  schedule: readonly Step[],
  others: string[],
): Promise<Seen> {
  const { totalMs, say } = options;
  const availability = new Availability(calm, performance.now());
  const recorder = new Recorder(availability, opsMax);
  const { endpoints, redisEndpoints } = cluster;
  const workload = await Workload.connect(endpoints, recorder, { ...options, redisEndpoints });
  const startMs = performance.now();
  workload.start();
  const faults: FaultRun = { steps: [], restarts: [], problems: [] };
  try {
    await runFaults({
      cluster,
      availability,
      schedule,
      totalMs,
      run: faults,
      onFault: (isThere) => workload.hurry(isThere),
      onStep: (step) => say(describeStep(step)),
    });
    await workload.stop();
    others.push(...(await checkRedisHistory(redisEndpoints[0] ?? '', recorder)));
    others.push(...(await readEverything(cluster.processes, recorder)));
  } catch (error) {
    others.push(`liveness: ${describeError(error)}`);
  }
  const loadMs = performance.now() - startMs;
  await workload.close();
  others.push(...faults.problems);
  return { recorder, availability, faults, loadMs };
}

async function steadily(
  { seed, steadyMs, say }: ChaosOptions,
  cluster: ChaosCluster,
  dir: string,
  others: string[],
): Promise<SteadyResult | undefined> {
  say(`steady load for ${Math.round(steadyMs / 1_000)} s`);
  try {
    const onHoldings = (holdings: object): void => writeJson(dir, 'holdings.json', holdings);
    const results = await new SteadyLoad(cluster).run({ seed, steadyMs, onHoldings });
    others.push(...steadyErrors(results));
    await cluster.processes.waitUntilEqual();
    return results;
  } catch (error) {
    others.push(`steady load: ${describeError(error)}`);
    return undefined;
  }
}

async function conclude(
  dir: string,
  seen: Seen | undefined,
  others: readonly string[],
): Promise<Pick<ClusterResult, 'faults' | 'outcome'>> {
  if (seen === undefined) return { faults: undefined, outcome: checkHistory([], others) };
  const { recorder, availability, faults, loadMs } = seen;
  const ops = withTtlBounds(recorder.history.ops, faults.restarts);
  await writeHistory(dir, ops);
  writeJson(dir, 'redis-history.json', recorder.redis.ops);
  writeJson(dir, 'steps.json', faults.steps);
  const results: FaultResult = {
    loadMs,
    ops: ops.length,
    redisOps: recorder.redis.ops.filter(({ outcome }) => outcome === 'ok').length,
    keys: recorder.keys.size,
    counts: recorder.counts,
    steps: faults.steps,
    longestMs: availability.longestMs,
  };
  return { faults: results, outcome: checkHistory(ops, [...others, ...recorder.anomalies]) };
}

function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause === undefined
    ? error.message
    : `${error.message}: ${describeError(error.cause)}`;
}
