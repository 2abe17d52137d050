/**
 * Swarm testing: the seed generates a run's whole configuration, including sizes, speeds, limits,
 * enabled faults and their rates.
 */
import { type HostConfig, hostConfig } from '@cashe/host';
import type { SeededRandom } from '../environment/random.js';
import { type FaultKind, faultKinds } from '../nemesis/kinds.js';
import { type TimingSwarm, timingOf } from './swarm-timing.js';
import { type WorkloadSwarm, workloadOf } from './swarm-workload.js';

export type MembershipFault =
  | 'join'
  | 'joinLate'
  | 'leave'
  | 'removeLeader'
  | 'removeIsolated'
  | 'removeCrashed'
  | 'twoAdmins'
  | 'loseDisk'
  | 'rejoin'
  | 'splitJoint'
  | 'crashJoint'
  | 'cordon';

const MEMBERSHIP_FAULTS: readonly MembershipFault[] = [
  'join',
  'joinLate',
  'leave',
  'removeLeader',
  'removeIsolated',
  'removeCrashed',
  'twoAdmins',
  'loseDisk',
  'rejoin',
  'splitJoint',
  'crashJoint',
];

const GROWTH_FAULTS: readonly MembershipFault[] = ['join', 'splitJoint', 'crashJoint'];

/** Probabilities are per message. */
export interface NetworkConditions {
  readonly latencyMinMs: number;
  readonly latencyMaxMs: number;
  readonly loss: number;
  readonly duplication: number;
  /**
   * Probability of an extra delay of up to `delayMaxMs`, which reorders messages, even across
   * terms.
   */
  readonly delay: number;
  readonly delayMaxMs: number;
}

export interface Swarm extends WorkloadSwarm, TimingSwarm {
  readonly nodeCount: number;
  /** Number of shards. With more than one, the meta group is a separate, additional group. */
  readonly shardCount: number;
  /** Whether to add a client that counts, scans and clears prefixes. */
  readonly ranges: boolean;
  readonly network: NetworkConditions;
  readonly badNetwork: NetworkConditions;
  readonly diskMs: number;
  readonly syncMs: number;
  readonly faults: readonly FaultKind[];
  readonly faultGapMs: number;
  /** Maximum factor by which a drift fault speeds up or slows down a clock. 1 means no drift. */
  readonly driftMax: number;
  readonly replicationFactor: number;
  /** Empty if membership does not change in this run. */
  readonly membershipFaults: readonly MembershipFault[];
  readonly membershipGapMs: number;
  readonly safetyMs: number;
  /** Mean time between settings changes, or 0 for none. `accessGapMs` is the same for policies. */
  readonly settingsGapMs: number;
  readonly accessGapMs: number;
  /** Mean time between manual splits. 0 disables both manual and automatic splits. */
  readonly splitGapMs: number;
  /** Mean time between manual merges, or 0 for none. */
  readonly mergeGapMs: number;
  /** The mean time between cancellations of a split or merge. Only tests set it. */
  readonly cancelGapMs?: number;
  /** The initial `cluster.key_groups`, and the mean time between changes of it, or 0 for none. */
  readonly keyGroups: string;
  /** When the cluster takes the hash of Redis, if it does. */
  readonly redisHash?: 'at bootstrap' | 'online';
  readonly regroupGapMs: number;
  /** How many of the watchers watch a single key. */
  readonly keyWatcherCount: number;
  readonly hostConfig: HostConfig;
  readonly segmentBytes: number;
  readonly blockBytesMax: number;
  readonly walBytesMax: number;
  /** Whether the transport reports refused connections to the host, which speeds up failover. */
  readonly rejectedNoticed: boolean;
  /** Fraction of lost messages that are reported to the sender's host. */
  readonly lossReported: number;
  /** Whether a silent forward or snapshot takes as long to fail as in production. */
  readonly hasRealTimeouts?: boolean;
  /** Number of clients that watch all keys. */
  readonly watcherCount: number;
  /** Number of clients that run transactions. */
  readonly transactorCount: number;
  /** Number of clients that run Redis commands. */
  readonly commandClients: number;
  /** Number of clients whose transactions span shards, and of the keys that they share. */
  readonly spanClients: number;
  readonly spanKeys: number;
  /** Number of clients that wait in blocking commands. */
  readonly blockingClients: number;
  /** Fraction of the scripts that need an announced pause. */
  readonly longScripts: number;
  /** Fraction of the Redis commands that are flushes. */
  readonly flushes: number;
  /** Number of hash tags over which the keys of Redis commands are spread. */
  readonly commandTags: number;
  /** Size of the elements that Redis commands put into collections. */
  readonly elementBytes: number;
}

