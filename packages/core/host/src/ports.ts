/**
 * The interfaces through which the host reaches the network and the clock. The server package
 * implements them for production, and the simulator has test doubles. The disk interfaces are in
 * `storage-ports.ts`.
 */
import type {
  AccessPolicy,
  CloseSession,
  Code,
  EditPosition,
  ForwardedWrite,
  KeyPattern,
  KeyUse,
  NodeConfiguration,
  OpenSession,
  Origin,
  Outcome,
  PolicyList,
  ReadBatch,
  ReadResponse,
  SessionCallResponse,
  Settings,
  SettingsChanges,
  StateDigest,
  WriteResponse,
} from '@cashe/codec';
import type {
  AppendEntriesRequest,
  Configuration,
  InstallSnapshotRequest,
  LogIndex,
  Message,
  ReplicaId,
} from '@cashe/raft';
import type { NodeRecord } from '@cashe/store';
import type { Addressed, ReadIndexMessage } from './read-index-messages.js';

/** Monotonic and wall time; `nowMs` never goes back and has sub-millisecond resolution. */
export interface Clock {
  nowMs(): number;
  /** Unix time in ms. Used in WAL block headers, and when no replica knows the cluster time. */
  wallMs(): number;
}

export interface TimerHandle {
  cancel(): void;
}

/** Timers and deferred callbacks. */
export interface Scheduler {
  /** Runs once after the I/O that is ready now has been handled (setImmediate). */
  defer(run: () => void): void;
  /** Like `defer`, but may run as early as the end of the current callback. */
  soon?(run: () => void): void;
  every(ms: number, run: () => void): TimerHandle;
  after(ms: number, run: () => void): TimerHandle;
}

/** A structured logger with winston's levels. Per-request events are logged only at debug level. */
export interface Logger {
  error(message: string, fields?: Readonly<Record<string, unknown>>): void;
  warn(message: string, fields?: Readonly<Record<string, unknown>>): void;
  info(message: string, fields?: Readonly<Record<string, unknown>>): void;
  debug(message: string, fields?: Readonly<Record<string, unknown>>): void;
}

/** A follower's state digest, sent to the leader to detect divergence. Not a Raft message. */
export interface DigestReport extends Addressed {
  readonly kind: 'digestReport';
  readonly digest: StateDigest;
}
export interface DigestDecision extends Addressed {
  readonly kind: 'digestVerdict';
  readonly digest: StateDigest;
  /**
   * True if a majority of voters has `digest`, so that replicas with another one must stop. False
   * if no digest has a majority, so that all replicas must stop.
   */
  readonly agreed: boolean;
}
/**
 * The trace context of an entry in a message. Used only for spans, and never written to the log.
 */
export interface EntryTrace {
  readonly index: LogIndex;
  readonly traceparent: string;
}

/** An AppendEntries message with the trace contexts of some of its entries. */
export interface TracedAppend extends AppendEntriesRequest {
  readonly traces: readonly EntryTrace[];
}
export type PeerMessage =
  | Message
  | TracedAppend
  | DigestReport
  | DigestDecision
  | GroupNotice
  | ReadIndexMessage
  | PauseMessage;

/**
 * Announces that the sender's node will not respond for at most `ms`. With `ms` 0, it ends that
 * pause. Like its response, it is addressed between meta group replicas and has no term.
 */
interface PauseNotice extends Addressed {
  readonly kind: 'pauseNotice';
  /** Counts the sender's pauses. */
  readonly number: number;
  readonly ms: number;
}
interface PauseResponse extends Omit<PauseNotice, 'kind' | 'ms'> {
  readonly kind: 'pauseResponse';
}
export type PauseMessage = PauseNotice | PauseResponse;

/**
 * A shard leader's heartbeat to every node, for request routing and placement planning. It is
 * addressed between meta group replicas, which exist on every node.
 */
export interface GroupNotice {
  readonly kind: 'groupNotice';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** The shard leader's term. */
  readonly term: number;
  readonly about: GroupState;
}

