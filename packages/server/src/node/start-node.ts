/** Starts one node from fully resolved options. */

import type { Logger } from '@cashe/host';
import type { NodeOptions, RunningNode } from '../config/options.js';
import { createLogger } from '../telemetry/log.js';
import { RejoiningNode } from './rejoining-node.js';
import { NodeRuntime } from './runtime.js';
import type { NodeTuning } from './wiring/tuning.js';

/**
 * Starts a node in this process and resolves once its ports are bound. The result's `ready` promise
 * resolves when the node first serves requests. If the node cannot start, this rejects with a
 * one-line, user-facing message. Each node in a process needs its own data directory.
 */
export async function startNode(
  options: NodeOptions,
  logger?: Logger,
  tuning?: NodeTuning,
): Promise<RunningNode> {
  const log = logger ?? createLogger({ ...options.log, nodeId: options.id });
  const start = (): Promise<NodeRuntime> => NodeRuntime.start(options, log, tuning ?? {});
  return options.rejoin ? new RejoiningNode(await start(), start, log) : start();
}
