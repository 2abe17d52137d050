import type { RaftConfig } from '@cashe/raft';

/** The Raft settings that all replicas of a node share. */
type CoreConfig = Omit<Required<RaftConfig>, 'replicaId' | 'configurationCodec' | 'seed'>;

/** The host's limits and timers. `hostConfig` has the defaults. */
export interface HostConfig extends CoreConfig {
  /** Peer messages queued for the next turn, per replica. Further messages are dropped. */
  readonly inboxMax: number;
  /** Messages processed per replica and turn. */
  readonly inboxPerStepMax: number;
  /** Write batches and commands waiting to be proposed, per replica. Further ones get BUSY. */
  readonly proposalsMax: number;
  readonly proposalBytesMax: number;
  /** Sessions being opened or closed, per replica. Each needs its own log entry. */
  readonly sessionCallsMax: number;
  /** Ops per log entry. An entry is applied without yielding. */
  readonly entryOpsMax: number;
  /** Entries proposed and ops applied per replica and turn. */
  readonly entriesPerStepMax: number;
  readonly appliedOpsPerStepMax: number;
  /** Time budget for applying entries, per replica and turn. The last entry may overrun it. */
  readonly applyStepMs: number;
  /** Read batches waiting, per replica. Further ones get BUSY. */
  readonly readBatchesMax: number;
  /** Read ops served per replica and turn. */
  readonly readOpsPerStepMax: number;
  /** Value bytes in one read response. Ops beyond the limit get RETRY. */
  readonly readAnswerBytesMax: number;
  /** How long a read batch waits for its session's earlier writes before it gets RETRY. */
  readonly readWaitMs: number;
  /** Size limit of the change history kept for watches, including waiting polls, per replica. */
  readonly changeBytesMax: number;
  /** The disk counts as stalled once a WAL write has waited this long for its fsync. */
  readonly slowSyncMs: number;
  /** Longest interval between log entries while expiry needs cluster time to advance. */
  readonly clockEntryMs: number;
  /** Entries between two state digests, which replicas compare to detect divergence. */
  readonly digestEntries: number;
  /** Log growth that triggers a snapshot. The previous snapshot's size is used if it is larger. */
  readonly snapshotTriggerBytes: number;
  /** Snapshot bytes serialized, read or restored per step. */
  readonly snapshotStepBytes: number;
  /**
   * Limit on the total throttling delay while a new replica's snapshot is written, sent or
   * restored.
   */
  readonly snapshotRestMsMax: number;
  /**
   * How long the log after a snapshot is retained for the follower that is being sent the snapshot.
   */
  readonly snapshotPinMs: number;
  /** Limit on the log bytes retained for lagging followers. */
  readonly followerLogBytesMax: number;
  /** Interval of the membership and placement reconciliation loops. */
  readonly membershipMs: number;
  /**
   * How long the set of nodes must be stable before an automatic split, so that several joins cause
   * one split. Infinity disables automatic splits.
   */
  readonly splitAfterMs: number;
}

const MIB = 1024 * 1024;

/** After missing more ticks than this, a node reads its sockets before it may campaign. */
export const STALL_TICKS = 2;

export function hostConfig(overrides: Partial<HostConfig> = {}): HostConfig {
  return {
    tickMs: 10,
    heartbeatTicks: 4,
    stickinessTicks: 16,
    // The first tick after a stall, the catch-up ticks, and the tick that falls due meanwhile.
    lateTicksMax: STALL_TICKS + 2,
    electionTicksMin: 20,
    electionTicksMax: 32,
    electionTicksLimit: 200,
    appendBytesMax: MIB / 4,
    // One append is sent per turn, so this must cover the turns in a wide-area round trip.
    inflightAppendsMax: 256,
    inflightBytesMax: 16 * MIB,
    learnerBytesMax: MIB / 4,
    learnerTicksMax: 6000,
    // One message for the held-back entries, and one that lets the follower prove it is the faster.
    spareMessagesMax: 2,
    applyingBytesMax: 16 * MIB,
    // Roughly the amount of small ops that a node applies within one election timeout.
    applyLagBytesMax: 8 * MIB,
    tailBytesMax: 64 * MIB,
    pendingReadsMax: 4096,
    inboxMax: 4096,
    inboxPerStepMax: 256,
    proposalsMax: 8192,
    proposalBytesMax: 32 * MIB,
    sessionCallsMax: 1024,
    entryOpsMax: 2048,
    entriesPerStepMax: 16,
    appliedOpsPerStepMax: 16_384,
    applyStepMs: 4,
    readBatchesMax: 8192,
    readOpsPerStepMax: 16_384,
    readAnswerBytesMax: 4 * MIB,
    readWaitMs: 50,
    changeBytesMax: 64 * MIB,
    slowSyncMs: 1000,
    clockEntryMs: 60_000,
    digestEntries: 1024,
    snapshotTriggerBytes: 256 * MIB,
    snapshotStepBytes: 256 * 1024,
    snapshotRestMsMax: 20_000,
    snapshotPinMs: 60_000,
    followerLogBytesMax: 2048 * MIB,
    membershipMs: 100,
    splitAfterMs: 10_000,
    ...overrides,
  };
}
