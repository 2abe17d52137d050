/** The client-facing part of a run's configuration: cluster limits and workload. */
import { initialSettings, type Settings } from '@cashe/codec';
import { recordBytes } from '@cashe/store';
import type { SeededRandom } from '../environment/random.js';

export interface WorkloadSwarm {
  readonly sessionWindow: number;
  readonly sessionsMax: number;
  readonly sessionIdleMs: number;
  /** Maximum number of keys, or 0 for no limit. */
  readonly entriesMax: number;
  readonly bytesMax: number;
  readonly valueBytesMax?: number;
  readonly eviction: Settings['eviction'];
  /**
   * The read modes (quorum or lease) that the simulated operator switches between. The cluster
   * starts with the first.
   */
  readonly reads: readonly Settings['reads'][];
  readonly ttlAfterRestart: Settings['ttlAfterRestart'];
  /** Fraction of the sets with a TTL that write a lock. */
  readonly locks: number;
  /** Number of SDK clients. */
  readonly clientCount: number;
  /** Number of clients that make unary calls without retries. */
  readonly unaryCount: number;
  /** Number of clients that misuse the Session protocol. */
  readonly rogueCount: number;
  readonly callersPerClient: number;
  readonly keyCount: number;
  /** Fraction of calls that go to the three hot keys. */
  readonly contention: number;
  readonly valueBytes: number;
  readonly thinkMs: number;
  /** Fraction of calls that are writes. */
  readonly writes: number;
  /** Fraction of sets that have a TTL. The TTL is chosen from `ttlsMs`. */
  readonly ttls: number;
  readonly ttlsMs: readonly number[];
  /** Fraction of sets that are conditional. */
  readonly conditions: number;
  /** Fraction of reads that are stale reads. */
  readonly stale: number;
  /** Maximum keys per call. 1 disables multi-key calls. */
  readonly keysPerCallMax: number;
  readonly deadlineMinMs: number;
  readonly deadlineMaxMs: number;
  /** Probability that a stream breaks right after a request is sent. */
  readonly cutAfterSend: number;
  /** Maximum extra delay of the last request on a broken stream. */
  readonly cutDelayMsMax: number;
}

const BYTES_MAX_DEFAULT = 256 * 1024 * 1024;
/** Short, so that endless scripts leave time for other work. */
const COMMAND_MS_MAX = 600;
const KEY_BYTES = 4;
/** Cap on the total call rate. More calls make a run slower without finding more bugs. */
const CALLS_PER_MS_MAX = 4;

export function workloadOf(
  random: SeededRandom,
): Omit<WorkloadSwarm, 'reads' | 'ttlAfterRestart' | 'locks'> {
  const deadlineMinMs = random.pick([20, 200, 1_000]);
  const valueBytes = random.pick([12, 12, 200, 1_500]);
  const keyCount = random.pick([1, 3, 8, 8, 40, 200]);
  const hasFewSessions = random.chance(0.3);
  const workload = {
    sessionWindow: random.pick([1, 4, 64]),
    sessionsMax: hasFewSessions ? random.pick([2, 4, 6]) : 16_384,
    sessionIdleMs: hasFewSessions ? random.pick([20, 300]) : 600_000,
    ...limitsOf(random, keyCount, valueBytes),
    clientCount: 1 + random.below(4),
    unaryCount: random.pick([0, 1, 3]),
    rogueCount: random.pick([0, 0, 1, 2]),
    callersPerClient: 1 + random.below(4),
    keyCount,
    contention: random.pick([0, 0.5]),
    valueBytes,
    thinkMs: random.pick([1, 10, 50]),
    writes: random.pick([0.2, 0.5, 0.9]),
    ttls: random.pick([0, 0.1, 0.6]),
    ttlsMs: random.pick([
      [1, 5, 30],
      [50, 300],
      [20, 1_000, 4_000],
      [300, 3_600_000],
    ]),
    stale: random.pick([0, 0.1, 0.5]),
    keysPerCallMax: random.pick([1, 1, 3, 20]),
    deadlineMinMs,
    deadlineMaxMs: deadlineMinMs * random.pick([1, 3, 10]),
    cutAfterSend: random.pick([0, 0, 0.002, 0.02]),
    cutDelayMsMax: random.pick([0, 50, 3_000]),
    conditions: random.pick([0, 0, 0.3]),
  };
  const callers = (workload.clientCount + workload.unaryCount) * workload.callersPerClient;
  return { ...workload, thinkMs: Math.max(workload.thinkMs, callers / CALLS_PER_MS_MAX) };
}

/** Chooses limits, sometimes too small for all keys, to exercise eviction. */
function limitsOf(
  random: SeededRandom,
  keyCount: number,
  valueBytes: number,
): Pick<WorkloadSwarm, 'entriesMax' | 'bytesMax' | 'eviction'> {
  const room = 1 + Math.ceil(keyCount * random.pick([0.2, 0.5, 0.9]));
  const entriesMax = random.pick([0, 0, room]);
  const roomBytes =
    room * recordBytes(initialSettings, KEY_BYTES + Math.max(valueBytes, KEY_BYTES * 4), false);
  const bytesMax = random.pick([BYTES_MAX_DEFAULT, BYTES_MAX_DEFAULT, roomBytes]);
  return {
    entriesMax,
    bytesMax,
    eviction: random.pick(['lru', 'lru', 'volatile-lru', 'noeviction']),
  };
}

/** The cluster's initial settings. */
export function settingsOf(swarm: WorkloadSwarm, replicationFactor: number): Settings {
  const { entriesMax, bytesMax, eviction, sessionWindow, sessionsMax, sessionIdleMs } = swarm;
  const [reads = 'quorum'] = swarm.reads;
  return {
    ...initialSettings,
    valueBytesMax: swarm.valueBytesMax ?? 1024 * 1024,
    commandMsMax: COMMAND_MS_MAX,
    entriesMax,
    bytesMax,
    eviction,
    reads,
    replicationFactor,
    sessionWindow,
    sessionsMax,
    sessionIdleMs,
    ttlAfterRestart: swarm.ttlAfterRestart,
  };
}
