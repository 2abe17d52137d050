/**
 * The types of a node's validated, resolved options. `Fields` has one property per declared option,
 * so these interfaces list only the properties that `resolve.ts` computes.
 */

import type { AccessPolicy, PolicyList, Settings } from '@cashe/codec';
import type { HostPort } from '@cashe/frontend/address';
import type { ClientAuth } from '../net/tls-acceptor.js';
import type { TrafficLimits } from '../net/traffic-guard.js';
import type { Fields } from './fields.js';
import type { Safeguards } from './safeguards.js';
import type { Layers } from './source.js';

export type { AuditLevel } from './sections/access.js';
export type { Founder } from './sections/cluster.js';
export type { LogLevel } from './sections/logging.js';

export type EvictionPolicy = Settings['eviction'];
export type LogFormat = 'json' | 'pretty';

/**
 * The replicated settings that were explicitly configured. They apply when bootstrapping a cluster,
 * and when they have changed since the node's previous start.
 */
export type GivenSettings = Partial<Settings>;

/** Paths of PEM files, which are reloaded when they change. */
export interface TlsOptions extends Fields<'tls'> {
  readonly certFile: string;
  readonly keyFile: string;
  readonly caFile: string;
  readonly clientAuth: ClientAuth;
}

export interface HttpOptions extends Fields<'http'> {
  readonly clientAuth: ClientAuth;
  /** Exceptions to the Host and Origin header checks, on both HTTP ports. */
  readonly browsers: {
    readonly allowedHosts: readonly string[];
    readonly trustedOrigins: readonly string[];
  };
}

interface RedisOptions extends Fields<'redis'> {
  readonly clientAuth: ClientAuth;
}

export interface RaftOptions extends Fields<'raft'> {
  /** The size limit of the change history that watches read. */
  readonly changeBytesMax: number;
  /** The limit on a command's arguments, and on its reply and changes, where the setting is 0. */
  readonly payloadBytesDefault?: number;
  readonly loadTokenBytesMax?: number;
  /** Whether `walBytesMax` and `followerLogBytesMax` are defaults, which grow with the data. */
  readonly walGrows?: boolean;
  readonly followerLogGrows?: boolean;
}

export interface LimitOptions extends Fields<'limits'> {
  readonly untakenBytesMax: number;
  readonly traffic: TrafficLimits;
}

export interface LogOptions extends Fields<'logging'> {
  readonly format: LogFormat;
  /** A separate file for the audit log. If undefined, audit records go to the main log. */
  readonly auditFile: string | undefined;
}

export interface NodeOptions extends Fields<'node' | 'listen' | 'cluster' | 'access'> {
  readonly listen: HostPort;
  readonly raftListen: HostPort;
  /** Maps a node id to the HOST:PORT to dial instead of that node's advertised Raft address. */
  readonly peerRoutes: ReadonlyMap<string, string>;
  readonly dataDir: string;
  /** The absolute path of the file that the options were read from, if any. */
  readonly configFile?: string;
  readonly settings: GivenSettings;
  /** The configured access policy, which applies as `settings` do. */
  readonly access: AccessPolicy;
  /** If `access` is not open, its lists that are empty only because no option gives them. */
  readonly omittedAccess: readonly PolicyList[];
  /** The sources of each given replicated option. */
  readonly layers: Layers;
  readonly tls: TlsOptions | undefined;
  readonly safeguards: Safeguards;
  readonly http: HttpOptions;
  readonly redis: RedisOptions;
  readonly raft: RaftOptions;
  readonly limits: LimitOptions;
  readonly log: LogOptions;
}

/** Why a node shut down. */
export type ExitReason =
  | { readonly kind: 'stopped' }
  /** The node was removed from the cluster and recorded that in its data directory. */
  | { readonly kind: 'removed' }
  | { readonly kind: 'failed'; readonly message: string };

export interface RunningNode {
  readonly id: string;
  /** The advertised HOST:PORT, with the port that was actually bound. */
  readonly clientAddress: string;
  readonly raftAddress: string;
  /** The bound HOST:PORT for health checks and metrics, if they have a separate port. */
  readonly metricsAddress?: string | undefined;
  /** The bound HOST:PORT for REST, or undefined if REST is off. */
  readonly restAddress?: string | undefined;
  /** The advertised HOST:PORT for Redis clients, or undefined if the Redis port is off. */
  readonly redisAddress?: string | undefined;
  /** The advertised HOST:PORT of `redis.cluster_listen`, or undefined if that port is off. */
  readonly redisClusterAddress?: string | undefined;
  /** Resolves when the node has loaded its data, and waits for nothing but other nodes. */
  readonly started?: Promise<void>;
  /** Resolves when the node first serves requests. */
  readonly ready: Promise<void>;
  /** Stops the node within `drainMs`, after leaving the cluster if `leaveOnExit`. Idempotent. */
  stop(): Promise<void>;
  /** Leaves the cluster and stops. If the node cannot leave, this rejects and it keeps running. */
  leave(): Promise<void>;
  /** True while the node waits for other members to take over its data. */
  readonly isLeaving?: boolean;
  /** Whether the node knows of several shards. */
  readonly isSharded?: boolean;
  /** Resolves when the node has shut down for any reason. Never rejects. */
  readonly closed: Promise<ExitReason>;
}
