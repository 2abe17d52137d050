/**
 * Every type that crosses the boundary of the consensus core.
 *
 * The core is a function of (state, message): it performs no I/O, reads no clock, holds no timer
 * and draws randomness only from a generator seeded by its configuration. Terms are the Raft
 * paper's ("In Search of an Understandable Consensus Algorithm", extended version) and, where the
 * paper is silent, etcd's.
 */

/** A Raft term. Never negative, never decreases; safe up to 2^53 - 1. */
export type Term = number;
/** A position in the log; the first entry has index 1, index 0 stands for "before the log". */
export type LogIndex = number;
/** Identifies one replica of a group. Ids are never reused. 0 means "none". */
export type ReplicaId = number;

/** The kind of a log entry: `noop` starts a leader's term, `configuration` changes the members. */
export type EntryKind = 'normal' | 'configuration' | 'noop';

/** One position of the log. `data` is opaque to the core and never changed once appended. */
export interface Entry {
  readonly term: Term;
  readonly index: LogIndex;
  readonly kind: EntryKind;
  readonly data: Uint8Array;
}

/**
 * The members of a group. Joint (thesis section 4.3) while `votersOutgoing` is not empty: then a
 * decision needs a majority of `voters` and a majority of `votersOutgoing`.
 */
export interface Configuration {
  readonly voters: readonly ReplicaId[];
  readonly votersOutgoing: readonly ReplicaId[];
  readonly learners: readonly ReplicaId[];
  /** The highest id that was ever a member. A non-member at or below it is treated as removed. */
  readonly replicaIdMax: ReplicaId;
}

/** Turns configurations into entry data and back; injected, since the core knows no wire format. */
export interface ConfigurationCodec {
  encode(configuration: Configuration): Uint8Array;
  decode(data: Uint8Array): Configuration;
}

/** The state Raft requires on stable storage; `commitIndex` may lag (it is written lazily). */
export interface HardState {
  readonly currentTerm: Term;
  readonly votedFor: ReplicaId;
  readonly commitIndex: LogIndex;
}

/** Describes a snapshot, which replaces all entries up to and including `lastIncludedIndex`. */
export interface SnapshotMeta {
  readonly lastIncludedIndex: LogIndex;
  readonly lastIncludedTerm: Term;
  readonly configuration: Configuration;
}

export type Role = 'follower' | 'preCandidate' | 'candidate' | 'leader';

/**
 * Fields common to all messages. Some also have `clusterTime` (ms), which the core sets to 0 and
 * ignores: the host fills it in when sending and reads it when receiving.
 */
interface MessageBase {
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly term: Term;
}

/**
 * The highest committed index that a replica is known to have stored durably. If its log is later
 * shorter, its storage was rolled back.
 */
export interface HeldIndex {
  readonly replicaId: ReplicaId;
  readonly index: LogIndex;
}

export interface RequestVoteRequest extends MessageBase {
  readonly kind: 'requestVoteRequest';
  /** PreVote (thesis section 9.6): `term` is the term the sender would campaign in. */
  readonly preVote: boolean;
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: Term;
  /** Set when TimeoutNow asked for the campaign: voters skip stickiness (thesis section 3.10). */
  readonly leadershipTransfer: boolean;
  /**
   * The highest committed index that the receiver is known to have stored, so that it can detect
   * lost entries.
   */
  readonly heldIndex?: LogIndex | undefined;
}

export interface RequestVoteResponse extends MessageBase {
  readonly kind: 'requestVoteResponse';
  readonly preVote: boolean;
  readonly voteGranted: boolean;
  /**
   * Set instead of `voteGranted` by a voter that has lost entries. Such a vote counts only if all
   * voters agree.
   */
  readonly grantedAfterRollback?: boolean | undefined;
  /** The term of the request being responded to. Responses to other campaigns are ignored. */
  readonly requestTerm: Term;
  /** The voter's estimate of cluster time in ms. Filled in by the host. */
  clusterTime: number;
  /** The term of the leader from which `clusterTime` was learned. Filled in by the host. */
  clusterTimeTerm: Term;
}

