import type { SeededRandom } from '../environment/random.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import type { World } from '../run/world.js';

/** The targets and helpers available to one injected fault. */
export interface FaultContext {
  readonly world: World;
  /** A random generator used only by this fault. */
  readonly random: SeededRandom;
  /** The clients' network names. */
  readonly clients: readonly string[];
  readonly any: SimulatedNode;
  /** The Raft group that the fault targets, if it targets one. */
  readonly group: number;
  /** The group's latest leader, or an arbitrary node if there is none. */
  readonly leader: SimulatedNode;
  /** Runs after the current event, unless all faults have been healed by then. */
  soon(run: () => void): void;
  after(ms: number, run: () => void): void;
  /** Runs after a random delay of up to `maxMs`, unless all faults have been healed by then. */
  later(maxMs: number, run: () => void): void;
}

/** Injects a fault. Returns false if there was no suitable target. */
export type Fault = (context: FaultContext) => boolean;

export function shuffled<Item>(items: readonly Item[], random: SeededRandom): Item[] {
  const places = items.map((item) => ({ item, place: random.fraction() }));
  return places.sort((a, b) => a.place - b.place).map(({ item }) => item);
}

/** Restarts the node unless it was removed. A removed node needs an explicit rejoin. */
export function startAgain(node: SimulatedNode): void {
  if (!node.isRetired) node.start();
}

const DOWN_MS_MAX = 2_000;

/**
 * Crashes the node and restarts it later. `survivors` is the probability that an unsynced page
 * survives a power loss. With 1, only the process is killed, and the page stays unsynced.
 */
export function crash(
  { world, random, later }: FaultContext,
  node: SimulatedNode,
  survivors: number,
  downMs: number = DOWN_MS_MAX,
): void {
  if (!node.isRunning) return;
  if (survivors === 1) {
    world.trace(() => `${node.nodeId} is killed`);
    node.kill();
  } else {
    world.trace(() => `${node.nodeId} loses power, and keeps ${survivors} of its unsynced pages`);
    node.crash(() => random.chance(survivors));
  }
  node.clock.jumpWall(random.pick(WALL_JUMPS_MS));
  later(downMs, () => startAgain(node));
}

/** Wall clock jumps applied at a restart. The largest lands around the year 2099. */
const WALL_JUMPS_MS: readonly number[] = [0, 0, -5_000, 3_600_000, 2_370_000_000_000];
