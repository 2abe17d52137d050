/** The cluster of a configuration run; see configuration.ts. */
import type { SeededRandom } from '../environment/random.js';
import type { Swarm } from './swarm.js';

/** The initial capacity. Every value that an option gets later is a larger number. */
export const FIRST_VALUE = 1_000;

export function configurationSwarm(random: SeededRandom, steady: Swarm): Swarm {
  const [nodeCount, shardCount] = [random.pick([1, 3, 3, 3]), random.pick([1, 1, 2])];
  return { ...steady, nodeCount, shardCount, replicationFactor: 3, entriesMax: FIRST_VALUE };
}