export interface AppendEntriesRequest extends MessageBase {
  readonly kind: 'appendEntriesRequest';
  readonly prevLogIndex: LogIndex;
  readonly prevLogTerm: Term;
  readonly entries: readonly Entry[];
  readonly leaderCommit: LogIndex;
  /** Cluster time in ms. Filled in by the host. */
  clusterTime: number;
}

export interface AppendEntriesResponse extends MessageBase {
  readonly kind: 'appendEntriesResponse';
  readonly success: boolean;
  /** On success: everything up to here is durable at the sender and equals the leader's log. */
  readonly matchIndex: LogIndex;
  /** Echo of the request's prevLogIndex, so that a stale rejection is recognised. */
  readonly prevLogIndex: LogIndex;
  /** On rejection: where to probe next (the follower's best guess), with its term there. */
  readonly hintIndex: LogIndex;
  readonly hintTerm: Term;
  /** The sender's applied index (0 while it restores a snapshot). Older releases omit it. */
  readonly appliedIndex: LogIndex | undefined;
  /** The sender has lost entries that it acknowledged, and has not caught up yet. */
  readonly rolledBack?: boolean | undefined;
}

/**
 * A heartbeat. It is separate from AppendEntries and has no entries, so it never waits behind bulk
 * data.
 */
export interface HeartbeatRequest extends MessageBase {
  readonly kind: 'heartbeatRequest';
  /** The index the receiver may commit. Never above the index it has acknowledged. */
  readonly leaderCommit: LogIndex;
  /**
   * The leader's actual commit index. The receiver uses it only to measure its own staleness. The
   * host sets it to 0 while the leader has no recent contact with a quorum.
   */
  commitIndex: LogIndex;
  /**
   * The number of this heartbeat broadcast, which the response echoes to confirm reads and grant
   * leases. 0 if no confirmation is needed. Numbers increase within a term.
   */
  readonly readRound: number;
  /**
   * The highest committed index that each voter has stored, for detecting lost entries. Sent only
   * in periodic heartbeats.
   */
  readonly heldIndexes?: readonly HeldIndex[] | undefined;
  /**
   * Only for a receiver that has lost entries: it may vote again once it has stored this index. 0
   * means not yet.
   */
  readonly caughtUpIndex?: LogIndex | undefined;
  /** Cluster time in ms. Filled in by the host. */
  clusterTime: number;
}

export interface HeartbeatResponse extends MessageBase {
  readonly kind: 'heartbeatResponse';
  readonly readRound: number;
  /** The sender's applied index (0 while it restores a snapshot). Older releases omit it. */
  readonly appliedIndex: LogIndex | undefined;
  /**
   * Lease grant: for this long the sender will not vote, except in a leader transfer. 0 means no
   * grant.
   */
  readonly promisedMs: number;
  /** See `RaftCore.announceStop` and `RaftCore.declineLeadership`. */
  readonly stopping?: boolean | undefined;
  /** The sender has lost entries that it acknowledged, and has not caught up yet. */
  readonly rolledBack?: boolean | undefined;
}

/**
 * Tells the follower to replace its log with a snapshot, whose bytes travel outside the core. The
 * leader's core emits this once for a follower whose next entry was compacted, with `snapshot`
 * describing the base of the in-memory log. The host may stream that snapshot, a newer one, or an
 * older one whose following entries are all still on disk, and substitutes the metadata of what it
 * sent. The receiving host steps this message only after the bytes are complete, verified and
 * synced.
 */
export interface InstallSnapshotRequest extends MessageBase {
  readonly kind: 'installSnapshotRequest';
  readonly snapshot: SnapshotMeta;
  /** Cluster time in ms. Filled in by the host. */
  clusterTime: number;
}

export interface InstallSnapshotResponse extends MessageBase {
  readonly kind: 'installSnapshotResponse';
  /**
   * The sender has durably stored everything up to this index. It is the snapshot's last index, or
   * the sender's commit index if that was already higher.
   */
  readonly matchIndex: LogIndex;
}