export function swarmOf(random: SeededRandom): Swarm {
  const latencyMinMs = random.pick([0.05, 0.2, 1, 3]);
  const network: NetworkConditions = {
    latencyMinMs,
    latencyMaxMs: latencyMinMs * random.pick([1, 2, 5]),
    loss: random.pick([0, 0, 0.001, 0.01]),
    duplication: random.pick([0, 0, 0.01]),
    delay: random.pick([0, 0, 0.005]),
    delayMaxMs: random.pick([20, 300, 2_000]),
  };
  const badNetwork: NetworkConditions = {
    latencyMinMs,
    latencyMaxMs: latencyMinMs + random.pick([5, 30, 100]),
    loss: random.pick([0, 0.05, 0.2]),
    duplication: random.pick([0, 0.05, 0.2]),
    delay: random.pick([0, 0.05, 0.2]),
    delayMaxMs: random.pick([50, 500, 3_000]),
  };
  const workload = workloadOf(random);
  const drawn = {
    network,
    badNetwork,
    faults: faultsOf(random),
    faultGapMs: random.pick([150, 500, 1_500]),
    driftMax: random.pick([1, 1.001, 1.1, 2]),
    ...membershipOf(random),
    safetyMs: random.pick([4_000, 8_000, 15_000]),
    rejectedNoticed: random.chance(0.5),
    lossReported: random.pick([0, 0.5, 1]),
    ...storageOf(random, workload.valueBytes),
    ...workload,
    settingsGapMs: random.pick([0, 0, 200, 1_000]),
    accessGapMs: random.pick([0, 0, 200, 1_000]),
  };
  // Draw new random values only after the existing ones, so that existing seeds keep their
  // configuration.
  const { swarm, host } = timingOf(random, drawn.nodeCount);
  const hosted = { ...drawn, ...swarm, hostConfig: { ...drawn.hostConfig, ...host } };
  const timed = readsOf(random, drawn);
  const shardCount = random.pick(SHARD_COUNTS);
  const cordons = cordonsOf(random, drawn);
  const [watcherCount, ranges] = [random.pick([0, 1, 2]), random.chance(0.3)];
  const splitGapMs = random.pick(SPLIT_GAPS_MS);
  const all = {
    ...hosted,
    ...timed,
    shardCount,
    ...cordons,
    watcherCount,
    ranges,
    splitGapMs,
    mergeGapMs: 0,
    keyGroups: '',
    regroupGapMs: 0,
    keyWatcherCount: 0,
    transactorCount: random.pick([0, 1, 2]),
    ttlAfterRestart: 'reset' as const,
    locks: 0,
    commandClients: 0,
    spanClients: 0,
    spanKeys: 4,
    blockingClients: 0,
    longScripts: 0,
    flushes: 0,
    commandTags: 1,
    elementBytes: 0,
  };
  const withAll = withCommands(random, {
    ...withManyGroups(random, withSplits(random, all)),
    ttlAfterRestart: random.pick(['reset', 'continue'] as const),
    locks: random.pick([0, 0.3]),
  });
  return withSpans(random, withMerges(random, withParts(random, withAll)));
}

