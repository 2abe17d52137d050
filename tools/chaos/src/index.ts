/** @cashe/chaos: faults and malformed input on a cluster of real processes, for tests too. */
export { runChaos } from './chaos-run.js';
export type { Figures } from './figures.js';
export { canaryWrites, fuzz } from './fuzz/fuzz-process.js';
export { Network, type NodePorts } from './network.js';
export { type ChaosOptions, ciRun } from './options.js';
export { describeRun } from './report.js';
export { faultKinds } from './schedule.js';