/** Thesis section 3.10: campaign now, without PreVote. */
export interface TimeoutNowRequest extends MessageBase {
  readonly kind: 'timeoutNowRequest';
  /** How long a campaign can still succeed. The host drops the message if it arrives later. */
  readonly validTicks: number;
  clusterTime: number;
}

/** Notifies a replica that the committed configuration has removed it. */
export interface GoneNotice extends MessageBase {
  readonly kind: 'goneNotice';
}

export type Message =
  | RequestVoteRequest
  | RequestVoteResponse
  | AppendEntriesRequest
  | AppendEntriesResponse
  | HeartbeatRequest
  | HeartbeatResponse
  | InstallSnapshotRequest
  | InstallSnapshotResponse
  | TimeoutNowRequest
  | GoneNotice;

/** Settings of one replica's core. Times are in ticks (10 ms by default). */
export interface RaftConfig {
  readonly tickMs: number;
  readonly replicaId: ReplicaId;
  readonly configurationCodec: ConfigurationCodec;
  /** Seed of the generator behind election timeouts; any 32-bit number. */
  readonly seed: number;
  readonly heartbeatTicks: number;
  /** A voter that heard from a leader within this many ticks denies votes and pre-votes. */
  readonly stickinessTicks: number;
  /**
   * The most ticks that the host may deliver in one burst to catch up. Lease grants allow for this.
   */
  readonly lateTicksMax: number;
  /** The election timeout is uniform in [electionTicksMin, electionTicksMax]. */
  readonly electionTicksMin: number;
  readonly electionTicksMax: number;
  /**
   * The limit to which the adaptive election timeout may raise electionTicksMax
   * (adaptive-timeout.ts).
   */
  readonly electionTicksLimit: number;
  /** Bytes of entry data per AppendEntries; one entry always fits. */
  readonly appendBytesMax: number;
  /** Limits on in-flight AppendEntries per follower, in messages and in entry bytes. */
  readonly inflightAppendsMax: number;
  readonly inflightBytesMax: number;
  /**
   * Limit on in-flight entry bytes to a learner, so that catching up does not starve the other
   * groups on its node. After `learnerTicksMax` the learner gets a voter's limit, since it may be
   * far away or the write rate may be high.
   */
  readonly learnerBytesMax: number;
  readonly learnerTicksMax: number;
  /**
   * Limit on the appends, and on the ReadIndex heartbeats, sent per tick to a follower that the
   * quorum does not need. At least 1.
   */
  readonly spareMessagesMax: number;
  /**
   * Limit on the bytes of committed entries given to the host and not yet reported by `applied()`.
   */
  readonly applyingBytesMax: number;
  /** The largest apply backlog, in bytes, with which a replica still counts as ready to lead. */
  readonly applyLagBytesMax: number;
  /**
   * Size limit of the in-memory log in bytes. The oldest entries are dropped once applied and
   * durable.
   */
  readonly tailBytesMax: number;
  /**
   * Limit on reads awaiting a heartbeat round or the leader's no-op. Further reads are rejected.
   */
  readonly pendingReadsMax: number;
}

/** A replica's initial state, read from stable storage or created for a new group. */
export interface RestoredState {
  readonly hardState: HardState;
  /** The log before `entries[0]`: its last index and term, and the configuration in force there. */
  readonly base: SnapshotMeta;
  /** Contiguous, from `base.lastIncludedIndex + 1`; all durable. */
  readonly entries: readonly Entry[];
  /** The state machine already contains everything up to here (base <= applied <= commit). */
  readonly appliedIndex: LogIndex;
  /** Whether the replica may have granted a leader lease before it stopped. */
  readonly mayHavePromised?: boolean;
}

