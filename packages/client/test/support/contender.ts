/** For the tests of other packages that count attempts to take a lock. */
export { Contender } from '../../src/locks/contender.js';
