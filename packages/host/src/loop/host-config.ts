import type { RaftConfig } from '@cashe/raft';

/** What the cores of a node have in common: all but who each of them is. */
type CoreConfig = Omit<Required<RaftConfig>, 'replicaId' | 'configurationCodec' | 'seed'>;

/** Bounds and times of a host; defaults are the rules' (R6, R7, R34, R35). All ms unless named. */
export interface HostConfig extends CoreConfig {
  /** Messages of peers waiting for the next turn, per replica; more are dropped as lost. */
  readonly inboxMax: number;
  /** Messages stepped per replica and turn. */
  readonly inboxPerStepMax: number;
  /** Write batches and commands waiting to be proposed, per replica; more are refused BUSY. */
  readonly proposalsMax: number;
  readonly proposalBytesMax: number;
  /** Sessions being opened or closed, per replica: each takes an entry. */
  readonly sessionCallsMax: number;
  /** Ops per entry: what apply does in one piece. */
  readonly entryOpsMax: number;
  /** Entries proposed and ops applied per replica and turn. */
  readonly entriesPerStepMax: number;
  readonly appliedOpsPerStepMax: number;
  /** Longest time that a replica applies entries in one turn, but for the last of them. */
  readonly applyStepMs: number;
  /** Read batches waiting, per replica; more are refused BUSY. */
  readonly readBatchesMax: number;
  /** Read ops served per replica and turn. */
  readonly readOpsPerStepMax: number;
  /** Bytes of values in one read answer; ops beyond it answer RETRY. */
  readonly readAnswerBytesMax: number;
  /** How long a read batch waits for its session's writes before RETRY (R13). */
  readonly readWaitMs: number;
  /** Changes remembered for watches, with who waits for them, per replica (R23). */
  readonly changeBytesMax: number;
  /** Age of the oldest unsynced block from which the disk counts as stalled (R9). */
  readonly slowSyncMs: number;
  /** Longest time without an entry while a clock is needed (R16). */
  readonly clockEntryMs: number;
  /** Entries between two digests (R12). */
  readonly digestEntries: number;
  /** Log bytes since the last snapshot that trigger one (R6); the last one's size if larger. */
  readonly snapshotTriggerBytes: number;
  /** Bytes sealed, read or restored per step. */
  readonly snapshotStepBytes: number;
  /** Rests while the snapshot for a new replica is written, or sent, or read in (R27). */
  readonly snapshotRestMsMax: number;
  /** How long a follower that is sent a snapshot keeps the log behind it (R6). */
  readonly snapshotPinMs: number;
  /** Bytes of log up to which entries are kept for followers that are behind (R6). */
  readonly followerLogBytesMax: number;
  /** Members are looked at, and moved on, this often (R26). */
  readonly membershipMs: number;
  /**
   * Nodes are the same ones for so long before a group is split for them: several that join one
   * after the other are one reason (R41). Infinity: only operators split groups.
   */
  readonly splitAfterMs: number;
}

const MIB = 1024 * 1024;

/** Ticks missed from which a node first drains its sockets before it may campaign (R7). */
export const STALL_TICKS = 2;

export function hostConfig(overrides: Partial<HostConfig> = {}): HostConfig {
  return {
    tickMs: 10,
    heartbeatTicks: 4,
    stickinessTicks: 16,
    // The first after a stall, those that are made up for, and the one that is due then.
    lateTicksMax: STALL_TICKS + 2,
    electionTicksMin: 20,
    electionTicksMax: 32,
    electionTicksLimit: 200,
    appendBytesMax: MIB / 4,
    // One leaves each turn: as many as there are within a round trip between distant places.
    inflightAppendsMax: 256,
    inflightBytesMax: 16 * MIB,
    learnerBytesMax: MIB / 4,
    learnerTicksMax: 6000,
    // What was held back, and one in which it may show that it is the quicker one.
    spareMessagesMax: 2,
    applyingBytesMax: 16 * MIB,
    // Of small ops about as much as a node applies within an election timeout.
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