/**
 * Most runs with splits also have merges, and more watchers, because slots then return to shards.
 */
function withMerges(random: SeededRandom, swarm: Swarm): Swarm {
  if (swarm.splitGapMs === 0 || !random.chance(0.75)) return swarm;
  const keyWatcherCount = random.pick([1, 3]);
  const watcherCount = Math.max(1, swarm.watcherCount) + keyWatcherCount;
  const shardCount = Math.max(swarm.shardCount, random.pick([1, 2, 3]));
  const mergeGapMs = random.pick([200, 1_000]);
  return { ...swarm, shardCount, mergeGapMs, keyWatcherCount, watcherCount };
}

/** Three of four runs with Redis commands and several shards have transactions across them. */
function withSpans(random: SeededRandom, swarm: Swarm): Swarm {
  const isSharded = swarm.splitGapMs > 0 || swarm.shardCount > 1;
  if (swarm.commandClients === 0 || !isSharded || !random.chance(0.75)) return swarm;
  const faults: readonly FaultKind[] = [...swarm.faults, 'faultInSpan', 'faultInSpan'];
  return { ...swarm, faults, spanClients: random.pick([2, 6]), spanKeys: random.pick([6, 12]) };
}

/**
 * Makes about every fourth fault isolate a leader together with a client. That needs three voters.
 * Runs with lease reads get it less often, because their clients seldom confirm a read.
 */
export function withStrandedLeaders(random: SeededRandom, swarm: Swarm): Swarm {
  const { nodeCount, reads, replicationFactor } = swarm;
  const chance = reads[0] === 'quorum' ? 3 / 4 : 1 / 4;
  if (Math.min(nodeCount, replicationFactor) < 3 || !random.chance(chance)) return swarm;
  const strandings = Array<FaultKind>(Math.ceil(swarm.faults.length / 3)).fill('strandLeader');
  return { ...swarm, faults: [...swarm.faults, ...strandings] };
}

/** In a third of all runs, ordinary entries count as large, and are logged in parts. */
function withParts(random: SeededRandom, swarm: Swarm): Swarm {
  if (!random.chance(1 / 3)) return swarm;
  const partBytes = Math.max(random.pick([128, 512]), Math.ceil(swarm.valueBytes / 2));
  const unsplitBytesMax = partBytes * random.pick([1, 3]);
  const crashes: readonly FaultKind[] = random.chance(0.5) ? ['crashBetweenParts'] : [];
  const faults = [...swarm.faults, ...crashes];
  return { ...swarm, faults, hostConfig: { ...swarm.hostConfig, partBytes, unsplitBytesMax } };
}

/** Adds clients that run Redis commands to 60% of the runs with splits and 30% of the others. */
function withCommands(random: SeededRandom, swarm: Swarm): Swarm {
  if (!random.chance(swarm.splitGapMs > 0 ? 0.6 : 0.3)) return swarm;
  return {
    ...withLargeBlocks(swarm),
    commandClients: random.pick([1, 3, 6]),
    commandTags: random.pick([1, 2, 4]),
    elementBytes: random.pick([0, 60, 150]),
    blockingClients: random.pick([0, 1, 3]),
    flushes: random.pick([0, 0.002, 0.02]),
    longScripts: random.pick([0, 0.03, 0.2]),
    // Usually leave room for a few large collections, even if the limit is small.
    bytesMax: swarm.bytesMax + random.pick([0, 16_384, 65_536]),
  };
}

/** Redis commands and migrating collections produce larger entries than sets of small values do. */
export function withLargeBlocks(swarm: Swarm): Swarm {
  const factor = Math.ceil(COMMAND_BLOCK_BYTES_MIN / swarm.blockBytesMax);
  return {
    ...swarm,
    blockBytesMax: factor * swarm.blockBytesMax,
    segmentBytes: factor * swarm.segmentBytes,
    walBytesMax: factor * swarm.walBytesMax,
  };
}

