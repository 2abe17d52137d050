export { TermRound } from '../../src/connections/term-round.js';
