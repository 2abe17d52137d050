import type {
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
  TransferResult,
} from './types.js';

/** The core's surface; synchronous, single owner, never throws on what a peer sent. */
export interface RaftCore {
  /**
   * Advances logical time by one tick. `isBeat`: other groups of the node send their heartbeats
   * with this one, so a leader sends its own, and all of them travel in one frame.
   */
  tick(isBeat?: boolean): void;
  /** By the latest configuration of its log. */
  readonly hasVote: boolean;
  /** Handles one message of a peer. Stale or foreign messages are ignored. */
  step(message: Message): void;
  /** Whether a message of that replica counts now, also one that is not the core's (R8). */
  listensTo(from: ReplicaId): boolean;
  /** Appends normal entries at the leader, one per payload, all or none. */
  propose(payloads: readonly Uint8Array[]): ProposeResult;
  /**
   * Asks for a linearizable read point; answered by a ReadState or `readsAborted` (R4). `nowMs`,
   * here and below: the host's monotonic clock, read within this step. Without it, no read is
   * served by lease.
   */
  readIndex(context: number, nowMs?: number): ReadResult;
  /**
   * Thesis section 3.10: one attempt, which `transferTarget` names while it lasts. Proposals are
   * refused as busy only while `handingOver` is true, an election timeout at most.
   */
  transferLeadership(to: ReplicaId): TransferResult;
  /**
   * `expectedIndex` is the configurationIndex the caller decided on; a mismatch is refused. A
   * change of voters is one attempt: it takes place within an election timeout, or not at all.
   */
  changeMembership(change: MembershipChange, expectedIndex: LogIndex): MembershipResult;
  hasReady(): boolean;
  /** Its messages leave after `nowMs`. */
  ready(nowMs?: number): Ready;
  /** Everything up to and including Ready `number` is on stable storage. */
  persisted(number: number): void;
  /** The state machine contains everything up to `index`. */
  applied(index: LogIndex): void;
  /** Entries that were handed out by a Ready, and that the state machine does not contain. */
  unapplied(): readonly Entry[];
  /** A snapshot of `index` exists: the memory tail up to it may shrink. */
  compact(index: LogIndex): void;
  /**
   * What the log on disk holds for fetch `number`; undefined: the entry at its `fromIndex`, or the
   * term before it, is not there any more. Every fetch is answered, however late, once.
   */
  fetched(number: number, stored: StoredEntries | undefined): void;
  /** The meta a snapshot taken at `index` (applied, and not below the base) would carry. */
  snapshotMeta(index: LogIndex): SnapshotMeta;
  /** The transfer of a snapshot to `to` ended; on failure the follower is probed again. */
  reportSnapshot(to: ReplicaId, succeeded: boolean): void;
  /** There is none for `to`, and none can be taken: it gets the log, as far as that is there. */
  reportNoSnapshot(to: ReplicaId): void;
  /** Messages to `to` may have been lost: stop pipelining, probe. */
  reportUnreachable(to: ReplicaId): void;
  /**
   * The leader's process is certainly gone (reset and refused reconnect): forget it (R7). The same
   * of whom a leader hands over to: it leads on.
   */
  forgetLeader(leaderId: ReplicaId): void;
  /**
   * Asks replicas that the configuration may not name whether this one was removed (R8): for a
   * joiner without a leader, whose log does not say yet who the members are.
   */
  askWhetherGone(members: readonly ReplicaId[]): void;
  /**
   * Reads may rest on leases (R57) since the entry at `index` was applied; undefined: they may not,
   * and what is in the log may forbid them.
   */
  allowLeases(index: LogIndex | undefined): void;
  /** While false, election timeouts do not start a campaign and TimeoutNow is ignored (R7, R9). */
  setMayCampaign(may: boolean): void;
  /** These shall lead only while nobody else can (R46); this replica may be one of them. */
  setCordoned(replicas: ReadonlySet<ReplicaId>): void;
  status(): RaftStatus;
  /**
   * At the leader: the members that answer and could serve at once if they led (R45), the one with
   * the longest log first, and cordoned ones last. Nobody else is promoted or handed leadership.
   */
  ablePeers(): readonly ProgressStatus[];
  /** At the leader: whether that member votes, or has enough of the log to be promoted (R45). */
  mayVote(replicaId: ReplicaId): boolean;
}