const COMMAND_BLOCK_BYTES_MIN = 256 * 1024;

/** Enables automatic splits only in runs that also have manual splits. */
function withSplits(random: SeededRandom, swarm: Swarm): Swarm {
  const drawnMs = random.pick(SPLITS_AFTER_MS);
  const hasSplits = swarm.splitGapMs > 0;
  const splitAfterMs = hasSplits ? drawnMs : Infinity;
  // Runs with splits have no `RogueClient` or `RangeClient`, because those assume a fixed mapping
  // of keys to shards.
  const none = hasSplits ? { rogueCount: 0, ranges: false } : {};
  const aborts: readonly FaultKind[] = hasSplits && random.chance(0.4) ? ['crashAtHandOff'] : [];
  const faults = [...swarm.faults, ...aborts];
  return { ...swarm, ...none, faults, hostConfig: { ...swarm.hostConfig, splitAfterMs } };
}

/** Occasionally uses more shards than a cluster of that size would create by itself. */
function withManyGroups(random: SeededRandom, swarm: Swarm): Swarm {
  if (!random.chance(MANY_GROUPS_CHANCE)) return swarm;
  return { ...swarm, shardCount: random.pick(MANY_SHARD_COUNTS) };
}

/**
 * In half of the runs with membership faults, adds `cordon` to the list of faults so many times
 * that about a quarter of the membership faults are cordons.
 */
function cordonsOf(
  random: SeededRandom,
  { membershipFaults: others }: Pick<Swarm, 'membershipFaults'>,
): Pick<Swarm, 'membershipFaults'> {
  if (others.length === 0 || random.chance(0.5)) return { membershipFaults: others };
  const count = Math.ceil(others.length / 3);
  return { membershipFaults: [...others, ...Array<MembershipFault>(count).fill('cordon')] };
}

/** Most runs use one shard, because simulation time grows with each additional group. */
const SHARD_COUNTS: readonly number[] = [1, 1, 1, 1, 1, 2, 3, 4];
const MANY_SHARD_COUNTS: readonly number[] = [5, 6, 8, 12];
const MANY_GROUPS_CHANCE = 0.02;

const SPLIT_GAPS_MS: readonly number[] = [0, 0, 0, 500, 2_000];

/**
 * Possible delays before an automatic split. The short one is needed because with the default, most
 * splits would start only after the faults have ended.
 */
const SPLITS_AFTER_MS: readonly number[] = [1_000, hostConfig().splitAfterMs];

/**
 * Maximum drift factor in runs with lease reads. Leases must stay safe if one clock is this much
 * faster while another is this much slower.
 */
const LEASE_DRIFT_MAX = 1.1;

type Timed = Pick<Swarm, 'reads' | 'faults' | 'driftMax'>;

/**
 * Enables lease reads in half of all runs. Leases rely on clocks, so those runs keep drift within
 * the supported bound, and suspend a node only if its wall clock goes on meanwhile. See
 * docs/internals/consensus.md#leader-leases.
 */
function readsOf(random: SeededRandom, { faults, driftMax }: Omit<Timed, 'reads'>): Timed {
  const reads = random.pick<Timed['reads']>([
    ...([['quorum'], ['quorum'], ['quorum']] as const),
    ...([['lease'], ['lease', 'quorum'], ['quorum', 'lease']] as const),
  ]);
  if (!reads.includes('lease')) return { reads, faults, driftMax };
  const isWallWrong = faults.includes('wallJump') || faults.includes('wallFreeze');
  const timely = faults.map((fault) =>
    fault === 'suspend' && isWallWrong ? 'pauseLeader' : fault,
  );
  return { reads, faults: timely, driftMax: Math.min(driftMax, LEASE_DRIFT_MAX) };
}

