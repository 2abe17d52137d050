/**
 * The inputs that determine a run: the seed, and overrides of the configuration that it generates.
 */

import { steadyLoad } from '../cli/steady-load.js';
import type { SeededRandom } from '../environment/random.js';
import { memorySwarm } from './memory.js';
import { recoverySwarm } from './recovery.js';
import { slowSwarm } from './slow.js';
import { type Swarm, swarmOf, withStrandedLeaders } from './swarm.js';
import { configurationSwarm } from './swarm-configuration.js';
import { withSharding, withSlotHash } from './swarm-sharding.js';

export interface RunPlan {
  readonly seed: number;
  /** Faults to skip, numbered from 1 in the order they occur. */
  readonly skipFaults: ReadonlySet<number>;
  /** This and the next two fields override the seed's value if defined. Used for shrinking. */
  readonly clientCount: number | undefined;
  readonly callersPerClient: number | undefined;
  readonly safetyMs: number | undefined;
  /** Overrides the number of shards if defined. */
  readonly shardCount: number | undefined;
  /** Overrides set by a scripted scenario. */
  readonly fixed: Partial<Swarm>;
  /**
   * Use a fixed five-node cluster and workload instead of the ones that the seed chooses.
   * `sim --speed` sets this to benchmark the simulator itself.
   */
  readonly steady: boolean;
  /** Check the recovery from one fault under a fixed arrival rate; see recovery.ts. */
  readonly recovery: boolean;
  /** Check evictions and expiry in a cache that is filled and resharded; see memory.ts. */
  readonly memory: boolean;
  /** Check edits of the nodes' configuration; see configuration.ts. */
  readonly configuration: boolean;
  /** Check that a cluster works while some nodes stay slow; see slow.ts. */
  readonly slow: boolean;
}

export function planOf(seed: number): RunPlan {
  return {
    seed,
    skipFaults: new Set(),
    clientCount: undefined,
    callersPerClient: undefined,
    safetyMs: undefined,
    shardCount: undefined,
    fixed: {},
    steady: false,
    recovery: false,
    memory: false,
    configuration: false,
    slow: false,
  };
}

function drawnSwarm(random: SeededRandom, plan: RunPlan): Swarm {
  const drawn = swarmOf(random);
  if (plan.configuration) return configurationSwarm(random, steadyLoad(drawn));
  if (plan.memory) return memorySwarm(random, steadyLoad(drawn));
  if (plan.recovery) return recoverySwarm(random, steadyLoad(drawn));
  if (plan.slow) return slowSwarm(random, steadyLoad(drawn));
  if (plan.steady) return steadyLoad(drawn);
  return withStrandedLeaders(random, withSlotHash(plan.seed, withSharding(random, drawn)));
}

/** Generates a configuration, and applies the plan's overrides to it. */
export function plannedSwarm(random: SeededRandom, plan: RunPlan): Swarm {
  const swarm = drawnSwarm(random, plan);
  return {
    ...swarm,
    ...plan.fixed,
    clientCount: plan.clientCount ?? swarm.clientCount,
    callersPerClient: plan.callersPerClient ?? swarm.callersPerClient,
    safetyMs: plan.safetyMs ?? swarm.safetyMs,
    shardCount: plan.shardCount ?? plan.fixed.shardCount ?? swarm.shardCount,
  };
}

/** The command-line options that reproduce this run. */
export function replayOptions(plan: RunPlan): string {
  const words = [`--seed ${plan.seed}`];
  if (plan.recovery) words.push('--recovery');
  if (plan.memory) words.push('--memory');
  if (plan.configuration) words.push('--configuration');
  if (plan.slow) words.push('--slow');
  if (plan.steady) words.push('--steady');
  if (plan.shardCount !== undefined) words.push(`--groups ${plan.shardCount}`);
  if (plan.skipFaults.size > 0) words.push(`--skip-faults ${formatRanges(plan.skipFaults)}`);
  if (plan.clientCount !== undefined) words.push(`--clients ${plan.clientCount}`);
  if (plan.callersPerClient !== undefined) words.push(`--callers ${plan.callersPerClient}`);
  if (plan.safetyMs !== undefined) words.push(`--safety-ms ${plan.safetyMs}`);
  return words.join(' ');
}

export function replayCommand(plan: RunPlan): string {
  return `npm run sim -- ${replayOptions(plan)} --trace`;
}

/** Formats numbers as sorted ranges, such as `1,3-7`. */
function formatRanges(numbers: Iterable<number>): string {
  const ranges: { readonly first: number; last: number }[] = [];
  for (const number of [...numbers].sort((a, b) => a - b)) {
    const open = ranges.at(-1);
    if (open !== undefined && number === open.last + 1) open.last = number;
    else ranges.push({ first: number, last: number });
  }
  return ranges.map(({ first, last }) => (first === last ? `${first}` : `${first}-${last}`)).join();
}
