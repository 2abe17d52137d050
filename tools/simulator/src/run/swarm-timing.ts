/**
 * What takes time in a run (applying, restoring, reading), how slow each node is at it, and what an
 * operator does to nodes that are not ready for it.
 */
import type { HostConfig } from '@cashe/host';
import type { SeededRandom } from '../environment/random.js';

export interface Pace {
  /** For an entry of 1 KiB, by node, since machines differ; empty: nothing takes time. */
  readonly applyMs: readonly number[];
  /** For a chunk of a snapshot that is read, and how large chunks are. */
  readonly chunkMs: number;
  readonly chunkBytes: number;
  /** Share of reads of a file that see it change while they are under way. */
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

export interface PacedSwarm {
  readonly pace: Pace;
  /** Empty: no operator acts at the worst moment. */
  readonly handoverFaults: readonly LeaderTransferFault[];
  readonly handoverGapMs: number;
  readonly handoverSeed: number;
  /** Share of calls whose callers leave long before the deadline. */
  readonly leaving: number;
  /** Whether the cluster can do its work is looked at also while faults go on. */
  readonly isServiceChecked: boolean;
}

const NO_PACE: Pace = {
  applyMs: [],
  chunkMs: 0,
  chunkBytes: Number.POSITIVE_INFINITY,
  racingReads: 0,
};

/** Of a turn's work on committed entries: heartbeats must get through between two. */
const TURN_MS: readonly number[] = [2, 10, 40];
/** As the host counts it, an entry of 1 KiB. */
const ENTRY_WORK = 32;
/** Founders and joiners; more of them are as slow as the first. */
const NODES_MAX = 15;
/** In half of these runs who joins is so much slower: it has the log long before the state. */
const JOINED_SLOWER = 10;
/** What a node that needs 1 ms for 1 KiB applies within 300 ms, in small entries. */
const LAG_BYTES = 180_000;

/** Everything at once, and nobody hands over. */
export const UNPACED: PacedSwarm = {
  pace: NO_PACE,
  handoverFaults: [],
  handoverGapMs: 0,
  handoverSeed: 0,
  leaving: 0,
  isServiceChecked: false,
};

export function pacedOf(
  random: SeededRandom,
  founders: number,
): {
  readonly swarm: PacedSwarm;
  readonly host: Partial<HostConfig>;
} {
  const { pace, host } = paceOf(random, founders);
  const acts = random.chance(0.5);
  const swarm = {
    pace,
    handoverFaults: LEADER_TRANSFER_FAULTS.filter(() => random.chance(0.4) && acts),
    handoverGapMs: random.pick([500, 2_000]),
    handoverSeed: random.below(2 ** 32),
    leaving: random.pick([0, 0, 0.1, 0.5]),
    isServiceChecked: true,
  };
  return { swarm, host };
}

/**
 * In a third of all runs applying takes time. Fast nodes apply as quickly as clients write; slow
 * ones fall seconds behind when they get a log at once, as joiners do.
 */
function paceOf(
  random: SeededRandom,
  founders: number,
): {
  readonly pace: Pace;
  readonly host: Partial<HostConfig>;
} {
  const racingReads = random.pick([0, 0.1, 0.5]);
  if (!random.chance(1 / 3)) return { pace: { ...NO_PACE, racingReads }, host: {} };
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
  return { pace: { applyMs, chunkMs, chunkBytes, racingReads }, host };
}

/** How long the node's loop is busy with a committed entry of so many bytes. */
export function applyMsOf({ applyMs }: Pace, node: number, bytes: number): number {
  if (applyMs.length === 0) return 0;
  return (applyMs[node % applyMs.length] ?? 0) * (0.1 + bytes / 1024);
}
