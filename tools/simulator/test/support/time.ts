/** Gives other packages' tests the virtual time without loading the rest of the simulator. */
export { type Timer, VirtualTime } from '../../src/environment/virtual-time.js';
