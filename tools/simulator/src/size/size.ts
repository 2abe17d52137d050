/** `npm run sim -- --size`: measures rebalance planning and idle traffic in large clusters. */
import { idleMessagesPerSecond } from './idle-messages.js';
import { PlannedCluster, type Settling } from './planned-cluster.js';

const GROUPS = 1_000;
const IDLE_NODES: readonly number[] = [3, 6, 12];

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
