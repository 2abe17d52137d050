import { AdaptiveTimeout } from './adaptive-timeout.js';
import { assert } from './errors.js';
import { Log } from './log.js';
import type { Progress } from './progress.js';
import { Random } from './random.js';
import { ResponseGap } from './response-gap.js';
import { Tally } from './tally.js';
import type {
  Fetch,
  HeldIndex,
  LogIndex,
  MembershipChange,
  Message,
  RaftConfig,
  ReadState,
  ReplicaId,
  RestoredState,
  Role,
  SnapshotMeta,
  Term,
} from './types.js';

/** A read waiting for its confirmation. */
interface PendingRead {
  readonly context: number;
  /**
   * The read index: commitIndex when the read was accepted. If the leader had not committed an
   * entry of its term by then, commitIndex when it first did.
   */
  readonly index: LogIndex;
  /**
   * The first heartbeat round sent after the read arrived. A quorum's response to it or a later one
   * confirms the read.
   */
  readonly round: number;
}

/** The leader's pending linearizable reads. Empty on other replicas. */
interface Reads {
  /** The ids (`context`) of reads that wait for the first commit of the leader's own term. */
  waiting: number[];
  /** Reads accepted since the last heartbeat broadcast. The next broadcast confirms them. */
  unsent: PendingRead[];
  /**
   * Reads whose heartbeat was sent but has no quorum of responses yet. Invariant: ascending by
   * `round`.
   */
  sent: PendingRead[];
  /**
   * The number of the last heartbeat broadcast. Invariant: within a term it never decreases, and no
   * number is used twice.
   */
  round: number;
}

/** The leader's lease bookkeeping (lease.ts). Empty on other replicas. */
interface Lease {
  /**
   * When recent heartbeat broadcasts were sent. Those within one tick share an item, which has the
   * first one's number and send time.
   */
  readonly rounds: { readonly first: number; readonly sentMs: number }[];
  /** The number of the last heartbeat broadcast whose send time is recorded in `rounds`. */
  stampedRound: number;
  /** TimeoutNow was sent, which voids the lease. Invariant: stays true for the rest of the term. */
  isGivenUp: boolean;
}

/**
 * A change of voters that is waiting for the new voters to prove they are alive (membership.ts).
 */
interface PendingChange {
  readonly change: MembershipChange;
  readonly expectedIndex: LogIndex;
  /** The first heartbeat round sent after the change was requested. */
  readonly round: number;
  elapsedTicks: number;
}

/** The state that a Ready will make durable. Kept until the host acknowledges that Ready. */
interface Outstanding {
  readonly number: number;
  readonly term: Term;
  readonly votedFor: ReplicaId;
  /** The last log index the Ready covers. Lowered if the log is truncated below it. */
  lastIndex: LogIndex;
}

/** Output accumulated since the last Ready. */
interface Outbox {
  messages: Message[];
  messagesAfterPersist: Message[];
  readStates: ReadState[];
  readsAborted: number[];
  snapshot: SnapshotMeta | undefined;
  fetches: Fetch[];
}

/** All state of one replica. Only the functions of this package read and change it. */
export interface RaftState {
  readonly config: RaftConfig;
  readonly random: Random;
  readonly log: Log;

  /** Invariant: leader and candidate voted for themselves in currentTerm. */
  role: Role;
  /** Latest term seen. Invariant: never decreases. */
  currentTerm: Term;
  /** Who got this replica's vote in currentTerm. Invariant: set at most once per term. */
  votedFor: ReplicaId;
  /** The leader of currentTerm, if known. Invariant: at most one per term; self iff leader. */
  leaderId: ReplicaId;

  /** Term and vote on stable storage. Invariant: durableTerm <= currentTerm; equal at a leader. */
  durableTerm: Term;
  durableVotedFor: ReplicaId;
  /** Readys that the host has not acknowledged. Invariant: ascending; lastIndex <= handedIndex. */
  outstanding: Outstanding[];
  /** Number of the last Ready. */
  readyNumber: number;
  /**
   * The hard and soft state last returned in a Ready. A Ready includes them only if they changed.
   */
  handedTerm: Term;
  handedVotedFor: ReplicaId;
  handedCommitIndex: LogIndex;
  handedRole: Role;
  handedLeaderId: ReplicaId;
  handedSoftTerm: Term;
  readonly outbox: Outbox;

