/**
 * The host's ports: what the turn loop needs from the world. Production drivers live in the
 * server's `wal/` and `rpc/`; the simulator doubles these interfaces. Those of the disk are in
 * `storage-ports.ts`.
 */
import type {
  AccessPolicy,
  CloseSession,
  Code,
  OpenSession,
  Origin,
  Outcome,
  ReadAnswer,
  ReadBatch,
  SessionAnswer,
  Settings,
  SettingsChanges,
  WriteAnswer,
  WriteBatch,
} from '@cashe/codec';
import type {
  AppendEntriesRequest,
  Configuration,
  InstallSnapshotRequest,
  LogIndex,
  Message,
  ReplicaId,
} from '@cashe/raft';

/** Monotonic and wall time; `nowMs` never goes back and has sub-millisecond resolution. */
export interface Clock {
  nowMs(): number;
  /** Wall time, ms since 1970: in block headers, and where no replica knows cluster time (R16). */
  wallMs(): number;
}

export interface TimerHandle {
  cancel(): void;
}

/** When things run. */
export interface Scheduler {
  /** Runs once after the I/O that is ready now has been handled (setImmediate). */
  defer(run: () => void): void;
  /** As `defer`, or earlier: once the callback that runs now is over. */
  soon?(run: () => void): void;
  every(ms: number, run: () => void): TimerHandle;
  after(ms: number, run: () => void): TimerHandle;
}

/** A structured log; levels are winston's. Never called per request at info or above. */
export interface Logger {
  error(message: string, fields?: Readonly<Record<string, unknown>>): void;
  warn(message: string, fields?: Readonly<Record<string, unknown>>): void;
  info(message: string, fields?: Readonly<Record<string, unknown>>): void;
  debug(message: string, fields?: Readonly<Record<string, unknown>>): void;
}

/** A digest of group state at an index (R12), as two unsigned 32-bit halves. */
export interface Digest {
  readonly index: LogIndex;
  readonly high: number;
  readonly low: number;
}

/** Host-level messages between replicas, beside the consensus core's. */
export interface DigestReport {
  readonly kind: 'digestReport';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly term: number;
  readonly digest: Digest;
}
export interface DigestVerdict {
  readonly kind: 'digestVerdict';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly term: number;
  readonly digest: Digest;
  /** False: no quorum agrees on any digest. */
  readonly agreed: boolean;
}
/** The trace that an entry of a message belongs to: for spans only, never part of the log. */
export interface EntryTrace {
  readonly index: LogIndex;
  readonly traceparent: string;
}

/** The core's message, with the traces of some of its entries beside them. */
export interface TracedAppend extends AppendEntriesRequest {
  readonly traces: readonly EntryTrace[];
}
export type PeerMessage = Message | TracedAppend | DigestReport | DigestVerdict | GroupNotice;

/**
 * What a group's leader tells every node of itself: many have no replica of the group, and one of
 * them decides who gets one. Between replicas of group 0, which are everywhere.
 */
export interface GroupNotice {
  readonly kind: 'groupNotice';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** Of the group, in which the leader leads. */
  readonly term: number;
  readonly about: GroupState;
}

export interface GroupState {
  readonly group: number;
  readonly leaderId: ReplicaId;
  /** Committed. */
  readonly configuration: Configuration;
  /** Members that answer and could serve if they led (R45); the leader is one of them. */
  readonly caughtUp: readonly ReplicaId[];
  readonly accessRevision: number;
  readonly settingsRevision: number;
  /** What it holds is within its part of the limits. */
  readonly isWithinLimits: boolean;
  /** How many it has. */
  readonly slots: number;
  /** Some of them, or of their keys, are on their way to it or from it (R41). */
  readonly isMovingSlots: boolean;
}

/** A replica as others reach it: ids count within a group. */
export interface ReplicaAddress {
  readonly group: number;
  readonly replicaId: ReplicaId;
}

/** Who another node is, and what lives there. */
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
  /** `undefined` bytes and no error: the end. At most one read outstanding. */
  read(done: (error: Error | undefined, chunk: Uint8Array | undefined) => void): void;
  close(): void;
}

/** How much of a snapshot from a peer is here. */
export interface ArrivingSnapshot {
  readonly receivedBytes: number;
  readonly sizeBytes: number;
}

