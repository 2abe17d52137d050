/** What a node that belongs to a cluster is given: who it is, and its ports. */
import type { ConfigurationCodec, ReplicaId } from '@cashe/raft';
import type { NodeRecord, StoreGenesis } from '@cashe/store';
import type { AccessPorts } from '../access/access-guard.js';
import type { SettingsRule } from '../admin/desired-state.js';
import type { HostConfig } from '../loop/host-config.js';
import type { Clock, Logger, Scheduler, Transport } from '../ports.js';
import type { ApplyObserver } from '../replica/replica-context.js';
import type { NodeCalls } from '../requests/node-calls.js';
import type { SnapshotStore, Wal } from '../storage-ports.js';
import type { HostObserver } from '../telemetry/observer.js';
import type { HostTracer } from '../telemetry/tracer.js';

/** Who this node is in the cluster, and what the cluster started from. */
export interface ClusterIdentity {
  readonly clusterId: string;
  readonly nodeId: string;
  readonly nodeUid: string;
  /** The peer address that this process advertises, which may differ from its record. */
  readonly raftAddress?: string;
  readonly replicaId: ReplicaId;
  readonly groupCount: number;
  readonly genesisRecord: Uint8Array;
  readonly genesis: (group: number) => StoreGenesis;
  /** Members known before the log says who they are. */
  readonly members: readonly NodeRecord[];
}

export interface ClusterPorts {
  readonly config: HostConfig;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly log: Logger;
  readonly wal: Wal;
  readonly snapshots: SnapshotStore;
  readonly transport: Transport;
  readonly configurationCodec: ConfigurationCodec;
  readonly calls: NodeCalls;
  readonly access: AccessPorts;
  /** Between 0 and 1. */
  readonly random: () => number;
  readonly fatal: (error: Error) => void;
  /** The committed configuration no longer has this node (R26). */
  readonly onRemoved: () => void;
  /** Without one, every setting that the log may hold is taken. */
  readonly settingsError?: SettingsRule;
  /** As `Room` has it, of this node. */
  readonly roomBytes?: number;
  /** Hears of every entry applied here, also while booting; for the simulator. */
  readonly onApplied?: ApplyObserver;
  /** Hears what metrics count. */
  readonly observer?: HostObserver;
  /** Follows sampled batches. */
  readonly tracer?: HostTracer;
}