/** Enables either many fault kinds, or a few that then recur often. */
function faultsOf(random: SeededRandom): FaultKind[] {
  const share = random.pick([0, 0.1, 0.3, 0.6]);
  const enabled = faultKinds.filter(() => random.chance(share));
  return enabled.length > 0 ? enabled : [random.pick(faultKinds), random.pick(faultKinds)];
}

type Membership = 'nodeCount' | 'replicationFactor' | 'membershipFaults' | 'membershipGapMs';

/** Half of all runs change membership. Some of those only grow from three nodes to five. */
function membershipOf(random: SeededRandom): Pick<Swarm, Membership> {
  const nodeCount = random.pick([1, 2, 3, 3, 3, 3, 4, 5, 5, 6, 7]);
  const replicationFactor = random.pick([1, 3, 3, 5, 7]);
  const membershipGapMs = random.pick([300, 1_000, 3_000]);
  const changes = random.chance(0.5);
  if (changes && random.chance(0.15)) {
    const membershipFaults = GROWTH_FAULTS;
    return { nodeCount: 3, replicationFactor: 5, membershipFaults, membershipGapMs };
  }
  const membershipFaults = MEMBERSHIP_FAULTS.filter(() => random.chance(0.6) && changes);
  return { nodeCount, replicationFactor, membershipFaults, membershipGapMs };
}

type Storage =
  | 'diskMs'
  | 'syncMs'
  | 'hostConfig'
  | 'segmentBytes'
  | 'blockBytesMax'
  | 'walBytesMax';

/** WAL sizes in KiB. A segment must hold two blocks. */
interface LogSizes {
  /**
   * Maximum block size. It must fit the largest entry, which a node proposes when it resumes from a
   * pause with all unary calls queued.
   */
  readonly block: number;
  readonly segments: readonly [number, number];
}

function logSizes(valueBytes: number): LogSizes {
  if (valueBytes > 1_000) return { block: 1_088, segments: [2_240, 5_120] };
  if (valueBytes > 100) return { block: 256, segments: [576, 1_024] };
  return { block: 64, segments: [192, 512] };
}

/**
 * Chooses disk latencies and log sizes. As in production, the largest entry fits in a WAL block,
 * and a typical one fits in the in-memory log.
 */
function storageOf(random: SeededRandom, valueBytes: number): Pick<Swarm, Storage> {
  const { block, segments } = logSizes(valueBytes);
  const blockBytesMax = block * 1024;
  const segmentBytes = random.pick(segments) * 1024;
  const diskMs = random.pick([0.01, 0.1]);
  const syncMs = random.pick([0.1, 0.5, 3, 10]);
  const segmentsMax = random.pick([4, 16]);
  return {
    diskMs,
    syncMs,
    segmentBytes,
    blockBytesMax,
    walBytesMax: segmentBytes * segmentsMax,
    hostConfig: hostConfig({
      loadTokenBytesMax: 16 * 1024 * 1024,
      // With a small WAL, keep no log for slow followers, so that they often need a snapshot.
      followerLogBytesMax: segmentsMax > 4 ? Number.MAX_SAFE_INTEGER : 0,
      tailBytesMax:
        (2 * 1024 + 32 * valueBytes) * random.pick([4, 16, valueBytes > 1_000 ? 32 : 256]),
      appendBytesMax: random.pick([1024, 16 * 1024]),
      inflightAppendsMax: random.pick([2, 8, 64]),
      // Start rounds early on fast networks too.
      quickCommitMs: 0,
      entryOpsMax: random.pick([4, 64, valueBytes > 100 ? 128 : 512]),
      entriesPerStepMax: random.pick([1, 16]),
      snapshotTriggerBytes: random.pick([2 * 1024, 8 * 1024, 64 * 1024, 256 * 1024 * 1024]),
      // The first draw is discarded, so that existing seeds keep their meaning.
      digestEntries: [random.pick([0, 0]), random.pick([4, 64])][1]!,
      clockEntryMs: random.pick([500, 60_000]),
      inboxPerStepMax: random.pick([4, 256]),
    }),
  };
}
