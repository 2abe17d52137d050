/** The embedding API, which runs nodes inside another program, such as a test or an application. */

import { join as joinPath } from 'node:path';
import type { AccessPolicy } from '@cashe/codec';
import type { Logger } from '@cashe/host';
import { ConfigError } from '../config/errors.js';
import { readConfigFile } from '../config/file.js';
import { nodeMemory } from '../config/memory.js';
import type { Founder, RunningNode } from '../config/options.js';
import { resolveOptions } from '../config/resolve.js';
import { startNode as startResolved } from '../node/start-node.js';
import type { NodeTuning } from '../node/wiring/tuning.js';
import type { DeclaredOptions, DeclaredTlsOptions, EmbeddedSettings } from './gen/options.js';
import { checkNames, sourceOf } from './option-source.js';

/** Options of an embedded node. Omitted options have the same defaults as on the command line. */
export interface EmbeddedNodeOptions extends DeclaredOptions, EmbeddedSettings {
  /** The path of a config file, for the options that are not given here. */
  readonly config?: string;
  /** Paths of the PEM files for TLS. Default: no TLS. */
  readonly tls?: EmbeddedTls;
  /** The initial access policy, used if this node bootstraps a cluster. */
  readonly access?: Partial<AccessPolicy>;
  /** The logger. Audit records have the field `audit: true`. Default: no logging. */
  readonly log?: Logger;
  readonly tuning?: NodeTuning;
}

export interface EmbeddedTls extends DeclaredTlsOptions {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
}

/**
 * Starts a node in this process. Each node in a process needs its own data directory. Resolves once
 * the ports are bound, and rejects if the node cannot start (ConfigError, StorageError,
 * AddressInUseError or AdmissionError). The result's `ready` promise resolves when the node first
 * serves requests.
 */
export function startNode(options: EmbeddedNodeOptions): Promise<RunningNode> {
  checkNames(options);
  const file = options.config === undefined ? [] : [readConfigFile(options.config)];
  const around = { terminal: false, memoryBytes: nodeMemory().bytes };
  const resolved = resolveOptions([sourceOf(options), ...file], around);
  return startResolved(resolved.options, options.log ?? SILENT, options.tuning);
}

const ignore = (): void => undefined;
const SILENT: Logger = { error: ignore, warn: ignore, info: ignore, debug: ignore };

/** Options of a cluster in one process. */
export interface EmbeddedClusterOptions extends EmbeddedSettings {
  /** The initial members, which are all started. They can also be listed in the `config` file. */
  readonly founders?: readonly Founder[];
  readonly config?: string;
  /** Each node stores its data in `dataDir`/<id>. */
  readonly dataDir: string;
  readonly log?: Logger;
  readonly tuning?: NodeTuning;
}

export interface RunningCluster {
  readonly nodes: readonly RunningNode[];
  /** The nodes' client addresses, to pass to the SDK's `connect`. */
  readonly endpoints: readonly string[];
  /** Stops every node. */
  stop(): Promise<void>;
}

/** Starts all initial members in this process, and resolves when all of them are serving. */
export async function startCluster(options: EmbeddedClusterOptions): Promise<RunningCluster> {
  checkNames(options);
  const { dataDir, ...common } = options;
  const founders = options.founders ?? foundersOf(options.config);
  const nodes: RunningNode[] = [];
  const stop = async (): Promise<void> => {
    await Promise.all(nodes.map((node) => node.stop()));
  };
  try {
    for (const { id } of founders) {
      nodes.push(await startNode({ ...common, id, dataDir: joinPath(dataDir, id) }));
    }
    await Promise.all(nodes.map(served));
  } catch (error) {
    await stop();
    throw error;
  }
  return { nodes, endpoints: nodes.map((node) => node.clientAddress), stop };
}

/**
 * Reads the initial members from a config file. Throws ConfigError if it is invalid or has none.
 */
function foundersOf(config: string | undefined): readonly Founder[] {
  const file = config === undefined ? [] : [readConfigFile(config)];
  const { founders } = resolveOptions(file, { terminal: false }).options;
  if (founders !== undefined) return founders;
  const place = config === undefined ? {} : { file: config };
  throw new ConfigError(
    { key: 'cluster.genesis', ...place },
    'is missing: it must list the nodes to start',
  );
}

async function served(node: RunningNode): Promise<void> {
  const reason = await Promise.race([node.ready.then(() => undefined), node.closed]);
  if (reason === undefined) return;
  const detail = reason.kind === 'failed' ? `: ${reason.message}` : '';
  throw new Error(`node ${node.id} stopped before it was ready (${reason.kind})${detail}`);
}
