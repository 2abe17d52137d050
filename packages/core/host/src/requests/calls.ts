/**
 * The node's API for the protocol frontends (gRPC, REST and Redis). Every method may be called at
 * any time. Each request's callback is called exactly once, by the request's deadline.
 */
import type {
  AccessPolicy,
  CloseSession,
  GroupLeader,
  KeyGroups,
  LibraryTable,
  Limits,
  OpenSession,
  OpRejection,
  Origin,
  ReadBatch,
  ReadResponse,
  SessionCallResponse,
  Settings,
  SpanId,
  StateDigest,
  StepProgress,
  TermReport,
  WriteBatch,
  WriteResponse,
} from '@cashe/codec';
import type { RaftStatus } from '@cashe/raft';
import type { DatabaseCounts, StoreStats } from '@cashe/store';
import type { Changes } from '../access/audited-changes.js';
import type { KeyFeed } from '../caching/key-feed.js';
import type { Pause, PauseRequest } from '../pauses/pauses.js';
import type {
  AdminCall,
  AdminResponse,
  ArrivingSnapshot,
  CancelSignal,
  MemberView,
  ReplicaPlace,
} from '../ports.js';
import type { SnapshotHistory } from '../telemetry/observer.js';
import type { SlotHistory } from '../watch/slot-history.js';
import type { BackupResult } from './backup.js';

/** The origin of a call that the node itself makes. */
export function byNode(nodeId: string): Origin {
  return { principal: `node/${nodeId}`, address: '' };
}

/** One replica of this node, for Status. */
export interface GroupView {
  readonly group: number;
  readonly raft: RaftStatus;
  readonly leader: GroupLeader;
  readonly digest: StateDigest;
  readonly snapshotIndex: number;
  readonly snapshots: SnapshotHistory;
  readonly libraries: LibraryTable;
  readonly arriving: ArrivingSnapshot | undefined;
  readonly stats: StoreStats;
  readonly hits: number;
  readonly misses: number;
  /** The commands and scripts that were handed back because they need other shards. */
  readonly crossSlots: number;
  /** The loaded values that were not stored, because their tokens were void. */
  readonly rejectedLoads?: number;
  /** The clients that hold a lease from this replica. */
  readonly leaseHolders?: number;
  /** Size of the change history kept for watches. */
  readonly watchedBytes: number;
  /** The number of slots that the group owns, as applied by this replica. */
  readonly slots: number;
}

/** What is wrong with a node, as /readyz, INFO, `cashe status` and the console report it. */
export interface HealthView {
  /** Why the node is not ready. */
  readonly problems: readonly string[];
  /** Its faults that leave it ready, as sentences that name the node. */
  readonly warnings: readonly string[];
  /** The ids of the members to which it has no connection. */
  readonly unreachableMembers: readonly string[];
  /** The groups in use of which it knows no leader. */
  readonly leaderlessGroups: readonly number[];
}

export interface NodeView {
  /** Empty until the node belongs to a cluster. */
  readonly clusterId: string;
  readonly nodeId: string;
  readonly nodeUid: string;
  readonly clientAddress: string;
  readonly raftAddress: string;
  /** Undefined if the node does not serve Redis clients. */
  readonly redisAddress?: string | undefined;
  /** Undefined without `redis.cluster_listen`. */
  readonly redisCluster?: { readonly address: string; readonly isScanning: boolean } | undefined;
  readonly formatVersionMax: number;
  /** Set while `cluster.max_log_format` keeps `formatVersionMax` below this. */
  readonly releaseFormatVersion?: number | undefined;
  /** What the node is waiting for. Empty while it is serving. */
  readonly waitingFor: string;
  /** What the node is doing to start or to catch up. */
  readonly steps?: readonly StepProgress[];
  readonly groups: readonly GroupView[];
  /** The memory of the load tokens of all shards. */
  readonly loadTokenBytes?: number;
  readonly members: readonly MemberView[];
  /** The replicas of all groups on all nodes. */
  readonly replicas: readonly ReplicaPlace[];
  /** Undefined until the node belongs to a cluster. */
  readonly settings: Settings | undefined;
  readonly uptimeMs: number;
  /** Computed on demand, because most readers of the view do not need it. */
  readonly health?: () => HealthView;
  readonly resources?: () => ResourcesView;
}

/** As `cashe.v1.NodeResources`. */
interface ResourcesView {
  readonly syncUs?: number | undefined;
  readonly diskFreeBytes?: number | undefined;
  readonly diskBytes?: number | undefined;
  readonly certificateExpiryMs?: number | undefined;
  readonly notices: string[];
}

/**
 * The contents of a ServerHello, except for the flow control window. The object is replaced
 * whenever the settings or the shards change.
 */
export interface HelloView {
  readonly clusterId: string;
  readonly nodeId: string;
  readonly nodeUid: string;
  /** The number of groups at bootstrap. */
  readonly groupCount: number;
  readonly limits: Limits;
  readonly settingsHash: number;
  readonly keyGroups?: KeyGroups;
  readonly pipelineOrder?: Settings['pipelineOrder'];
  readonly notifyKeyspaceEvents?: Settings['notifyKeyspaceEvents'];
  readonly acceptsMixedBatches?: boolean;
  /** These identify the cluster's history. See ServerHello in kv.proto. */
  readonly recoveries?: number | undefined;
  readonly survivorUid?: string | undefined;
  /** The packed slot map. Empty if it is unchanged since bootstrap. */
  readonly slots: readonly number[];
}