export interface GroupState {
  readonly group: number;
  readonly leaderId: ReplicaId;
  /** The committed configuration. */
  readonly configuration: Configuration;
  /** Responsive members that could serve as leader, including the leader itself. */
  readonly caughtUp: readonly ReplicaId[];
  readonly accessRevision: number;
  readonly settingsRevision: number;
  /** Whether the shard's data fits its share of the cache limits. */
  readonly isWithinLimits: boolean;
  /** The number of slots that the shard owns. */
  readonly slots: number;
  /** Whether slots or their keys are migrating into or out of the shard. */
  readonly isMovingSlots: boolean;
  /** The shard's part of the cache limits, counted in slots. 0 if it follows `slots`. */
  readonly budgetSlots: number;
  /** The shard whose budget `budgetSlots` includes, during a split or merge. */
  readonly partner?: number | undefined;
  /** See `SlotState.handedOver`. */
  readonly handedOver?: number | undefined;
  /** The memory that the import in progress has added. */
  readonly importedBytes?: number | undefined;
  /** The memory that the shard's keys occupy, counted in slots and rounded up. */
  readonly usedSlots: number;
  readonly revision: number;
  /** The id of the latest split or merge that the shard took part in, or 0. See `Split.id`. */
  readonly reshard: number;
  /** Older releases do not report it. */
  readonly demand?: MemoryDemand | undefined;
}

/** A shard's input to the planning of budgets. Memory is counted in slots and rounded up. */
export interface MemoryDemand {
  /** The data that cannot be evicted. */
  readonly pinnedSlots: number;
  /** The budget that waiting or rejected writes need, or 0. */
  readonly wantedSlots: number;
  /** The budget with which waiting writes would evict nothing. It claims only free memory. */
  readonly waitingSlots?: number | undefined;
  /** The data without the cold keys, which eviction takes next. */
  readonly warmSlots: number;
  /** What the latest writes have added, including what they evicted. */
  readonly growthSlots: number;
  /** The time since any of the cold keys was used. */
  readonly coldAgeMs: number;
  /** The `cluster.slots_per_node` that the report counts in. */
  readonly slotsPerNode?: number | undefined;
}

/** Identifies a replica across the cluster. Replica ids are unique only within a group. */
export interface ReplicaAddress {
  readonly group: number;
  readonly replicaId: ReplicaId;
}

/** Another node's identity, address and replicas. */
export interface PeerIdentity {
  readonly nodeId: string;
  readonly nodeUid: string;
  /** host:port for peers. */
  readonly raftAddress: string;
  readonly replicas: readonly ReplicaAddress[];
}

/** Reads a snapshot's byte stream, verified, in chunks of at most 256 KiB. */
export interface SnapshotSource {
  readonly sizeBytes: number;
  /**
   * Signals the end of the stream with no chunk and no error. At most one read may be outstanding.
   */
  read(done: (error: Error | undefined, chunk: Uint8Array | undefined) => void): void;
  close(): void;
}

/** The progress of a snapshot being received from a peer. */
export interface ArrivingSnapshot {
  readonly receivedBytes: number;
  readonly sizeBytes: number;
}

/** Receives a snapshot's byte stream, one call at a time; `finish` or `abort` ends it. */
export interface SnapshotSink {
  /** Grows while `finish` makes progress. */
  readonly progress?: number;
  write(chunk: Uint8Array, done: (error: Error | undefined) => void): void;
  /**
   * Call after the last chunk. Syncs and restores the snapshot, then passes the message to the
   * replica.
   */
  finish(done: (error: Error | undefined) => void): void;
  abort(): void;
}

/**
 * Carries messages between nodes, on one stream per node pair and direction, with priority for
 * heartbeats and votes. Queues are bounded: a full queue drops messages and reports the loss.
 */
