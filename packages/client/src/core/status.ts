import type { CasheErrorCode } from './error.js';

/** Something about the connection changed; for logs and metrics of the application. */
export type StatusEvent =
  | { readonly kind: 'connected'; readonly address: string; readonly nodeId: string }
  | {
      readonly kind: 'disconnected';
      readonly address: string;
      readonly code: CasheErrorCode;
      readonly message: string;
    }
  | {
      readonly kind: 'leader';
      readonly group: number;
      readonly term: number;
      readonly nodeId: string;
    }
  /** Members, leaders, replicas or slots have changed; `topology` is the whole picture. */
  | { readonly kind: 'topology'; readonly topology: ClusterTopology };

/** What a node or replica is in its group; `none`: it has yet to be taken in. */
export type ReplicaRole = 'voter' | 'learner' | 'none';

export interface MemberStatus {
  readonly nodeId: string;
  /** Of its data directory. */
  readonly nodeUid: string;
  /** host:port */
  readonly clientAddress: string;
  /** In group 0, which every node has. */
  readonly role: ReplicaRole;
  /** It was asked to leave for good. */
  readonly leaving: boolean;
  readonly cordoned: boolean;
  /** Where it stands, as its operator named it; empty: not told. */
  readonly zone: string;
}

/** One replica of a group. Where there are several groups, those from 1 on have the keys. */
export interface ReplicaStatus {
  readonly group: number;
  readonly nodeId: string;
  readonly role: ReplicaRole;
  /** It goes once its group can do without it. */
  readonly leaving: boolean;
  readonly leader: boolean;
}

/** Slots that follow each other and belong to one group. */
export interface SlotRange {
  readonly group: number;
  readonly first: number;
  /** The slot behind the last one. */
  readonly end: number;
}

/** Who belongs to the cluster, and which node has which group, as far as one node knows. */
export interface ClusterTopology {
  readonly members: readonly MemberStatus[];
  readonly leaders: readonly LeaderStatus[];
  /** By group, then by node. */
  readonly replicas: readonly ReplicaStatus[];
  /** All 1,024 in order; they change when a split ends. Empty: a node of an older release told. */
  readonly slots: readonly SlotRange[];
}

export interface NodeStatus {
  readonly address: string;
  readonly state: 'idle' | 'backoff' | 'connecting' | 'ready';
  /** Known while ready. */
  readonly nodeId: string | undefined;
}

export interface LeaderStatus {
  readonly group: number;
  readonly term: number;
  /** undefined while the group has no leader. */
  readonly nodeId: string | undefined;
}

/** What the client knows about its cluster. */
export interface ClientStatus {
  /** undefined before the first node answered. */
  readonly clusterId: string | undefined;
  readonly nodes: readonly NodeStatus[];
  readonly leaders: readonly LeaderStatus[];
  /** undefined until a node has told. */
  readonly topology: ClusterTopology | undefined;
  /** Calls not settled, and those of them that are not in a batch yet. */
  readonly openOps: number;
  readonly waitingOps: number;
}
