/** Slowness that does not heal: of a node's disk, its event loop and its links to other nodes. */
import { LOOP_MS } from '../environment/node-loop.js';
import type { SeededRandom } from '../environment/random.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import type { World } from '../run/world.js';

export interface Slowness {
  /** Added to every sync. */
  readonly syncMs?: number;
  /** Added to every message to or from another node. */
  readonly linkMs?: number;
  /** How long the event loop waits for the CPU each time. */
  readonly waitMs?: number;
  /** How many iterations it then runs. Default 1. */
  readonly iterations?: number;
  /** If set, each wait is random, up to `waitMs`. */
  readonly isIrregular?: boolean;
}

/** Draws one or several kinds of slowness, and for each kind the nodes that have it. */
export function drawSlowness(random: SeededRandom, nodeCount: number): Slowness[] {
  const kinds: Slowness[] = [
    { syncMs: random.pick([300, 800, 1_500, 3_000]) },
    { linkMs: random.pick([100, 250, 600]) },
    {
      waitMs: random.pick([50, 200, 600, 2_000]),
      iterations: random.pick([1, 1, 2, 20]),
      isIrregular: random.chance(0.5),
    },
  ];
  const certain = random.pick(kinds);
  const nodes: Slowness[] = Array.from({ length: nodeCount }, () => ({}));
  for (const kind of kinds) {
    if (kind !== certain && !random.chance(0.25)) continue;
    const [first, share] = [random.below(nodeCount), random.pick([0, 0.5, 1])];
    for (const [at, other] of nodes.entries()) {
      if (at === first || random.chance(share)) nodes[at] = { ...other, ...kind };
    }
  }
  return nodes;
}

/** About how long one commit takes if it needs the slowest disk, link and event loop. */
export function commitMsOf(nodes: readonly Slowness[]): number {
  const most = (field: 'syncMs' | 'linkMs' | 'waitMs'): number =>
    Math.max(...nodes.map((node) => node[field] ?? 0));
  return most('syncMs') + 4 * most('linkMs') + 6 * most('waitMs');
}

/** Slows the node down for the rest of the run, also after its restarts. */
export function makeSlow(world: World, node: SimulatedNode, slowness: Slowness): void {
  const { syncMs = 0, linkMs = 0, waitMs = 0, iterations = 1, isIrregular = false } = slowness;
  const { network, time } = world;
  node.slowSyncMs = syncMs;
  network.linkMs.set(node.nodeId, linkMs);
  if (waitMs === 0) return;
  const random = world.random.fork();
  const wait = (): void => {
    node.pause();
    time.after(isIrregular ? random.between(0, waitMs) : waitMs, () => {
      node.resume();
      time.after((iterations + 0.5) * LOOP_MS, wait);
    });
  };
  wait();
}