export interface Transport {
  /** Sets the peers to stay connected to, and closes other connections. Called on every change. */
  setPeers(peers: readonly PeerIdentity[]): void;
  /** Queues a message for `message.to`. Sent by `flush`, at most one batch per peer. */
  send(group: number, message: PeerMessage): void;
  flush(): void;
  /** Whether the replica's node is currently connected. */
  isConnected(replica: ReplicaAddress): boolean;
  /**
   * Streams a snapshot on a separate connection. Calls `done(false)` if it did not arrive
   * completely.
   */
  sendSnapshot(
    group: number,
    message: InstallSnapshotRequest,
    source: SnapshotSource,
    done: (delivered: boolean) => void,
  ): void;
  /**
   * Forwards a call to the replica's node, which forwards it again only if `Origin.needsRelay` is
   * set. `done(undefined)` means that the response was lost.
   */
  forward(
    to: ReplicaAddress,
    call: ForwardedCall,
    done: (response: ForwardedResponse | undefined) => void,
  ): void;
  close(): void;
}

/**
 * Transport events. These are called from I/O callbacks, so implementations must only enqueue work.
 */
export interface TransportHandler {
  onMessage(group: number, message: PeerMessage): void;
  /** Messages to the replica were or may have been lost. */
  onUnreachable(replica: ReplicaAddress): void;
  /**
   * The replica's process is certainly dead: the connection was reset and the reconnect refused.
   */
  onRefused(replica: ReplicaAddress): void;
  onConnected(node: PeerIdentity): void;
  /** A snapshot transfer is starting. Return undefined to reject it. */
  onSnapshot(
    group: number,
    message: InstallSnapshotRequest,
    sizeBytes: number,
  ): SnapshotSink | undefined;
  /**
   * Handles a call forwarded by a peer, which may no longer be a member. Must respond exactly once.
   */
  onForwarded(
    call: ForwardedCall,
    from: ForwardingNode,
    respond: (response: ForwardedResponse) => void,
  ): void;
  /** A peer sent its hello, whose addresses may be newer than the known ones. */
  onPeerHello(peer: PeerIntroduction): void;
}

/** What a peer says about itself in its hello. */
export interface PeerIntroduction {
  readonly nodeId: string;
  readonly nodeUid: string;
  readonly clientAddress: string;
  readonly raftAddress: string;
  /** The largest `cache.max_bytes` that fits in the peer's memory, or 0 if unknown. */
  readonly roomBytes: number;
}

/** The node that forwarded a call. With TLS, the connection's certificate names the same node. */
export type ForwardingNode = Pick<PeerIntroduction, 'nodeId' | 'nodeUid'>;

/** A call forwarded to the leader. Its `transmission` number is assigned by the forwarding node. */
export type ForwardedCall =
  | ForwardedWrite
  | { readonly kind: 'read'; readonly batch: ReadBatch; readonly origin: Origin }
  | { readonly kind: 'open'; readonly open: OpenSession; readonly origin: Origin }
  | { readonly kind: 'close'; readonly close: CloseSession; readonly origin: Origin }
  | (Requester & { readonly kind: 'admin'; readonly call: AdminCall });

/** Signals that a caller has cancelled. The standard AbortSignal satisfies this interface. */
export interface CancelSignal {
  readonly aborted: boolean;
  addEventListener(type: 'abort', listener: () => void): void;
  removeEventListener(type: 'abort', listener: () => void): void;
}

/** The caller of an admin call, and the time left until its deadline. */
export interface Requester {
  readonly origin: Origin;
  readonly remainingMs: number;
  /** Aborted when the caller cancels or disconnects. */
  readonly signal?: CancelSignal | undefined;
}

export type ForwardedResponse = WriteResponse | ReadResponse | SessionCallResponse | AdminResponse;

