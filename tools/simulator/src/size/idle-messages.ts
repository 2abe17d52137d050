/** Measures the peer message rate of an idle cluster. */
import { planOf } from '../run/run-plan.js';
import { Simulation } from '../run/simulation.js';

const FACTOR = 3;
const SPREAD_WITHIN_MS = 300_000;
/** Time allowed for leader rebalancing, which moves one leader at a time after the replicas. */
const LEADERS_MS = 20_000;
const COUNTED_MS = 5_000;

/** The total rate of all nodes, with as many shards as automatic splitting would create. */
export async function idleMessagesPerSecond(nodeCount: number): Promise<number> {
  const keyGroups = nodeCount <= FACTOR ? 1 : nodeCount;
  const fixed = { nodeCount, replicationFactor: FACTOR };
  const simulation = new Simulation({ ...planOf(1), steady: true, keyGroups, fixed }, undefined);
  const { network, nodes } = simulation;
  for (const node of nodes) node.start();
  // Every node also has a replica of the meta group.
  const replicasEach = keyGroups === 1 ? 1 : 1 + FACTOR;
  const isSpread = (): boolean =>
    nodes.every(({ cluster }) => cluster?.host.replicas.size === replicasEach);
  await simulation.until(isSpread, SPREAD_WITHIN_MS, 'balanced replicas');
  await simulation.pass(LEADERS_MS);
  const before = network.counts.sent;
  await simulation.pass(COUNTED_MS);
  return ((network.counts.sent - before) * 1_000) / COUNTED_MS;
}
