/** What the nodes of a cluster say to each other while nobody calls. */
import { planOf } from '../run/run-plan.js';
import { Simulation } from '../run/simulation.js';

const FACTOR = 3;
const SPREAD_WITHIN_MS = 300_000;
/** Leaders move one by one, after the replicas. */
const LEADERS_MS = 20_000;
const COUNTED_MS = 5_000;

/** Of all nodes together, with as many groups of keys as a cluster of that size splits into. */
export async function idleMessagesPerSecond(nodeCount: number): Promise<number> {
  const keyGroups = nodeCount <= FACTOR ? 1 : nodeCount;
  const fixed = { nodeCount, replicationFactor: FACTOR };
  const simulation = new Simulation({ ...planOf(1), steady: true, keyGroups, fixed }, undefined);
  const { network, nodes } = simulation;
  for (const node of nodes) node.start();
  // Group 0 is on every node, beside the others.
  const replicasEach = keyGroups === 1 ? 1 : 1 + FACTOR;
  const isSpread = (): boolean =>
    nodes.every(({ cluster }) => cluster?.host.replicas.size === replicasEach);
  await simulation.until(isSpread, SPREAD_WITHIN_MS, 'replicas that are spread');
  await simulation.pass(LEADERS_MS);
  const before = network.counts.sent;
  await simulation.pass(COUNTED_MS);
  return ((network.counts.sent - before) * 1_000) / COUNTED_MS;
}