export interface TopologyView {
  /** As in `cluster.key_groups`; undefined if there are none. */
  readonly keyGroups?: string | undefined;
  readonly usesRedisHash?: boolean | undefined;
  /** Whether keys are moving between shards, so that `slots` is outdated. */
  readonly isResharding?: boolean | undefined;
  readonly clusterId: string;
  readonly appliedIndex: number;
  readonly groupCount: number;
  readonly members: readonly MemberView[];
  readonly leaders: readonly GroupLeader[];
  /** Sorted by group, then by node. */
  readonly replicas: readonly ReplicaPlace[];
  /**
   * The packed slot map. Always present, because `groupCount` here is the current count, not the
   * bootstrap one.
   */
  readonly slots: readonly number[];
}

/** Reads and writes, and what a frontend must know to address them. */
export interface DataCalls {
  /** Executes locally if this node leads the group, and otherwise forwards to the leader once. */
  write(batch: WriteBatch, origin: Origin, done: (response: WriteResponse) => void): void;
  /** `done` may be called before this method returns. */
  read(batch: ReadBatch, origin: Origin, done: (response: ReadResponse) => void): void;
  open(open: OpenSession, origin: Origin, done: (response: SessionCallResponse) => void): void;
  close(close: CloseSession, origin: Origin, done: (response: SessionCallResponse) => void): void;
  hello(): HelloView | undefined;
  /** The reports of this node's replicas of `groups`, or of all its replicas if that is empty. */
  terms(groups: readonly number[]): TermReport[];
  /** The groups that may currently own `slot`, or any slot if it is undefined. */
  groupsWith(slot: number | undefined): readonly number[];
  slotHistory(): SlotHistory;
  /** The feed of a group's changed keys, or undefined unless this node leads the group. */
  keyFeed(group: number): Pick<KeyFeed, 'read' | 'wait'> | undefined;
  /** Reports whether this node still led the group after the call, by passing a read barrier. */
  confirmLeadership(group: number, timeoutMs: number, done: (leads: boolean) => void): void;
}

/** Changes to the cluster or the node, backups, and the permission checks for them. */
export interface AdminCalls {
  /** Aborting `signal` ends the wait, but a change that has already started continues. */
  admin(
    call: AdminCall,
    origin: Origin,
    remainingMs: number,
    done: (response: AdminResponse) => void,
    signal?: CancelSignal,
  ): void;
  /**
   * Opens a backup of a group that this node leads. Returns a function that cancels the request.
   * The first shard of a backup begins a new `cut`, which is passed on to the others.
   */
  backup(
    group: number,
    origin: Origin,
    remainingMs: number,
    done: (response: BackupResult) => void,
    cut?: SpanId | 'new',
  ): () => void;
  /**
   * The access policy that this node has applied. Undefined until the node belongs to a cluster.
   */
  access(): AccessPolicy | undefined;
  /**
   * Returns an error unless the caller may see the cluster's members and status. Always allowed
   * before the node belongs to a cluster. `action` names the call in the audit log.
   */
  checkView(origin: Origin, action: string): OpRejection | undefined;
  /**
   * Returns an error unless the caller may change this node's local state. Always rejected before
   * the node belongs to a cluster, since there is no policy yet. `changes` is for the audit log.
   */
  checkNodeAdmin(origin: Origin, action: string, changes?: Changes): OpRejection | undefined;
  /**
   * Blocks automatic splits for these reasons, a bit set of `SplitHold`. Has no effect until the
   * node belongs to a cluster.
   */
  holdSplits(holds: number): void;
  /** Announces a pause to all peers, and then runs `work`, which may block the event loop. */
  pause(request: PauseRequest, work: () => void): void;
}

/** What the node knows about itself, the leaders and pauses. None of these changes anything. */
export interface StatusCalls {
  /** Whether this node leads the group, and if so, whether a read would need no messages now. */
  leadership(group: number): 'none' | 'unconfirmed' | 'confirmed';
  /** For a `viewer` that may not see all keys, it leaves out what was learned from their names. */
  status(viewer?: Origin): NodeView;
  /** The counts of each database, for each of this node's replicas. */
  keyspace(): readonly (readonly DatabaseCounts[])[];
  topology(): TopologyView;
  /** Whether at least one local replica has heard from its leader within the election timeout. */
  serving(): boolean;
  /** Whether another member has announced a pause, so that its silence is no failure. */
  isPaused(nodeId: string): boolean;
  /** The time against which to check deadlines. It stands still during announced pauses. */
  deadlineClockMs(): number;
  /** A clock that stands still during a pause of any node, and never makes up for it. */
  unpausedClockMs(): number;
  /** For how long an announced pause may still delay this node's responses, or 0. */
  silenceLeftMs(): number;
  /** Subscribes to the beginnings and ends of such delays. Returns an unsubscribe function. */
  onSilence(listener: (leftMs: number) => void): () => void;
  /** Subscribes to this node's pauses, as they end. Returns an unsubscribe function. */
  onPaused(listener: (pause: Pause) => void): () => void;
  /** Subscribes to leader changes. Returns an unsubscribe function. */
  onLeader(listener: (leader: GroupLeader) => void): () => void;
  leaders(): readonly GroupLeader[];
  /** Whether this node recently reached the group's leader and a majority. Only a hint. */
  seemsAvailable(group: number): boolean;
  /** Why the meta group has no leader, and the remedy, as far as this client may know. */
  leaderlessReason(origin: Origin): string;
  /** Subscribes to changes of `topology()`. Returns an unsubscribe function. */
  onTopology(listener: () => void): () => void;
  /** Subscribes to changes of `serving()`. Returns an unsubscribe function. */
  onServing(listener: (serving: boolean) => void): () => void;
}

/** The whole API, for code that passes it on. Other code names only what it uses. */
export interface Calls extends DataCalls, AdminCalls, StatusCalls {}
