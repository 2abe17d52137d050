import type {
  ConfirmedIndex,
  Entry,
  LogIndex,
  MembershipChange,
  MembershipResult,
  Message,
  ProgressStatus,
  ProposeResult,
  RaftStatus,
  ReadResult,
  Ready,
  ReplicaId,
  SnapshotMeta,
  StoredEntries,
  Term,
  TransferResult,
  UnconfirmedIndex,
} from './types.js';

/** The Raft core's API. It is synchronous, has a single owner, and never throws on peer input. */
export interface RaftCore {
  /**
   * Advances logical time by one tick. Pass `isBeat` when the node's other groups send heartbeats
   * on this tick: a leader then sends its own too, so that they all share one frame. Pass
   * `mayHaveUnread` if the leader's messages may be waiting: this tick then starts no campaign.
   */
  tick(isBeat?: boolean, mayHaveUnread?: boolean): void;
  /** Reports ticks that the driver has dropped in a stall. They never shorten a lease grant. */
  reportStall(droppedTicks: number): void;
  /**
   * How many of the next ticks will produce no output. The driver may run those late and together,
   * but before any other input.
   */
  idleTicks?(): number;
  /** Whether this replica is a voter in the latest configuration of its log. */
  readonly hasVote: boolean;
  /** Handles one message from a peer. Stale or misaddressed messages are ignored. */
  step(message: Message): void;
  /**
   * Whether messages from `from` are currently accepted. The host also uses this to filter its own,
   * non-Raft messages.
   */
  listensTo(from: ReplicaId): boolean;
  /** Appends normal entries at the leader, one per payload, all or none. */
  propose(payloads: readonly Uint8Array[]): ProposeResult;
  /**
   * Starts a linearizable read. A later Ready reports it in `readStates` or `readsAborted`. `nowMs`
   * is a fresh reading of the host's monotonic clock. Without it, leader leases are not used.
   */
  readIndex(context: number, nowMs?: number): ReadResult;
  /**
   * Returns the read index at once if this replica holds a lease at `nowMs` or is the only voter.
   * Otherwise the read needs `readIndex`.
   */
  readIndexNow(nowMs: number): ConfirmedIndex | undefined;
  /**
   * Leader only: returns the read index for a caller that collects the voters' `reportedTerm` in
   * place of a heartbeat round. Undefined if the read needs `readIndex`.
   */
  unconfirmedIndex(): UnconfirmedIndex | undefined;
  /** Follower only: the term in which this replica would confirm a heartbeat round, or 0. */
  reportedTerm(): Term;
  /**
   * Follower only: reports that the entry with this index and term is committed. Returns false, and
   * commits nothing, while the local log lacks that entry.
   */
  commitEntry(index: LogIndex, term: Term): boolean;
  /** Leader only: sends `to` the entries up to `index` without the delay of a spare follower. */
  replicateNow(to: ReplicaId, index: LogIndex): void;
  /**
   * Sends all followers the commit index now, with any entries that they lack. Otherwise they learn
   * it from the next append or heartbeat. Does nothing unless this replica leads.
   */
  announceCommit(): void;
  /**
   * Makes one attempt to transfer leadership (thesis section 3.10). `transferTarget` is set during
   * the attempt. Proposals are rejected as busy only while `handingOver` is true, which lasts at
   * most one election timeout.
   */
  transferLeadership(to: ReplicaId): TransferResult;
  /**
   * Changes the membership, unless `expectedIndex` differs from the current configurationIndex. A
   * change of voters is appended within one election timeout or abandoned.
   */
  changeMembership(change: MembershipChange, expectedIndex: LogIndex): MembershipResult;
  hasReady(): boolean;
  /** Returns the pending output. The host must send its messages no earlier than `nowMs`. */
  ready(nowMs?: number): Ready;
  /** Everything up to and including Ready `number` is on stable storage. */
  persisted(number: number): void;
  /** Reports that the state machine has applied all entries up to `index`. */
  applied(index: LogIndex): void;
  /** Entries that a Ready has returned but the state machine has not applied yet. */
  unapplied(): readonly Entry[];
  /** Whether installing the snapshot would replace the log, which lacks its last entry. */
  needsSnapshot(meta: SnapshotMeta): boolean;
  /** Reports that a snapshot at `index` exists, so in-memory entries up to it may be dropped. */
  compact(index: LogIndex): void;
  /**
   * Delivers the result of fetch `number`. Pass undefined if the entry at `fromIndex`, or the term
   * before it, is no longer on disk. The host must complete every fetch exactly once, however late.
   */
  fetched(number: number, stored: StoredEntries | undefined): void;
  /**
   * The metadata for a snapshot at `index`, which must be applied and whose term must still be in
   * memory.
   */
  snapshotMeta(index: LogIndex): SnapshotMeta;
  /** The transfer of a snapshot to `to` ended; on failure the follower is probed again. */
  reportSnapshot(to: ReplicaId, succeeded: boolean): void;
  /**
   * Reports that no snapshot exists or can be taken for `to`. The follower gets log entries
   * instead, as far as they are available.
   */
  reportNoSnapshot(to: ReplicaId): void;
  /** Messages to `to` may have been lost: stop pipelining, probe. */
  reportUnreachable(to: ReplicaId): void;
  /**
   * Reports that a peer's process is certainly dead (connection reset and reconnect refused). A
   * follower of that peer campaigns early. A leader that is transferring leadership to that peer
   * aborts the transfer.
   */
  forgetLeader(leaderId: ReplicaId): void;
  /**
   * Asks `members` whether this replica was removed. Used by a joining replica that has no leader
   * and whose log does not list the members yet.
   */
  askWhetherGone(members: readonly ReplicaId[]): void;
  /**
   * Enables lease reads. `index` is the applied index at which the settings allow them. Pass
   * undefined to disable them, including when an unapplied entry may forbid them.
   */
  allowLeases(index: LogIndex | undefined): void;
  /** Leader only: lets a learner catch up at full speed from the next tick on. */
  unthrottle(learner: ReplicaId): void;
  /** Leader only: whether the member is a learner whose catch-up is being throttled. */
  isThrottled(replicaId: ReplicaId): boolean;
  /** From its next heartbeat on, no leader picks this replica to succeed it. It campaigns late. */
  announceStop(): void;
  /** While true, this has the effect of `announceStop`. */
  declineLeadership(declines: boolean): void;
  /** While false, election timeouts do not start a campaign and TimeoutNow is ignored. */
  setMayCampaign(may: boolean): void;
  /** Sets the replicas that should lead only if no other replica can. May include this replica. */
  setCordoned(replicas: ReadonlySet<ReplicaId>): void;
  /**
   * Sets the peers that have announced a pause. Their silence does not count towards the election
   * timeout, CheckQuorum or the adaptive timeout. The host must end every pause after a bounded
   * time.
   */
  setPaused(replicas: ReadonlySet<ReplicaId>): void;
  status(): RaftStatus;
  /**
   * Leader only: the responsive members that could serve requests immediately as leader, longest
   * log first and cordoned members last. Only these are promoted or receive leadership.
   */
  ablePeers(): readonly ProgressStatus[];
  /** Leader only: whether the member is a voter, or has caught up enough to be promoted. */
  mayVote(replicaId: ReplicaId): boolean;
}
