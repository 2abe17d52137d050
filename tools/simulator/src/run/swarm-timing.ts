/**
 * The timing part of a run's configuration: how long each node takes to apply entries and read
 * snapshots, and which badly timed leader transfers are injected.
 */
import type { HostConfig } from '@cashe/host';
import type { SeededRandom } from '../environment/random.js';

export interface Delays {
  /** Time to apply a 1 KiB entry, per node. Empty if applying takes no time. */
  readonly applyMs: readonly number[];
  /** Time to read one snapshot chunk of `chunkBytes`. */
  readonly chunkMs: number;
  readonly chunkBytes: number;
  /** Fraction of file reads that race with concurrent writes. */
  readonly racingReads: number;
}

const LEADER_TRANSFER_FAULTS = [
  'transferToLaggard',
  'transferToCrashed',
  'transferToPaused',
  'transferToIsolated',
  'transferAtPromotion',
  'leaveAtPromotion',
  'stopAtPromotion',
] as const;

export type LeaderTransferFault = (typeof LEADER_TRANSFER_FAULTS)[number];

export interface TimingSwarm {
  readonly delays: Delays;
  /** Empty if the run injects no leader transfer faults. */
  readonly transferFaults: readonly LeaderTransferFault[];
  readonly transferGapMs: number;
  readonly transferSeed: number;
  /** Fraction of calls that are cancelled long before their deadline. */
  readonly leaving: number;
  /** Whether liveness is also checked while faults are active (see service-check.ts). */
  readonly isServiceChecked: boolean;
}

const NO_DELAYS: Delays = {
  applyMs: [],
  chunkMs: 0,
  chunkBytes: Number.POSITIVE_INFINITY,
  racingReads: 0,
};

/**
 * Possible limits on the time that one event loop iteration spends applying entries. They are
 * short, so that heartbeats get through in between.
 */
const TURN_MS: readonly number[] = [2, 10, 40];
/**
 * What a 1 KiB entry counts toward `appliedOpsPerStepMax`, the limit on apply work per loop
 * iteration.
 */
const ENTRY_WORK = 32;
/** Number of nodes that get their own apply speed. Further nodes reuse these speeds. */
const NODES_MAX = 15;
/**
 * In half of the runs with apply delays, joining nodes are this many times slower. They then have
 * the log long before they have applied it.
 */
const JOINED_SLOWER = 10;
/**
 * The apply backlog, in bytes, that a node may have and still count as caught up, if it applies 1
 * KiB per ms. That is about 300 ms of work with small entries. It is scaled to the slowest node.
 */
const LAG_BYTES = 180_000;

/** No processing delays and no leader transfer faults. */
export const INSTANT: TimingSwarm = {
  delays: NO_DELAYS,
  transferFaults: [],
  transferGapMs: 0,
  transferSeed: 0,
  leaving: 0,
  isServiceChecked: false,
};

export function timingOf(
  random: SeededRandom,
  founders: number,
): {
  readonly swarm: TimingSwarm;
  readonly host: Partial<HostConfig>;
} {
  const { delays, host } = delaysOf(random, founders);
  const acts = random.chance(0.5);
  const swarm = {
    delays,
    transferFaults: LEADER_TRANSFER_FAULTS.filter(() => random.chance(0.4) && acts),
    transferGapMs: random.pick([500, 2_000]),
    transferSeed: random.below(2 ** 32),
    leaving: random.pick([0, 0, 0.1, 0.5]),
    isServiceChecked: true,
  };
  return { swarm, host };
}

/**
 * Chooses how long each node takes to apply entries. In two thirds of all runs that takes no time.
 * Otherwise fast nodes keep up with the clients, while slow ones fall seconds behind when they
 * receive a long log, as joining nodes do.
 */
function delaysOf(
  random: SeededRandom,
  founders: number,
): {
  readonly delays: Delays;
  readonly host: Partial<HostConfig>;
} {
  const racingReads = random.pick([0, 0.1, 0.5]);
  if (!random.chance(1 / 3)) return { delays: { ...NO_DELAYS, racingReads }, host: {} };
  const entryMs = random.pick([0.5, 2, 5]);
  const slowest = random.pick([1, 4]);
  const joined = random.pick([1, JOINED_SLOWER]);
  const applyMs = Array.from({ length: NODES_MAX }, (_, node) => {
    return entryMs * random.pick([0.2, 1, slowest]) * (node < founders ? 1 : joined);
  });
  const chunkMs = random.pick([1, 20, 100]);
  const chunkBytes = random.pick([256, 4096]);
  const slowestMs = Math.max(...applyMs);
  const host = {
    appliedOpsPerStepMax: Math.ceil((random.pick(TURN_MS) / slowestMs) * ENTRY_WORK),
    applyLagBytesMax: Math.ceil(LAG_BYTES / slowestMs),
  };
  return { delays: { applyMs, chunkMs, chunkBytes, racingReads }, host };
}

/** Time that the node needs to apply an entry of this size. */
export function applyMsOf({ applyMs }: Delays, node: number, bytes: number): number {
  if (applyMs.length === 0) return 0;
  return (applyMs[node % applyMs.length] ?? 0) * (0.1 + bytes / 1024);
}