/** Receives a snapshot's byte stream, one call at a time; `finish` or `abort` ends it. */
export interface SnapshotSink {
  write(chunk: Uint8Array, done: (error: Error | undefined) => void): void;
  /** All bytes are there: verify and sync them, then hand the message to the replica. */
  finish(done: (error: Error | undefined) => void): void;
  abort(): void;
}

/**
 * Carries messages between nodes (R28): one stream per node pair and direction, heartbeats and
 * votes first (R5). Loss is allowed and reported; memory growth is not: a full queue drops.
 */
export interface Transport {
  /** The peers to keep connections to; others are closed. Called on every change. */
  setPeers(peers: readonly PeerIdentity[]): void;
  /** Queues a message for `message.to`. Sent by `flush`, at most one batch per peer. */
  send(group: number, message: PeerMessage): void;
  flush(): void;
  /** Whether messages to the replica can leave now. */
  isConnected(replica: ReplicaAddress): boolean;
  /** Streams a snapshot on a channel of its own; `done(false)` when it did not arrive whole. */
  sendSnapshot(
    group: number,
    message: InstallSnapshotRequest,
    source: SnapshotSource,
    done: (delivered: boolean) => void,
  ): void;
  /** Sends a call to where the replica lives (hop 1); `done(undefined)`: the answer was lost. */
  forward(
    to: ReplicaAddress,
    call: ForwardedCall,
    done: (answer: ForwardedResponse | undefined) => void,
  ): void;
  close(): void;
}

/** What the transport tells the host. Called from I/O callbacks: implementations only enqueue. */
export interface TransportHandler {
  onMessage(group: number, message: PeerMessage): void;
  /** Messages to the replica were or may have been lost. */
  onUnreachable(replica: ReplicaAddress): void;
  /** The replica's process is certainly gone: connection reset, reconnect refused (R7). */
  onRefused(replica: ReplicaAddress): void;
  onConnected(node: PeerIdentity): void;
  /** A snapshot of that size begins to arrive; undefined refuses it. */
  onSnapshot(
    group: number,
    message: InstallSnapshotRequest,
    sizeBytes: number,
  ): SnapshotSink | undefined;
  /** A call forwarded by a peer, which may be no member any more; exactly one answer. */
  onForwarded(
    call: ForwardedCall,
    from: ForwardingNode,
    answer: (answer: ForwardedResponse) => void,
  ): void;
  /** A peer introduced itself; its addresses may be newer than what is known. */
  onPeerHello(peer: PeerIntroduction): void;
}

/** What a peer says about itself in its hello. */
export interface PeerIntroduction {
  readonly nodeId: string;
  readonly nodeUid: string;
  readonly clientAddress: string;
  readonly raftAddress: string;
  /** As `Room` has it. */
  readonly roomBytes: number;
}

/** Who forwards calls; with TLS the certificate of the connection names the same node. */
export type ForwardingNode = Pick<PeerIntroduction, 'nodeId' | 'nodeUid'>;

/** A call travelling to the leader; `transmission` inside is the forwarding node's own. */
export type ForwardedCall =
  | { readonly kind: 'write'; readonly batch: WriteBatch; readonly origin: Origin }
  | { readonly kind: 'read'; readonly batch: ReadBatch; readonly origin: Origin }
  | { readonly kind: 'open'; readonly open: OpenSession; readonly origin: Origin }
  | { readonly kind: 'close'; readonly close: CloseSession; readonly origin: Origin }
  | (Requester & { readonly kind: 'admin'; readonly call: AdminCall });

/** Tells when a caller has left. The platform's AbortSignal is one. */
export interface LeaveSignal {
  readonly aborted: boolean;
  addEventListener(type: 'abort', listener: () => void): void;
  removeEventListener(type: 'abort', listener: () => void): void;
}

/** Who asks for something about the cluster, and how long they wait. */
export interface Requester {
  readonly origin: Origin;
  readonly remainingMs: number;
  /** Aborted when the caller leaves: nobody waits for the answer any more. */
  readonly signal?: LeaveSignal | undefined;
}

export type ForwardedResponse = WriteAnswer | ReadAnswer | SessionAnswer | AdminResponse;

