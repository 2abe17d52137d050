/**
 * @cashe/server: the API for embedding nodes in a program.
 */

export type { HostConfig, Logger } from '@cashe/host';
export type {
  EvictionPolicy,
  ExitReason,
  Founder,
  RunningNode,
} from './config/options.js';
export type { GenesisEntry } from './config/sections/cluster.js';
export {
  type EmbeddedClusterOptions,
  type EmbeddedNodeOptions,
  type EmbeddedTls,
  type RunningCluster,
  startCluster,
  startNode,
} from './embedding/embedding.js';
export type { EmbeddedSettings } from './embedding/gen/options.js';
export type { ClientAuth } from './net/tls-acceptor.js';
export type { NodeTuning } from './node/wiring/tuning.js';
