/** The embedding API, which runs nodes inside another program, such as a test or an application. */

import { join as joinPath } from 'node:path';
import type { AccessPolicy } from '@cashe/codec';
import type { Logger } from '@cashe/host';
import { ConfigError } from '../config/errors.js';
import { readConfigFile } from '../config/file.js';
import { nodeMemory } from '../config/memory.js';
import type { AuditLevel, Founder, RunningNode } from '../config/options.js';
import { resolveOptions } from '../config/resolve.js';
import { type OptionKey, optionKeys, optionSpecs, sectionOf } from '../config/schema.js';
import type { CacheValues } from '../config/sections/cache.js';
import type { SettingOptions } from '../config/setting-option.js';
import type { Given, Source } from '../config/source.js';
import type { ClientAuth } from '../net/tls-acceptor.js';
import type { NodeTuning } from '../node/runtime.js';
import { startNode as startResolved } from '../node/start-node.js';
import { rejectMisspelled } from './option-names.js';

type Camel<Name extends string> = Name extends `${infer Head}_${infer Rest}`
  ? `${Head}${Capitalize<Camel<Rest>>}`
  : Name;
type Replicated = CacheValues & SettingOptions<'cluster'>;

/**
 * The cluster-wide settings used at bootstrap, such as `capacity` and `maxBytes`. Each name is the
 * config key without its section, in camel case.
 */
export type EmbeddedSettings = {
  readonly [Key in keyof Replicated as Key extends `${string}.${infer Name}`
    ? Camel<Name>
    : never]?: Replicated[Key];
};

/** Options of an embedded node. Omitted options have the same defaults as on the command line. */
export interface EmbeddedNodeOptions extends EmbeddedSettings {
  /** The node id. Default: raft0. */
  readonly id?: string;
  /** The client address, HOST:PORT. Port 0 picks a free port. Default: :3000 on loopback. */
  readonly listen?: string;
  /** The Raft address, HOST:PORT. Default: :4000 on loopback. */
  readonly raftListen?: string;
  readonly advertise?: string;
  readonly advertiseRaft?: string;
  /** The client address of any member to join through. */
  readonly join?: string;
  /** The cluster's initial members. They can also be listed in the `config` file. */
  readonly founders?: readonly Founder[];
  readonly config?: string;
  /** Default: ./data/<id>. */
  readonly dataDir?: string;
  /** Overrides of the addresses that this node dials for peers, each as `ID=HOST:PORT`. */
  readonly peerRoutes?: readonly string[];
  readonly rejoin?: boolean;
  readonly leaveOnExit?: boolean;
  /** The time limit for a graceful shutdown. Default: 10,000 ms. */
  readonly drainMs?: number;
  /** Paths of the PEM files for TLS. Default: no TLS. */
  readonly tls?: EmbeddedTls;
  /** The REST address, HOST:PORT. Default: no REST. */
  readonly rest?: string;
  /** The address for health checks and metrics, HOST:PORT. Default: the REST port. */
  readonly metrics?: string;
  readonly restClientAuth?: ClientAuth;
  /** The address for Redis clients, HOST:PORT. Default: no Redis port. */
  readonly redis?: string;
  readonly advertiseRedis?: string;
  readonly redisClientAuth?: ClientAuth;
  /** Further names accepted in the Host header of HTTP requests. */
  readonly allowedHosts?: readonly string[];
  /** Web origins whose pages may send HTTP requests. Default: none. */
  readonly trustedOrigins?: readonly string[];
  /** Also serve the REST routes of raft-cache, minicache and minicacher. */
  readonly compat?: boolean;
  /** The initial access policy, used if this node bootstraps a cluster. */
  readonly access?: Partial<AccessPolicy>;
  /** Which events are audited. They are logged with the field `audit: true`. Default: denials. */
  readonly audit?: AuditLevel;
  /** Instead of bootstrapping or joining, wait until a member adds this node. */
  readonly waitForJoin?: boolean;
  /** Allow non-loopback addresses without TLS. */
  readonly insecure?: boolean;
  /** The logger. Default: no logging. */
  readonly log?: Logger;
  readonly tuning?: NodeTuning;
}