/** Admin requests from operators and nodes: membership, leadership, access policy and settings. */
export type AdminCall =
  | { readonly kind: 'listMembers' }
  | {
      readonly kind: 'addMember';
      readonly nodeId: string;
      readonly nodeUid: string;
      readonly clientAddress: string;
      readonly raftAddress: string;
      readonly formatVersionMax: number;
      readonly clusterId: string;
      readonly rejoin: boolean;
      /** The largest `cache.max_bytes` that fits in the node's memory, or 0 if unknown. */
      readonly roomBytes: number;
      /** The node's failure zone, or empty if not set. */
      readonly zone: string;
      readonly configuration?: NodeConfiguration | undefined;
    }
  /**
   * With `replace`, a replacement node may then join under the same id. Otherwise the id is banned.
   */
  | { readonly kind: 'removeMember'; readonly nodeId: string; readonly replace: boolean }
  | { readonly kind: 'readmitMember'; readonly nodeId: string }
  | { readonly kind: 'cordonMember'; readonly nodeId: string }
  | { readonly kind: 'uncordonMember'; readonly nodeId: string }
  /** `from` and `to` are node ids. */
  | {
      readonly kind: 'moveReplica';
      readonly group: number;
      readonly from: string;
      readonly to: string;
    }
  /** `into` is the number of shards to split into, or 0 for the default. */
  | ({ readonly kind: 'splitGroup' } & SplitRequest)
  | ({ readonly kind: 'planSplit' } & SplitRequest)
  /** What a node has learned about its commands. */
  | { readonly kind: 'reportKeyUse'; readonly keyUse: KeyUse }
  /** A node reports that commands often use the keys of these patterns together. */
  | { readonly kind: 'reportBusyKeys'; readonly patterns: readonly KeyPattern[] }
  /** The leader picks each shard that is given as 0. */
  | { readonly kind: 'mergeGroup'; readonly group: number; readonly into: number }
  | { readonly kind: 'cancelReshard' }
  /** A leaving node has drained its clients. */
  | { readonly kind: 'reportDrained'; readonly nodeId: string }
  /**
   * Sent by a node that has observed a reason to block automatic splits. `holds` is a bit set of
   * `SplitHold`.
   */
  | { readonly kind: 'holdSplits'; readonly holds: number }
  | { readonly kind: 'transferLeadership'; readonly group: number; readonly nodeId: string }
  | { readonly kind: 'getAccess'; readonly withHashes?: boolean | undefined }
  /** A token with an empty hash keeps its stored hash. */
  | {
      readonly kind: 'setAccess';
      readonly policy: AccessPolicy;
      readonly expectedRevision: number;
    }
  | { readonly kind: 'getSettings' }
  | { readonly kind: 'changeSettings'; readonly changes: SettingsChanges }
  | { readonly kind: 'declare'; readonly request: ConfigurationRequest };

/** The replicated options of a starting node. */
export interface ConfigurationRequest extends NodeConfiguration {
  /** The keys that differ from the node's earlier starts. */
  readonly edited: readonly string[];
  /** The latest edit of each option that the node had passed at that start. */
  readonly seen: readonly EditPosition[];
  readonly nodeUid: string;
  /** The lists that the node's policy lacks, as opposed to those that it gives as empty. */
  readonly omitted: readonly PolicyList[];
  /** Only a restart has a record of the previous start. */
  readonly start: 'restart' | 'join' | 'upgrade';
}

export interface Revisions {
  readonly settingsRevision: number;
  readonly accessRevision: number;
}

/** A member's role in a group's configuration. */
export type MemberPart = 'voter' | 'learner' | 'none';

export interface MemberView extends Omit<NodeRecord, 'formatVersionMax'> {
  /** The committed role. During a joint change, the role from before the change. */
  readonly role: MemberPart;
  /** The role after the membership change in progress, or undefined if the role is not changing. */
  readonly becomes?: MemberPart | undefined;
  readonly leader: boolean;
  readonly matchIndex: LogIndex;
}

/** One replica of a group on one node. */
export interface ReplicaPlace {
  readonly group: number;
  readonly nodeId: string;
  readonly replicaId: ReplicaId;
  /** The committed role. 'none' if the group has not added the replica yet or has not reported. */
  readonly role: MemberPart;
  /** The replica will be removed as soon as its group can do without it. */
  readonly leaving: boolean;
  readonly leader: boolean;
}

