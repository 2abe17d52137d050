/**
 * The types of a node's validated, resolved options. `schema.ts` declares the options themselves.
 */

import type { AccessPolicy, Settings } from '@cashe/codec';
import type { HostPort } from '../net/address.js';
import type { ClientAuth } from '../net/tls-acceptor.js';
import type { TrafficLimits } from '../net/traffic-guard.js';

/** An initial member in `cluster.genesis`. Both addresses are the advertised HOST:PORT. */
export interface Founder {
  readonly id: string;
  readonly client: string;
  readonly raft: string;
}

export type EvictionPolicy = Settings['eviction'];
export type LogLevel = 'error' | 'warn' | 'info' | 'debug';
export type LogFormat = 'json' | 'pretty';

/**
 * The replicated settings that were explicitly configured. They apply only when bootstrapping a
 * cluster. An existing cluster keeps its own values, and the node logs a warning if they differ.
 */
export type GivenSettings = Partial<Settings>;

/** `denials` logs denied requests and cluster changes. `all` also logs reads and writes. */
export type AuditLevel = 'none' | 'denials' | 'all';

/** Paths of PEM files, which are reloaded when they change. */
export interface TlsOptions {
  readonly certFile: string;
  readonly keyFile: string;
  /** The CA that signs all node, client and admin certificates. */
  readonly caFile: string;
  /** Revocation lists of the CA. */
  readonly crlFile?: string | undefined;
  /** Applies to the gRPC client port. The peer port always requires a node certificate. */
  readonly clientAuth: ClientAuth;
}

export interface HttpOptions {
  /** The REST listen address. Undefined disables REST. */
  readonly rest: HostPort | undefined;
  /** Whether the REST port asks for client certificates when TLS is on. */
  readonly clientAuth: ClientAuth;
  /** Also serve the REST routes of raft-cache, minicache and minicacher. */
  readonly compat: boolean;
  /** The address for health checks and metrics. If undefined, the REST port serves them. */
  readonly metrics: HostPort | undefined;
  /** Exceptions to the Host and Origin header checks, on both HTTP ports. */
  readonly browsers: {
    readonly allowedHosts: readonly string[];
    readonly trustedOrigins: readonly string[];
  };
}

interface RedisOptions {
  /** The listen address. Undefined disables the Redis port. */
  readonly listen: HostPort | undefined;
  /** The HOST:PORT that SENTINEL reports. If undefined, it is derived once the port is bound. */
  readonly advertise: string | undefined;
  /** Whether the port asks for client certificates when TLS is on. */
  readonly clientAuth: ClientAuth;
  /** One name, or several separated by commas. */
  readonly sentinelName: string;
  readonly clusterMode: ClusterMode;
}

/** Which clients see the Redis port as a Redis Cluster. */
export type ClusterMode = 'auto' | 'on' | 'off';

/** Raft timing and log size limits. The timing must be the same on every node. */
export interface RaftOptions {
  readonly tickMs: number;
  /** This and the next three fields are multiples of `tickMs`. */
  readonly heartbeatMs: number;
  readonly stickinessMs: number;
  readonly electionMsMin: number;
  readonly electionMsMax: number;
  /** The upper limit for the adaptive election timeout, which can grow beyond `electionMsMax`. */
  readonly electionMsLimit: number;
  readonly slowSyncMs: number;
  readonly spareMessagesMax: number;
  readonly proposalBytesMax: number;
  readonly tailBytesMax: number;
  /** Take a snapshot after this many bytes of log, or after the last snapshot's size if larger. */
  readonly snapshotBytes: number;
  readonly followerLogBytesMax: number;
  /** The size limit of the change history that watches read. */
  readonly changeBytesMax: number;
  /** The limit on a command's arguments, and on its reply and changes, where the setting is 0. */
  readonly payloadBytesDefault?: number;
  readonly segmentBytes: number;
  readonly walBytesMax: number;
}

/** The configurable limits of the client-facing services. `GrpcLimits` documents each field. */
export interface LimitOptions {
  readonly connectionsMax: number;
  readonly callsPerConnectionMax: number;
  readonly unaryCallsMax: number;
  readonly sessionStreamsMax: number;
  readonly watchStreamsMax: number;
  readonly ownSessionPrincipalsMax: number;
  readonly batchesMax: number;
  readonly bytesMax: number;
  readonly totalBytesMax: number;
  readonly untakenBytesMax: number;
  readonly outputStallMs: number;
  readonly connectionIdleMs: number;
  readonly callDeadlineMs: number;
  readonly callDeadlineMsMax: number;
  readonly handshakesInFlightMax: number;
  readonly handshakesPerSecondMax: number;
  readonly handshakeTimeoutMs: number;
  readonly connectionAgeMs: number;
  readonly traffic: TrafficLimits;
}

export interface LogOptions {
  readonly level: LogLevel;
  readonly format: LogFormat;
  /** The log file. If undefined, the log goes to standard error. */
  readonly file: string | undefined;
  /** An additional file that receives only errors. */
  readonly errorFile: string | undefined;
  /** A separate file for the audit log. If undefined, audit records go to the main log. */
  readonly auditFile: string | undefined;
  /** Log files are rotated at this size. `filesMax` files are kept, including the current file. */
  readonly fileBytesMax: number;
  readonly filesMax: number;
}

export interface NodeOptions {
  readonly id: string;
  readonly listen: HostPort;
  readonly raftListen: HostPort;
  /** HOST:PORT. If undefined, `advertisedAddress` derives it once the port is bound. */
  readonly advertiseClient: string | undefined;
  readonly advertiseRaft: string | undefined;
  /** The client address, as HOST:PORT, of a member to join through. */
  readonly join: string | undefined;
  /** The initial members. A node that is not in the list joins through any of them. */
  readonly founders: readonly Founder[] | undefined;
  /** Maps a node id to the HOST:PORT to dial instead of that node's advertised Raft address. */
  readonly peerRoutes: ReadonlyMap<string, string>;
  readonly dataDir: string;
  /** The node's availability zone, or an empty string if it is not set. */
  readonly zone: string;
  /** The initial number of shards, used only when bootstrapping a cluster. */
  readonly keyGroups: number;
  readonly settings: GivenSettings;
  readonly tls: TlsOptions | undefined;
  readonly http: HttpOptions;
  readonly redis: RedisOptions;
  /** The initial access policy, used only when bootstrapping a cluster. */
  readonly access: AccessPolicy;
  readonly audit: AuditLevel;
  /** Instead of bootstrapping or joining, wait until a member adds this node. */
  readonly waitForJoin: boolean;
  /** Allow non-loopback addresses without TLS. */
  readonly insecure: boolean;
  readonly leaveOnExit: boolean;
  readonly rejoin: boolean;
  readonly raft: RaftOptions;
  readonly limits: LimitOptions;
  readonly log: LogOptions;
  /** The time limit for a graceful shutdown. */
  readonly drainMs: number;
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
  /** Resolves when the node first serves requests. */
  readonly ready: Promise<void>;
  /** Stops the node within `drainMs`, after leaving the cluster if `leaveOnExit`. Idempotent. */
  stop(): Promise<void>;
  /** Leaves the cluster and stops. If the node cannot leave, this rejects and it keeps running. */
  leave(): Promise<void>;
  /** Resolves when the node has shut down for any reason. Never rejects. */
  readonly closed: Promise<ExitReason>;
}
