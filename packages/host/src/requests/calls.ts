/**
 * What the public services (gRPC, later REST) ask of a node. Every method may be called at any
 * time; answers come by callback, exactly once, always by the deadline the call carries.
 */
import type {
  AccessPolicy,
  CloseSession,
  GroupLeader,
  Limits,
  OpenSession,
  Origin,
  ReadAnswer,
  ReadBatch,
  SessionAnswer,
  Settings,
  WriteAnswer,
  WriteBatch,
} from '@cashe/codec';
import type { RaftStatus } from '@cashe/raft';
import type { StoreStats } from '@cashe/store';
import type { AccessRejection } from '../access/access-guard.js';
import type { Changes } from '../access/audited-changes.js';
import type {
  AdminCall,
  AdminResponse,
  ArrivingSnapshot,
  Digest,
  LeaveSignal,
  MemberView,
  ReplicaPlace,
} from '../ports.js';
import type { BackupResult } from '../snapshot/backup.js';
import type { Lineage } from '../watch/group-lineage.js';

/** A call that a node makes by itself. */
export function byNode(nodeId: string): Origin {
  return { principal: `node/${nodeId}`, address: '' };
}

/** One replica of this node, for Status. */
export interface GroupView {
  readonly group: number;
  readonly raft: RaftStatus;
  readonly leader: GroupLeader;
  readonly digest: Digest;
  readonly snapshotIndex: number;
  readonly arriving: ArrivingSnapshot | undefined;
  readonly stats: StoreStats;
  readonly hits: number;
  readonly misses: number;
  /** Of changes remembered for watches. */
  readonly watchedBytes: number;
  /** How many the group serves, as this replica has applied. */
  readonly slots: number;
}

export interface NodeView {
  /** Empty until the node belongs to a cluster. */
  readonly clusterId: string;
  readonly nodeId: string;
  readonly nodeUid: string;
  readonly clientAddress: string;
  readonly raftAddress: string;
  readonly formatVersionMax: number;
  /** What the node waits for; empty when it serves. */
  readonly waitingFor: string;
  readonly groups: readonly GroupView[];
  readonly members: readonly MemberView[];
  /** Of all groups, on all nodes. */
  readonly replicas: readonly ReplicaPlace[];
  /** undefined until the node belongs to a cluster. */
  readonly settings: Settings | undefined;
  readonly uptimeMs: number;
}

/** What a ServerHello tells, beside the window; undefined until the node belongs to a cluster. */
export interface HelloView {
  readonly clusterId: string;
  readonly nodeId: string;
  readonly nodeUid: string;
  /** With which the cluster was founded. */
  readonly groupCount: number;
  readonly limits: Limits;
  readonly settingsHash: number;
  /** Packed; none: as founded. */
  readonly slots: readonly number[];
}

export interface TopologyView {
  readonly clusterId: string;
  readonly appliedIndex: number;
  readonly groupCount: number;
  readonly members: readonly MemberView[];
  readonly leaders: readonly GroupLeader[];
  /** By group, then by node. */
  readonly replicas: readonly ReplicaPlace[];
  /** Packed, also when they are as founded: `groupCount` is not that of the founding. */
  readonly slots: readonly number[];
}

export interface Calls {
  hello(): HelloView | undefined;
  /** Groups that may have the key now; undefined: any key. */
  groupsWith(key: string | undefined): readonly number[];
  lineageOf(group: number): Lineage;
  /** A client that may be unable to follow a split has connected: holds automatic splits. */
  oldClientConnected(origin: Origin): void;
  /** Executes here when this node leads the group, else forwards once (R30). */
  write(batch: WriteBatch, origin: Origin, done: (answer: WriteAnswer) => void): void;
  read(batch: ReadBatch, origin: Origin, done: (answer: ReadAnswer) => void): void;
  open(open: OpenSession, origin: Origin, done: (answer: SessionAnswer) => void): void;
  close(close: CloseSession, origin: Origin, done: (answer: SessionAnswer) => void): void;
  /** `signal` is aborted when the caller leaves: its wait ends, a change that began goes on. */
  admin(
    call: AdminCall,
    origin: Origin,
    remainingMs: number,
    done: (answer: AdminResponse) => void,
    signal?: LeaveSignal,
  ): void;
  /** The entries of a group that this node leads; returns how to give it up. */
  backup(
    group: number,
    origin: Origin,
    remainingMs: number,
    done: (answer: BackupResult) => void,
  ): () => void;
  /** The policy applied here; undefined until the node belongs to a cluster. */
  access(): AccessPolicy | undefined;
  /**
   * Why the caller may not see the cluster's members and state (`action` names the call, for the
   * audit log), by the policy applied here; undefined: it may, also while there is no cluster.
   */
  checkView(origin: Origin, action: string): AccessRejection | undefined;
  /**
   * Why the caller may not change this node alone (`changes`: what would, for the audit log);
   * refused while there is no cluster to say who may.
   */
  checkNodeAdmin(origin: Origin, action: string, changes?: Changes): AccessRejection | undefined;
  status(): NodeView;
  topology(): TopologyView;
  /** True while every group here knows a leader heard from within the election timeout. */
  serving(): boolean;
  /** Current leaders, and called on each change; returns how to stop. */
  onLeader(listener: (leader: GroupLeader) => void): () => void;
  leaders(): readonly GroupLeader[];
  /** Called (without arguments) when topology() changed; returns how to stop. */
  onTopology(listener: () => void): () => void;
  /** Called when serving() changed; returns how to stop. */
  onServing(listener: (serving: boolean) => void): () => void;
}