  /** Ticks since the election timer was reset. Invariant: no campaign below electionTimeout. */
  electionElapsed: number;
  electionTimeout: number;
  /** Ticks since the leader was last heard from; meaningful while leaderId is set. */
  leaderSilentTicks: number;
  readonly adaptiveTimeout: AdaptiveTimeout;
  /**
   * Ticks left of a lease grant (possibly from before a restart), during which this replica does
   * not vote.
   */
  promisedTicks: number;
  /**
   * The index of the entry that enabled leases, or a later applied index. Undefined if they are
   * disabled.
   */
  leasesSince: LogIndex | undefined;
  /** This replica postponed its campaign once because it granted a pre-vote (see election.ts). */
  campaignDeferred: boolean;
  /** This replica postponed its campaign once because it lags or is cordoned (see serving.ts). */
  campaignPostponed: boolean;
  /** Consecutive pre-vote rounds without contact to a leader; 0 = none. */
  preVoteRound: number;
  /** For how many of those rounds this replica denies rivals with a lower id (see election.ts). */
  tieBreakRounds: number;
  /** Invariant: open only on a pre-candidate. */
  readonly preVotes: Tally;
  /**
   * The votes of currentTerm. Invariant: open only on a candidate, and on a pre-candidate that has
   * been this term's candidate, which late votes can still elect.
   */
  readonly votes: Tally;
  /** Ticks since this replica last became a candidate, until the election is decided. */
  campaignTicks: number;
  /** The ticks that it has dropped in stalls since then. */
  campaignStallTicks: number;
  isTransferCampaign: boolean;
  /** How many of this replica's elections have timed out since it last knew a leader. */
  timedOutElections: number;
  /** The quorum's silence after which this replica has stepped down, until a late response. */
  abandonedTicks: number;
  /** The gap that this replica expects of every peer when it begins to lead. */
  responseGap: ResponseGap;
  mayCampaign: boolean;
  isStopping: boolean;
  declinesLeadership: boolean;
  cordoned: ReadonlySet<ReplicaId>;
  /** The peers that have announced a pause, and whose silence is therefore no failure. */
  paused: ReadonlySet<ReplicaId>;
  /** A member reported that this replica was removed. Invariant: never becomes false again. */
  gone: boolean;

  /** Appends have shown that the log matches the current leader's up to this index. */
  verifiedIndex: LogIndex;
  /**
   * The highest committed index that each voter is known to have stored. Used to detect lost
   * entries (rollback.ts).
   */
  heldIndexes: readonly HeldIndex[];
  /** The highest committed index that this replica has stored, as last reported by a peer. */
  ownHeldIndex: LogIndex;
  /**
   * An index that this replica acknowledged and then lost because its storage was rolled back.
   * Otherwise 0.
   */
  lostIndex: LogIndex;
  /** The latest term in which a heartbeat has checked this process's log for a rollback. */
  checkedTerm: Term;
  /** Positive if a leader's log contradicts the entry committed here at this index. */
  conflictIndex: LogIndex;

  /** Leader only. Invariant: holds exactly the members of the latest configuration but self. */
  readonly progress: Map<ReplicaId, Progress>;
  heartbeatElapsed: number;
  /** Index of the no-op that opened this leader's term; 0 elsewhere. */
  termStartIndex: LogIndex;
  /** The number of the last disk fetch issued. Invariant: never decreases. */
  fetchNumber: number;
  /** Whether there may be something new to send to followers. Cleared by `ready()`. */
  replicationDue: boolean;
  /** Followers learn without delay that the entries up to this index are committed. */
  announcedIndex: LogIndex;
  /** The target of the leader transfer in progress, or 0. */
  transferTarget: ReplicaId;
  /** Ticks since the transfer started. Restarts at 0 when proposals become blocked. */
  transferElapsed: number;
  /** The index the target must reach before proposals are blocked. 0 once it has. */
  transferIndex: LogIndex;
  timeoutNowSent: boolean;
  /**
   * A change of voters awaiting its liveness check. Invariant: undefined unless this replica leads.
   */
  pendingChange: PendingChange | undefined;
  readonly reads: Reads;
  lease: Lease;
}

