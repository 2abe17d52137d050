/**
 * @cashe/bench: the cluster launcher, trace replay and exact-LRU model, shared with chaos and
 * tests.
 */

export { balanced, balanceMsMax, waitForMembers } from './balance.js';
export { CallerProcess } from './caller/caller-process.js';
export { type CallerOp, callerOps } from './caller/messages.js';
export {
  changeSettings,
  listMembers,
  moveReplica,
  nodeStatus,
  removeMember,
  setFirstAccess,
  transferLeadership,
} from './cluster-calls.js';
export {
  ClusterProcess,
  type ClusterProcessOptions,
  type MemberRoute,
  type MemberRoutes,
  type NodePlace,
} from './cluster-process.js';
export { freePorts } from './free-ports.js';
export { Latencies } from './latencies.js';
export type { LoadResult } from './load.js';
export { LruModel } from './lru-model.js';
export { describeMachine, machineText } from './machine.js';
export { medianRun } from './measure.js';
export type { ProcessUsage } from './node-probe.js';
export type { NodeExit, NodeProcess } from './node-process.js';
export { parseCommand, runCommand, UsageError, wholeNumber, wholeNumbers } from './options.js';
export { type ReplayClient, replay } from './replay.js';
export { pause } from './steady-sets.js';
export { grouped, table } from './table.js';
export { waitUntil } from './wait-until.js';
export { zipfKeys } from './zipf.js';