/** What operators and nodes ask of the leader: members, leadership, access and settings. */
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
      /** As `Room` has it. */
      readonly roomBytes: number;
      /** As its record has it. */
      readonly zone: string;
    }
  /** `replace`: one new directory may join under the id, which is kept out otherwise. */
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
  /** `into`: groups that are to have its slots; 0: as many as make sense. */
  | { readonly kind: 'splitGroup'; readonly group: number; readonly into: number }
  /** From a node that has observed a reason to hold automatic splits; bits of `SplitHold`. */
  | { readonly kind: 'holdSplits'; readonly holds: number }
  | { readonly kind: 'transferLeadership'; readonly group: number; readonly nodeId: string }
  | { readonly kind: 'getAccess' }
  /** A token with an empty hash keeps the one it has. */
  | {
      readonly kind: 'setAccess';
      readonly policy: AccessPolicy;
      readonly expectedRevision: number;
    }
  | { readonly kind: 'getSettings' }
  | { readonly kind: 'changeSettings'; readonly changes: SettingsChanges };

/** What a member is in a group's configuration. */
export type MemberPart = 'voter' | 'learner' | 'none';

export interface MemberView {
  readonly nodeId: string;
  readonly nodeUid: string;
  readonly clientAddress: string;
  readonly raftAddress: string;
  readonly replicaId: ReplicaId;
  /** What is committed, and not about to be replaced: what counts whoever is lost now. */
  readonly role: MemberPart;
  /** What a change under way makes of it; undefined: none is. */
  readonly becomes?: MemberPart | undefined;
  readonly leaving: boolean;
  readonly cordoned: boolean;
  readonly zone: string;
  readonly leader: boolean;
  readonly matchIndex: LogIndex;
}

/** One replica of a group on one node. */
export interface ReplicaPlace {
  readonly group: number;
  readonly nodeId: string;
  readonly replicaId: ReplicaId;
  /** What is committed; 'none': its group has yet to take it in, or nobody has told. */
  readonly role: MemberPart;
  /** It goes as soon as its group can do without it. */
  readonly leaving: boolean;
  readonly leader: boolean;
}

/** How much has come about of what is to be. */
export interface MoveProgress {
  /** Of groups of keys. */
  readonly replicasInPlace: number;
  readonly replicasWanted: number;
  readonly slotsMoved: number;
  /** 0: no group is being split. */
  readonly slotsToMove: number;
}

export type AdminResponse = { readonly kind: 'admin' } & (
  | {
      readonly result: 'refused';
      readonly code: Code;
      readonly outcome: Outcome;
      readonly message: string;
    }
  | {
      readonly result: 'members';
      readonly members: readonly MemberView[];
      readonly replicas: readonly ReplicaPlace[];
      /** What is still to come until each node has its share, a sentence each; none: nothing. */
      readonly waitsFor: readonly string[];
      /** Packed; none: as the cluster was founded. */
      readonly slots: readonly number[];
      /** The group that is being split; undefined: none is. */
      readonly splitting: number | undefined;
      /** undefined: nothing is still to come, or nobody knows yet. */
      readonly progress: MoveProgress | undefined;
    }
  | {
      readonly result: 'added';
      readonly clusterId: string;
      readonly replicaId: ReplicaId;
      /** Encoded cashe.raft.v1.GenesisRecord. */
      readonly genesisRecord: Uint8Array;
      readonly members: readonly MemberView[];
    }
  | { readonly result: 'removed' }
  | { readonly result: 'readmitted' }
  /** It is recorded, and comes about by itself. */
  | { readonly result: 'replicaMoving' }
  /** As with replicas: the groups that there will be in the end, and slots move to them. */
  | { readonly result: 'splitting'; readonly groups: readonly number[] }
  /** Answers cordonMember and uncordonMember. */
  | { readonly result: 'cordonSet' }
  | {
      readonly result: 'access';
      /** Its tokens without their hashes. */
      readonly policy: AccessPolicy;
      readonly revision: number;
    }
  | { readonly result: 'accessSet'; readonly revision: number }
  /** Answers getSettings and changeSettings. */
  | { readonly result: 'settings'; readonly settings: Settings; readonly revision: number }
  | {
      readonly result: 'transferred';
      readonly group: number;
      readonly term: number;
      readonly nodeId: string;
      readonly clientAddress: string;
    }
);
