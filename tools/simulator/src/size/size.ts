/** `npm run sim -- --size`: measures rebalance planning and idle traffic in large clusters. */

import { planOf } from '../run/run-plan.js';
import { Simulation } from '../run/simulation.js';
import { PlannedCluster, type Settling } from './planned-cluster.js';

const GROUPS = 1_000;
const IDLE_NODES: readonly number[] = [3, 6, 12];

const FACTOR = 3;
const BALANCED_WITHIN_MS = 300_000;
/**
 * Time allowed for leader rebalancing, which starts once the replicas are balanced and moves one
 * leader at a time.
 */
const LEADERS_MS = 20_000;
const COUNTED_MS = 5_000;

export async function measureSize(say: (line: string) => void): Promise<void> {
  const cluster = new PlannedCluster(50, GROUPS);
  cluster.join(50);
  say(`${GROUPS} groups, 50 nodes join 50: ${textOf(cluster.settle())}`);
  cluster.join(1);
  say(`${GROUPS} groups, 1 node joins 100: ${textOf(cluster.settle())}`);
  cluster.leave(11);
  say(`${GROUPS} groups, 11 nodes of 101 leave: ${textOf(cluster.settle())}`);
  for (const nodes of IDLE_NODES) {
    const all = await idleMessagesPerSecond(nodes);
    say(`${nodes} idle nodes: ${all.toFixed(0)} messages/s, ${(all / nodes).toFixed(0)} per node`);
  }
}

function textOf({ decisionsMs, moves, movesMin, spread }: Settling): string {
  const sorted = decisionsMs.toSorted((a, b) => a - b);
  const [median, longest] = [sorted[sorted.length >> 1], sorted.at(-1)].map((ms) => ms?.toFixed(1));
  const decisions = `${sorted.length} decisions of ${median} ms, ${longest} at most`;
  return `${moves} moves (least ${movesMin}), nodes differ by ${spread}, ${decisions}`;
}

/**
 * Measures the total rate of peer messages in an idle cluster, with as many shards as automatic
 * splitting would create.
 */
async function idleMessagesPerSecond(nodeCount: number): Promise<number> {
  const shardCount = nodeCount <= FACTOR ? 1 : nodeCount;
  const fixed = { nodeCount, replicationFactor: FACTOR };
  const simulation = new Simulation({ ...planOf(1), steady: true, shardCount, fixed }, undefined);
  const { network, nodes } = simulation;
  for (const node of nodes) node.start();
  // Every node also has a replica of the meta group.
  const replicasEach = shardCount === 1 ? 1 : 1 + FACTOR;
  const isSpread = (): boolean =>
    nodes.every(({ cluster }) => cluster?.host.replicas.size === replicasEach);
  await simulation.until(isSpread, BALANCED_WITHIN_MS, 'balanced replicas');
  await simulation.pass(LEADERS_MS);
  const before = network.counts.sent;
  await simulation.pass(COUNTED_MS);
  return ((network.counts.sent - before) * 1_000) / COUNTED_MS;
}
