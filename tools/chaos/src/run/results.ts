/** The measurements and outcome of a chaos run. */

import type { CheckResult } from '../check/check-history.js';
import type { Counts } from '../check/recorder.js';
import type { StepDone } from '../faults/faults.js';
import type { GreedyStats } from '../greedy/greedy-stats.js';
import type { JoinsResult } from '../joins/joins-run.js';
import type { MovesResult } from '../moves/moves-run.js';
import type { SteadyResult } from '../steady/steady-load.js';

export interface ChaosResult {
  readonly seed: number;
  readonly dir: string;
  readonly joins: JoinsResult | undefined;
  readonly moves: MovesResult | undefined;
  readonly cluster: ClusterResult | undefined;
  readonly outcome: CheckResult;
}

/** Results of the `faults`, `steady` and `greedy` scenarios, which share one cluster. */
export interface ClusterResult {
  readonly faults: FaultResult | undefined;
  readonly steady: SteadyResult | undefined;
  readonly greedy: GreedyStats | undefined;
  readonly outcome: CheckResult;
}

export interface FaultResult {
  readonly loadMs: number;
  readonly ops: number;
  /** Successful calls on counters and queues, which `ops` does not include. */
  readonly redisOps: number;
  readonly keys: number;
  readonly counts: Counts;
  readonly steps: readonly StepDone[];
  /** The longest gap between acknowledged writes, by step name. */
  readonly longestMs: ReadonlyMap<string, number>;
}