/** The result of a proposal. */
export type ProposeResult =
  | { readonly kind: 'appended'; readonly term: Term; readonly firstIndex: LogIndex }
  | { readonly kind: 'notLeader'; readonly leaderId: ReplicaId }
  /**
   * The in-memory log is full of entries that cannot be dropped yet, or leadership is being
   * transferred.
   */
  | { readonly kind: 'busy'; readonly reason: 'tailFull' | 'transferring' };

/** A membership change. Changing more than one voter requires joint consensus. */
export type MembershipChange =
  | { readonly kind: 'addLearner'; readonly replicaId: ReplicaId }
  | { readonly kind: 'removeLearner'; readonly replicaId: ReplicaId }
  | { readonly kind: 'removeVoter'; readonly replicaId: ReplicaId }
  /**
   * The complete new set of voters and learners. The leader leaves the joint state automatically.
   */
  | {
      readonly kind: 'joint';
      readonly voters: readonly ReplicaId[];
      readonly learners: readonly ReplicaId[];
    };

export type MembershipResult =
  | ProposeResult
  /** The change will be appended once a quorum of the new voters has responded to a heartbeat. */
  | { readonly kind: 'asking' }
  | {
      readonly kind: 'refused';
      readonly reason:
        | 'changePending'
        | 'noOwnTermCommit'
        | 'versionMismatch'
        | 'unknownReplica'
        | 'alreadyMember'
        | 'lastVoter'
        | 'notCaughtUp'
        | 'idNotAboveMax';
    };

export type ReadResult = 'accepted' | 'notLeader' | 'full';
export type TransferResult =
  | 'started'
  | 'notLeader'
  | 'notVoter'
  | 'pending'
  | 'self'
  /**
   * `silent`: the target does not respond. `behind`: it responds but could not serve requests yet.
   */
  | 'silent'
  | 'behind';

/** A read index: a read may be served once the state machine has applied `index`. */
export interface ConfirmedIndex {
  readonly index: LogIndex;
  /** How leadership was confirmed: by a heartbeat round or by the leader's lease. */
  readonly by: 'quorum' | 'lease';
}

/** A leader's read index, which is valid if a quorum of `configuration` is still in `term`. */
export interface UnconfirmedIndex {
  readonly index: LogIndex;
  readonly term: Term;
  readonly configuration: Configuration;
}

/** The read index of the read that was started with `context`. */
export interface ReadState extends ConfirmedIndex {
  readonly context: number;
}

/** Volatile state whose changes the host must learn immediately. */
export interface SoftState {
  readonly role: Role;
  readonly leaderId: ReplicaId;
  readonly term: Term;
}

/** A request to read entries from disk that a follower needs and that are no longer in memory. */
export interface Fetch {
  /** Strictly increasing. The host completes the fetch by calling `fetched(number, …)` once. */
  readonly number: number;
  /** The follower. At most one fetch per follower is in flight. */
  readonly to: ReplicaId;
  /**
   * The term of the entry before `fromIndex`, if the core knows it. Otherwise the host must read
   * it.
   */
  readonly prevLogTerm: Term | undefined;
  readonly fromIndex: LogIndex;
  /** The last index wanted. All entries up to it are committed and durable. */
  readonly toIndex: LogIndex;
  /** Stop reading after this many bytes of entry data. The first entry is always included. */
  readonly bytesMax: number;
}

/** The result of a fetch. */
export interface StoredEntries {
  /** The term of the entry before `entries[0]`. */
  readonly prevLogTerm: Term;
  /** At least one; contiguous from the fetch's `fromIndex`. */
  readonly entries: readonly Entry[];
}

/**
 * One step's output. The host may send `messages` and use `committedEntries`, `readStates`,
 * `readsAborted` and `softState` at once; it persists `snapshot`, `hardState` and `entries` (which
 * replace everything from `entries[0].index` on), then sends `messagesAfterPersist` and calls
 * `persisted(number)`. Readys are numbered without gaps; one acknowledgement covers earlier ones.
 */
