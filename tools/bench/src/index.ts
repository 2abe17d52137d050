/** @cashe/bench: the cluster launcher and helpers that tools/chaos and the tests share. */

export { type ProcessExit, Subprocess } from '@cashe/server/runtime';
export { balanced, balanceMsMax, shrinkTo, waitForMembers } from './cluster/balance.js';
export {
  changeSettings,
  listMembers,
  moveReplica,
  nodeStatus,
  removeMember,
  setFirstAccess,
  transferLeadership,
} from './cluster/cluster-calls.js';
export {
  ClusterProcess,
  type ClusterProcessOptions,
  type MemberRoute,
  type MemberRoutes,
  type NodePlace,
  nodePlaces,
} from './cluster/cluster-process.js';
export { ExtraPorts } from './cluster/extra-ports.js';
export { freePorts } from './cluster/free-ports.js';
export type { ProcessUsage } from './cluster/node-probe.js';
export { NodeProcess, ownCommand } from './cluster/node-process.js';
export { ProcessCalls } from './cluster/process-calls.js';
export { waitUntil } from './cluster/wait-until.js';
export { clientCredentialsOf, issueCertificates, tlsFilesOf } from './common/certificates.js';
export { sdkOf, serverOf } from './common/checkout.js';
export {
  listOf,
  parseCommand,
  runCommand,
  runSubcommand,
  say,
  UsageError,
  wholeNumber,
  wholeNumbers,
} from './common/command-line.js';
export { Latencies } from './common/latencies.js';
export { describeMachine, machineText } from './common/machine.js';
export { grouped, markdownTable, table } from './common/table.js';
export { buildSyncHook } from './delays/sync-hook.js';
export type { LoadResult } from './load/load.js';
export { LoadProcess } from './load/load-process.js';
export { librariesDir } from './port/bullmq.js';
export { medianRun } from './rounds/ratios.js';
