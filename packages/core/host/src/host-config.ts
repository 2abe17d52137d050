import { ENTRY_BYTES_FLOOR, PAYLOAD_BYTES_DEFAULT } from '@cashe/codec';
import type { RaftConfig } from '@cashe/raft';

/** The Raft settings that all replicas of a node share. */
type CoreConfig = Omit<Required<RaftConfig>, 'replicaId' | 'configurationCodec' | 'seed'>;

/** The host's limits and timers. `hostConfig` has the defaults. */
export interface HostConfig extends CoreConfig {
  /** Limit on queued peer messages, per replica. Further messages are dropped. */
  readonly inboxMax: number;
  /** Limit on messages that a replica processes in one main loop iteration. */
  readonly inboxPerStepMax: number;
  /**
   * Limit on write batches and commands waiting to be proposed, per replica. Further ones get BUSY.
   */
  readonly proposalsMax: number;
  readonly proposalBytesMax: number;
  /** Limit on sessions being opened or closed, per replica. Each needs its own log entry. */
  readonly sessionCallsMax: number;
  /** Limit on ops per log entry, because an entry is applied without yielding to the event loop. */
  readonly entryOpsMax: number;
  /** A larger entry is logged in parts of `partBytes`, once all members support that. */
  readonly unsplitBytesMax: number;
  readonly partBytes: number;
  /** The limit on a command's arguments, and on its reply and changes, where the setting is 0. */
  readonly payloadBytesDefault: number;
  /**
   * Limits on the entries that a replica proposes, and the ops it applies, in one main loop
   * iteration.
   */
  readonly entriesPerStepMax: number;
  readonly appliedOpsPerStepMax: number;
  /**
   * A replica's time budget for applying entries in one main loop iteration. The last entry may
   * overrun it, and a node whose iterations are slow extends it.
   */
  readonly applyStepMs: number;
  /** Limit on waiting read batches, per replica. Further ones get BUSY. */
  readonly readBatchesMax: number;
  /** Limit on the keys that blocked commands wait for, per replica. */
  readonly waitedKeysMax: number;
  /** Limit on read ops that a replica serves in one main loop iteration. */
  readonly readOpsPerStepMax: number;
  /** Value bytes in one read response. Ops beyond the limit get RETRY. */
  readonly readAnswerBytesMax: number;
  /**
   * If a recent commit took less than this, commands wait for the round in flight instead of
   * starting an early round.
   */
  readonly quickCommitMs?: number;
  /** Size limit of the change history kept for watches, including waiting polls, per replica. */
  readonly changeBytesMax: number;
  /** The memory for the load tokens of all shards. Default: 128 MiB. */
  readonly loadTokenBytesMax?: number;
  /** The disk counts as stalled once a WAL write has waited this long for its fsync. */
  readonly slowSyncMs: number;
  /**
   * Longest interval between log entries while TTLs or sessions exist, so that the cluster time in
   * the log stays recent.
   */
  readonly clockEntryMs: number;
  /**
   * Log entries between two state digests (hashes), which replicas compare to detect divergence.
   */
  readonly digestEntries: number;
  /** Log growth that triggers a snapshot. The previous snapshot's size is used if it is larger. */
  readonly snapshotTriggerBytes: number;
  /**
   * A new replica's snapshot is throttled by sleeping between chunks. This limits the total sleep
   * in each phase separately: writing, sending and restoring.
   */
  readonly snapshotRestMsMax: number;
  /**
   * The log after a snapshot is retained for the follower that has received the snapshot, until
   * that makes no progress for this long.
   */
  readonly snapshotPinMs: number;
  /** Writes do not slow down for a follower that catches up more slowly than this. */
  readonly repairBytesPerSecondMin: number;
  /** Limit on the log bytes retained for lagging followers, in addition to half of the WAL. */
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

/**
 * A node that has missed more ticks than this reads its sockets before it may campaign, because the
 * leader's heartbeats may be waiting there.
 */
export const STALL_TICKS = 2;

export function hostConfig(overrides: Partial<HostConfig> = {}): HostConfig {
  return {
    tickMs: 10,
    heartbeatTicks: 4,
    stickinessTicks: 16,
    // Ticks that can run in a burst after a stall: the first one, STALL_TICKS to catch up, and one
    // that falls due meanwhile.
    lateTicksMax: STALL_TICKS + 2,
    electionTicksMin: 20,
    electionTicksMax: 32,
    electionTicksLimit: 200,
    appendBytesMax: MIB / 4,
    // The leader sends one append per main loop iteration, so this must cover the iterations in a
    // wide-area round trip.
    inflightAppendsMax: 256,
    inflightBytesMax: 16 * MIB,
    learnerBytesMax: MIB / 4,
    learnerTicksMax: 6000,
    // When a follower that is not needed for the quorum is updated, one message carries its delayed
    // entries, and a second lets it show that it is now faster than the others.
    spareMessagesMax: 2,
    applyingBytesMax: 16 * MIB,
    // About as many bytes of small ops as a node can apply within one election timeout.
    applyLagBytesMax: 8 * MIB,
    tailBytesMax: 64 * MIB,
    pendingReadsMax: 4096,
    inboxMax: 4096,
    inboxPerStepMax: 256,
    proposalsMax: 8192,
    proposalBytesMax: 32 * MIB,
    sessionCallsMax: 1024,
    entryOpsMax: 2048,
    unsplitBytesMax: ENTRY_BYTES_FLOOR,
    partBytes: MIB,
    payloadBytesDefault: PAYLOAD_BYTES_DEFAULT,
    entriesPerStepMax: 16,
    appliedOpsPerStepMax: 16_384,
    applyStepMs: 4,
    readBatchesMax: 8192,
    waitedKeysMax: 65_536,
    readOpsPerStepMax: 16_384,
    readAnswerBytesMax: 4 * MIB,
    quickCommitMs: 2,
    changeBytesMax: 64 * MIB,
    loadTokenBytesMax: 128 * MIB,
    slowSyncMs: 1000,
    clockEntryMs: 60_000,
    digestEntries: 1024,
    snapshotTriggerBytes: 256 * MIB,
    snapshotRestMsMax: 20_000,
    snapshotPinMs: 60_000,
    repairBytesPerSecondMin: MIB,
    followerLogBytesMax: Infinity,
    membershipMs: 100,
    splitAfterMs: 10_000,
    ...overrides,
  };
}
