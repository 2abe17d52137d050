/**
 * The part of a run's configuration that aims at shards. A transaction across shards needs several
 * leaders, free memory, sessions and permissions at once, so few commit in an arbitrary run.
 */
import type { SeededRandom } from '../environment/random.js';
import type { FaultKind } from '../nemesis/kinds.js';
import { type Swarm, withLargeBlocks } from './swarm.js';

/** Groups of the keys of key-value clients, of Redis commands, and of both. */
export const KEY_GROUPS: readonly string[] = [
  'k1*',
  'k0 k2, *commands*',
  'k1 of-commands-0, k2* k3',
];

export function withSharding(random: SeededRandom, drawn: Swarm): Swarm {
  if (drawn.splitGapMs === 0 && drawn.shardCount === 1) return drawn;
  const swarm = random.chance(0.4) ? withBusySpans(random, drawn) : drawn;
  if (!random.chance(1 / 3)) return swarm;
  // `RogueClient` expects no redirects.
  const grouped = { ...swarm, keyGroups: random.pick(KEY_GROUPS), rogueCount: 0 };
  const regroupGapMs = random.pick([0, 300, 500, 1_500]);
  if (regroupGapMs === 0) return grouped;
  return {
    ...grouped,
    regroupGapMs,
    ranges: swarm.splitGapMs === 0,
    keyWatcherCount: 3,
    watcherCount: 4,
    faults: [...swarm.faults, 'crashAtHandOff'],
  };
}

/** Lower seeds keep the default hash, because tests and mutants name them. */
const REDIS_HASH_SEED_MIN = 1_000_000;

/** Gives every second seed the hash of Redis. It draws no random value. */
export function withSlotHash(seed: number, swarm: Swarm): Swarm {
  if (seed < REDIS_HASH_SEED_MIN || seed % 2 === 0) return swarm;
  const isOnline = swarm.shardCount === 1 && swarm.regroupGapMs > 0;
  return { ...swarm, redisHash: isOnline ? 'online' : 'at bootstrap', rogueCount: 0 };
}

/** Makes transactions most of the load, and leaves the cluster time to recover between faults. */
function withBusySpans(random: SeededRandom, swarm: Swarm): Swarm {
  const aimed = Array<FaultKind>(Math.ceil(swarm.faults.length / 2)).fill('faultInSpan');
  const reshardGapMs = swarm.splitGapMs > 0 ? random.pick([200, 700]) : 0;
  return {
    ...withLargeBlocks(swarm),
    spanClients: random.pick([3, 6]),
    spanKeys: random.pick([6, 12, 40]),
    splitGapMs: reshardGapMs,
    mergeGapMs: reshardGapMs,
    nodeCount: Math.min(swarm.nodeCount, 4),
    safetyMs: 5_000,
    faults: [...swarm.faults, ...aimed],
    faultGapMs: random.pick([1_000, 2_000]),
    membershipGapMs: 3_000,
    transferGapMs: 3_000,
    settingsGapMs: 0,
    accessGapMs: 0,
    network: { ...swarm.network, latencyMinMs: 0.2, latencyMaxMs: 1, loss: 0, delayMaxMs: 20 },
    syncMs: Math.min(swarm.syncMs, 3),
    delays: { ...swarm.delays, applyMs: [], chunkMs: Math.min(swarm.delays.chunkMs, 1) },
    thinkMs: 100,
    longScripts: 0,
    cutAfterSend: Math.min(swarm.cutAfterSend, 0.002),
    sessionsMax: 16_384,
    sessionIdleMs: 600_000,
    entriesMax: swarm.entriesMax && swarm.entriesMax + 40,
    bytesMax: swarm.bytesMax + 16_384,
  };
}
