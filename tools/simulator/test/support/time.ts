/** Gives other packages' tests time and randomness without loading the rest of the simulator. */
export { SeededRandom } from '../../src/environment/random.js';
export { type Timer, VirtualTime } from '../../src/environment/virtual-time.js';
