/** @cashe/chaos: fault injection and fuzzing on clusters of real processes, exported for tests. */
export { runChaos } from './chaos-run.js';
export type { ChaosResult } from './figures.js';
export { canaryWrites, fuzz } from './fuzz/fuzz-process.js';
export { Network, type NodePorts } from './network.js';
export { type ChaosOptions, ciRun } from './options.js';
export { describeRun } from './report.js';
export { faultKinds } from './schedule.js';