/** The progress of rebalancing and splitting. */
export interface MoveProgress {
  /** Counts shard replicas only, not those of the meta group. */
  readonly replicasInPlace: number;
  readonly replicasWanted: number;
  readonly slotsMoved: number;
  /** 0 if no split or merge is in progress, or if it is being undone. */
  readonly slotsToMove: number;
}

export type AdminResponse = { readonly kind: 'admin' } & (
  | {
      readonly result: 'rejected';
      readonly code: Code;
      readonly outcome: Outcome;
      readonly message: string;
    }
  | {
      readonly result: 'members';
      readonly members: readonly MemberView[];
      readonly replicas: readonly ReplicaPlace[];
      /** The pending rebalancing work, one sentence each. Empty if the cluster is balanced. */
      readonly waitsFor: readonly string[];
      /** The packed slot map. Empty if it is unchanged since bootstrap. */
      readonly slots: readonly number[];
      /** The group whose slots are migrating in a split or merge, if any. */
      readonly splitting: number | undefined;
      /** In a merge, the shard that receives those slots. */
      readonly mergingInto?: number | undefined;
      /** Grows whenever a split or merge starts. */
      readonly slotsRevision?: number | undefined;
      /** Undefined if no work is pending or progress is not known yet. */
      readonly progress: MoveProgress | undefined;
    }
  | {
      readonly result: 'added';
      readonly clusterId: string;
      readonly replicaId: ReplicaId;
      /**
       * The state that the cluster was bootstrapped with, as an encoded
       * cashe.raft.v1.GenesisRecord.
       */
      readonly genesisRecord: Uint8Array;
      readonly members: readonly MemberView[];
    }
  | { readonly result: 'removed' }
  | { readonly result: 'readmitted' }
  /** The move is recorded and proceeds in the background. */
  | { readonly result: 'replicaMoving' }
  /**
   * The split is recorded and proceeds in the background. `groups` are the shards that receive
   * slots.
   */
  | { readonly result: 'splitting'; readonly groups: readonly number[] }
  | { readonly result: 'splitPlan'; readonly plan: SplitPlan }
  /** The merge is recorded and proceeds in the background. */
  | { readonly result: 'cancelling'; readonly group: number }
  | { readonly result: 'merging'; readonly group: number; readonly into: number }
  /** The response to cordonMember and uncordonMember. */
  | { readonly result: 'cordonSet' }
  | {
      readonly result: 'access';
      /** Token hashes are omitted. */
      readonly policy: AccessPolicy;
      readonly revision: number;
    }
  | { readonly result: 'accessSet'; readonly revision: number }
  | (Revisions & {
      readonly result: 'declared';
      /** The keys that the request has changed. */
      readonly changed: readonly string[];
      /** Describes each of the node's values that is not in effect. */
      readonly warnings: readonly string[];
      /** What the node sends as `seen` at its next start. */
      readonly seen: readonly EditPosition[];
    })
  /** The response to getSettings and changeSettings. */
  | { readonly result: 'settings'; readonly settings: Settings; readonly revision: number }
  | {
      readonly result: 'transferred';
      readonly group: number;
      readonly term: number;
      readonly nodeId: string;
      readonly clientAddress: string;
    }
);

export interface SplitRequest {
  readonly group: number;
  /** The number of shards to split into, or 0 for the default. */
  readonly into: number;
  /** Leaves `cluster.key_groups` as it is. */
  readonly ignoreLearned?: boolean | undefined;
}

interface PlannedSize {
  readonly keys: number;
  readonly bytes: number;
}

/** See `PlanSplitResponse` in cluster.proto. */
export interface SplitPlan {
  readonly group: number;
  readonly shards: (PlannedSize & { firstSlot: number; lastSlot: number })[];
  readonly keyGroups: (PlannedSize & { patterns: string; learned: boolean; slot: number })[];
  readonly observedMs: number;
  readonly failures: string[];
  readonly warnings: string[];
  readonly pipelines?: string | undefined;
}