export interface Ready {
  readonly number: number;
  /**
   * Whether this Ready must be synced to disk. If false, `hardState` may be written with a later
   * one.
   */
  readonly mustSync: boolean;
  readonly hardState: HardState | undefined;
  readonly entries: readonly Entry[];
  readonly snapshot: SnapshotMeta | undefined;
  readonly messages: readonly Message[];
  readonly messagesAfterPersist: readonly Message[];
  readonly committedEntries: readonly Entry[];
  readonly readStates: readonly ReadState[];
  /**
   * The `context` ids of reads that will never be confirmed, because leadership was lost. They may
   * be retried.
   */
  readonly readsAborted: readonly number[];
  readonly softState: SoftState | undefined;
  /** Requests to read the log from disk. The host completes each with `fetched`. */
  readonly fetches: readonly Fetch[];
}

export type ProgressState = 'probe' | 'replicate' | 'snapshot';

/** The leader's view of one other member. */
export interface ProgressStatus {
  readonly replicaId: ReplicaId;
  readonly state: ProgressState;
  readonly matchIndex: LogIndex;
  readonly nextIndex: LogIndex;
  /** The applied index in the member's last response, if it had one. */
  readonly appliedIndex?: LogIndex | undefined;
  /** Ticks since the member's last response. */
  readonly silentTicks: number;
  /** Ticks since the member last acknowledged an append. */
  readonly appendSilentTicks: number;
  /** How long the member has lately taken to acknowledge an entry. */
  readonly ackTicks: number;
  readonly learner: boolean;
  /**
   * Whether the member has lost entries that it acknowledged. It counts towards no quorum until it
   * catches up.
   */
  readonly rolledBack: boolean;
  /**
   * Whether the member has committed entries beyond the end of the leader's log, which means that
   * their logs have diverged.
   */
  readonly ahead: boolean;
  /** Set if the member's node is stopping, or the member declines leadership. */
  readonly declines?: true | undefined;
}

export interface RaftStatus {
  readonly replicaId: ReplicaId;
  readonly role: Role;
  readonly currentTerm: Term;
  readonly votedFor: ReplicaId;
  readonly leaderId: ReplicaId;
  /** Ticks since the current leader was last heard from (0 on the leader itself). */
  readonly leaderSilentTicks: number;
  /**
   * The ticks that the adaptive election timeout currently adds to every failure-detection timeout.
   */
  readonly patienceTicks: number;
  /** Ticks left of this replica's lease grant, during which it votes only in a leader transfer. */
  readonly promisedTicks: number;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  readonly persistedIndex: LogIndex;
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
  /** Always reported. It is optional only for the statuses that programs write themselves. */
  readonly lastTerm?: Term;
  readonly tailBytes: number;
  /** True once an entry of the leader's own term is committed. */
  readonly ownTermCommitted: boolean;
  /** The latest configuration in the log, the index of its entry, and the committed one. */
  readonly configuration: Configuration;
  readonly configurationIndex: LogIndex;
  readonly configurationCommitted: Configuration;
  /**
   * The committed configuration no longer contains this replica, or a member reported it removed.
   */
  readonly removed: boolean;
  readonly transferTarget: ReplicaId;
  /** The transfer target has caught up, and proposals are rejected until the transfer ends. */
  readonly handingOver: boolean;
  /** For how long the transfer in progress may block proposals, or 0 without one. */
  readonly transferTicksMax: number;
  /** This leader has sent TimeoutNow in its term, so a target may campaign even after an abort. */
  readonly hasSentTimeoutNow: boolean;
  /**
   * An index that this replica acknowledged and then lost because its storage was rolled back.
   * Otherwise 0.
   */
  readonly lostIndex: LogIndex;
  /**
   * Replicas known to have lost acknowledged entries. If this replica has, only itself. Otherwise
   * the voters that reported such a loss when they supported its last campaign.
   */
  readonly rolledBackVoters: readonly ReplicaId[];
  /** Positive if a leader's log contradicts the entry that is committed here at this index. */
  readonly conflictIndex: LogIndex;
  /** Leader only; empty otherwise. */
  readonly progress: readonly ProgressStatus[];
}