export function newLease(): Lease {
  return { rounds: [], stampedRound: 0, isGivenUp: false };
}

/** Builds a replica's initial state: a follower with no known leader (Raft paper, section 5.2). */
export function createState(config: RaftConfig, restored: RestoredState): RaftState {
  checkConfig(config);
  const { hardState } = restored;
  const log = new Log(config.configurationCodec, restored);
  assert(hardState.currentTerm >= log.lastTerm, 'restored term is older than the last entry');
  const random = new Random(config.seed);
  return {
    config,
    random,
    log,
    role: 'follower',
    currentTerm: hardState.currentTerm,
    votedFor: hardState.votedFor,
    leaderId: 0,
    durableTerm: hardState.currentTerm,
    durableVotedFor: hardState.votedFor,
    outstanding: [],
    readyNumber: 0,
    handedTerm: hardState.currentTerm,
    handedVotedFor: hardState.votedFor,
    handedCommitIndex: hardState.commitIndex,
    handedRole: 'follower',
    handedLeaderId: 0,
    handedSoftTerm: hardState.currentTerm,
    outbox: {
      messages: [],
      messagesAfterPersist: [],
      readStates: [],
      readsAborted: [],
      snapshot: undefined,
      fetches: [],
    },
    electionElapsed: 0,
    electionTimeout: random.between(config.electionTicksMin, config.electionTicksMax),
    leaderSilentTicks: 0,
    adaptiveTimeout: new AdaptiveTimeout(config),
    promisedTicks: 0,
    leasesSince: undefined,
    campaignDeferred: false,
    campaignPostponed: false,
    preVoteRound: 0,
    tieBreakRounds: 1,
    preVotes: new Tally(),
    votes: new Tally(),
    campaignTicks: 0,
    campaignStallTicks: 0,
    isTransferCampaign: false,
    timedOutElections: 0,
    abandonedTicks: 0,
    responseGap: new ResponseGap(config.heartbeatTicks),
    mayCampaign: true,
    isStopping: false,
    declinesLeadership: false,
    cordoned: new Set(),
    paused: new Set(),
    gone: false,
    verifiedIndex: 0,
    heldIndexes: [],
    ownHeldIndex: 0,
    lostIndex: 0,
    checkedTerm: 0,
    conflictIndex: 0,
    progress: new Map(),
    heartbeatElapsed: 0,
    termStartIndex: 0,
    fetchNumber: 0,
    replicationDue: false,
    announcedIndex: 0,
    transferTarget: 0,
    transferElapsed: 0,
    transferIndex: 0,
    timeoutNowSent: false,
    pendingChange: undefined,
    reads: { waiting: [], unsent: [], sent: [], round: 0 },
    lease: newLease(),
  };
}

/** Whether an entry of the leader's own term is committed (Raft paper, sections 5.4.2 and 8). */
export function ownTermCommitted(state: RaftState): boolean {
  return state.role === 'leader' && state.log.commitIndex >= state.termStartIndex;
}

function checkConfig(config: RaftConfig): void {
  assert(config.replicaId > 0, 'replicaId must be positive');
  assert(config.heartbeatTicks >= 1, 'heartbeatTicks must be at least 1');
  assert(config.stickinessTicks >= config.heartbeatTicks, 'stickinessTicks < heartbeatTicks');
  // A voter's stickiness must have ended when the first timer fires, or pre-votes are denied.
  assert(config.electionTicksMin >= config.stickinessTicks, 'electionTicksMin < stickinessTicks');
  assert(config.electionTicksMax >= config.electionTicksMin, 'electionTicksMax < Min');
  assert(config.inflightAppendsMax >= 1, 'inflightAppendsMax must be at least 1');
  assert(config.pendingReadsMax >= 1, 'pendingReadsMax must be at least 1');
  const { appendBytesMax, inflightBytesMax, learnerBytesMax } = config;
  const { applyingBytesMax, tailBytesMax } = config;
  const sent = Math.min(appendBytesMax, inflightBytesMax, learnerBytesMax);
  assert(Math.min(sent, applyingBytesMax, tailBytesMax) >= 1, 'byte bounds must be positive');
}
