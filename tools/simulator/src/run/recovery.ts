/**
 * A recovery run. Calls keep arriving through a fault and after it, and all must succeed again soon
 * after it has ended. Clients that wait for their responses would slow down with the cluster, and
 * hide a failure that sustains itself.
 */

import { Arrivals, type CallType, type Traffic } from '../clients/arrivals.js';
import type { CallRecord } from '../clients/call-record.js';
import type { SeededRandom } from '../environment/random.js';
import { currentLeader } from '../node/members.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import { SimulationFailure } from './failure.js';
import type { RunStats } from './run-stats.js';
import type { Swarm } from './swarm.js';
import type { World } from './world.js';

export interface Result {
  readonly stats: RunStats;
  readonly digest: string;
}

export interface Simulation extends World {
  pass(ms: number): Promise<void>;
  until(done: () => boolean, withinMs: number, what: string): Promise<void>;
  poll(done: () => boolean, withinMs: number, what: string): Promise<void>;
  hasConverged(): boolean;
  verify(records: readonly CallRecord[]): Promise<void>;
  result(): Result;
}

const STARTUP_MS = 5_000;
const BEFORE_FAULT_MS = 2_000;
const RECOVERY_MS = 10_000;
const CHECKED_MS = 4_000;
const PER_SECOND = 60;
const SPIKE_FACTOR = 9;
const STALLED_SYNC_MS = 2_000;

const FAULTS = [
  'crash',
  'hang',
  'cutLink',
  'stallLinks',
  'stallDisk',
  'stallDisks',
  'loseMajority',
  'spike',
] as const;

type RecoveryFault = (typeof FAULTS)[number];

/** Varies the shards, links and disks of a cluster with the default settings. */
export function recoverySwarm(random: SeededRandom, steady: Swarm): Swarm {
  const latencyMs = random.pick([0.5, 5, 20, 40]);
  return {
    ...steady,
    nodeCount: 3,
    replicationFactor: 3,
    shardCount: random.pick([1, 2, 3]),
    network: { ...steady.network, latencyMinMs: latencyMs, latencyMaxMs: latencyMs },
    syncMs: random.pick([0.5, 3, 10]),
  };
}

export function runRecovery(simulation: Simulation): Promise<Result> {
  const random = simulation.random.fork();
  const traffic = trafficOf(random, simulation.swarm);
  return checkRecovery(simulation, traffic, random.pick(FAULTS), random.between(1_000, 8_000));
}

function trafficOf(random: SeededRandom, { network, shardCount, syncMs }: Swarm): Traffic {
  const mixes: CallType[][] = [['script'], ['set', 'get', 'script', 'readScript']];
  if (shardCount > 1) mixes.push(['mset'], ['mset', 'set', 'get', 'script']);
  const isNear = network.latencyMaxMs + syncMs < 10;
  return {
    perSecond: PER_SECOND,
    types: random.pick(mixes),
    ways: random.pick([['sdk'], ['proxy'], ['sdk', 'proxy']] as const),
    timeoutsMs: isNear ? random.pick([[1_000], [5_000], [1_000, 5_000]]) : [5_000],
    // On slow links, the round trips limit the capacity.
    scriptMs: isNear ? 4 : 1,
    keyCount: random.pick([2_000, 20]),
  };
}

export async function checkRecovery(
  simulation: Simulation,
  traffic: Traffic,
  fault: RecoveryFault,
  faultMs: number,
): Promise<Result> {
  const { network, nodes, time } = simulation;
  for (const node of nodes) node.start();
  await simulation.pass(STARTUP_MS);
  const arrivals = new Arrivals(simulation, traffic);
  arrivals.start();
  await simulation.pass(BEFORE_FAULT_MS);
  simulation.trace(() => `${fault} for ${faultMs} ms under ${JSON.stringify(traffic)}`);
  if (simulation.nextFault() !== undefined) inject(simulation, arrivals, fault);
  await simulation.pass(faultMs);

  arrivals.factor = 1;
  network.heal();
  for (const node of nodes) {
    node.slowSyncMs = 0;
    node.resume();
    node.start();
  }
  const recoveredMs = time.nowMs + RECOVERY_MS;
  await simulation.pass(RECOVERY_MS + CHECKED_MS);
  const checked = arrivals.calls.filter(({ atMs }) => atMs >= recoveredMs);
  const haveEnded = (): boolean => checked.every(({ outcome }) => outcome !== undefined);
  const timeoutMs = Math.max(...traffic.timeoutsMs);
  await simulation.until(haveEnded, 2 * timeoutMs, 'the end of the calls');
  arrivals.stop();

  const failed = checked.filter(({ outcome }) => outcome !== 'committed');
  if (failed.length > 0) {
    const kinds = [...new Set(failed.map(({ description }) => description))].join(', ');
    const message =
      `${failed.length} of ${checked.length} calls still failed ` +
      `${RECOVERY_MS} ms after the fault ${fault}: ${kinds}`;
    throw new SimulationFailure('liveness', message);
  }
  await simulation.pass(timeoutMs);
  await simulation.verify(arrivals.records);
  const { digest, stats } = simulation.result();
  const { calls } = arrivals;
  const unknown = calls.filter(({ outcome = 'unknown' }) => outcome === 'unknown').length;
  return { digest, stats: { ...stats, calls: calls.length, unknown } };
}

function inject(simulation: Simulation, arrivals: Arrivals, fault: RecoveryFault): void {
  const { groups, network, nodes, random } = simulation;
  const leader: SimulatedNode =
    currentLeader(nodes, groups.pick(random).group) ?? random.pick(nodes);
  const other = random.pick(nodes.filter((node) => node !== leader));
  switch (fault) {
    case 'crash':
      leader.crash(() => false);
      break;
    case 'hang':
      leader.pause();
      break;
    case 'cutLink':
      network.cut(leader.nodeId, other.nodeId);
      network.cut(other.nodeId, leader.nodeId);
      break;
    case 'stallLinks':
      for (const from of nodes) for (const to of nodes) network.clog(from.nodeId, to.nodeId);
      break;
    case 'stallDisk':
      leader.slowSyncMs = STALLED_SYNC_MS;
      break;
    case 'stallDisks':
      for (const node of nodes) node.slowSyncMs = STALLED_SYNC_MS;
      break;
    case 'loseMajority':
      for (const node of nodes) if (node !== other) node.crash(() => false);
      break;
    case 'spike':
      arrivals.factor = SPIKE_FACTOR;
  }
}