export interface EmbeddedTls {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
  /** Revocation lists of the CA. Default: none. */
  readonly crl?: string;
  /** Whether the client port asks for or requires client certificates. Default: require. */
  readonly clientAuth?: ClientAuth;
}

type ValueKey = Exclude<
  keyof EmbeddedNodeOptions,
  'config' | 'tls' | 'access' | 'log' | 'tuning' | keyof EmbeddedSettings
>;

const KEYS: { readonly [K in ValueKey]: OptionKey } = {
  id: 'node.id',
  listen: 'listen.client',
  raftListen: 'listen.raft',
  advertise: 'listen.advertise_client',
  advertiseRaft: 'listen.advertise_raft',
  join: 'cluster.join_addr',
  founders: 'cluster.genesis',
  dataDir: 'node.data_dir',
  peerRoutes: 'cluster.peer_routes',
  rejoin: 'node.rejoin',
  leaveOnExit: 'node.leave_on_exit',
  drainMs: 'node.drain_ms',
  rest: 'http.rest',
  metrics: 'http.metrics',
  restClientAuth: 'http.client_auth',
  redis: 'redis.listen',
  advertiseRedis: 'redis.advertise',
  redisClientAuth: 'redis.client_auth',
  allowedHosts: 'http.allowed_hosts',
  trustedOrigins: 'http.trusted_origins',
  compat: 'http.compat',
  waitForJoin: 'cluster.wait_for_join',
  audit: 'access.audit',
  insecure: 'listen.insecure',
};

const replicatedKeys: readonly OptionKey[] = optionKeys.filter(
  (key) => optionSpecs[key].replicated === true,
);

/** Converts a config key to its embedding name: `cache.max_bytes` becomes `maxBytes`. */
function settingName(key: OptionKey): string {
  return key.slice(sectionOf(key).length + 1).replace(/_[a-z]/g, (at) => at[1]!.toUpperCase());
}

function checkNames(options: EmbeddedNodeOptions): void {
  const others = ['config', 'tls', 'access', 'log', 'tuning'];
  rejectMisspelled(options, [...Object.keys(KEYS), ...replicatedKeys.map(settingName), ...others]);
  rejectMisspelled(options.tls, ['cert', 'key', 'ca', 'crl', 'clientAuth'], 'tls.');
  rejectMisspelled(options.access, ['roles', 'bindings', 'tokens'], 'access.');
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

function sourceOf(options: EmbeddedNodeOptions): Source {
  const { tls, access } = options;
  const flat = (Object.keys(KEYS) as ValueKey[]).map((name): SpecifiedOptions => {
    return [KEYS[name], name, options[name]];
  });
  const values: Readonly<Record<string, unknown>> = { ...options };
  const settings = replicatedKeys.map((key): SpecifiedOptions => {
    const name = settingName(key);
    return [key, name, values[name]];
  });
  const nested: SpecifiedOptions[] = [
    ['tls.cert', 'tls.cert', tls?.cert],
    ['tls.key', 'tls.key', tls?.key],
    ['tls.ca', 'tls.ca', tls?.ca],
    ['tls.crl', 'tls.crl', tls?.crl],
    ['tls.client_auth', 'tls.clientAuth', tls?.clientAuth],
    ['access.roles', 'access.roles', access?.roles],
    ['access.bindings', 'access.bindings', access?.bindings],
    ['access.tokens', 'access.tokens', access?.tokens],
  ];
  return new Map(
    [...flat, ...settings, ...nested]
      .filter(([, , value]) => value !== undefined)
      .map(([key, name, value]) => [key, specified(name, value)]),
  );
}

type SpecifiedOptions = readonly [key: OptionKey, name: string, value: unknown];

function specified(name: string, value: unknown): Given {
  return { value, key: name, from: 'flag', place: () => ({}) };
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
