/** The measurements and verdict of a chaos run. */
import type { StepDone } from './faults.js';
import type { GreedyFigures } from './greedy/greedy-figures.js';
import type { JoinsFigures } from './joins/joins-run.js';
import type { MovesFigures } from './moves/moves-run.js';
import type { Counts } from './recorder.js';
import type { SteadyFigures } from './steady/steady-load.js';
import type { Verdict } from './verdict.js';

export interface Figures {
  readonly seed: number;
  readonly dir: string;
  readonly joins: JoinsFigures | undefined;
  readonly moves: MovesFigures | undefined;
  readonly cluster: ClusterFigures | undefined;
  readonly verdict: Verdict;
}

/** Results of the `faults`, `steady` and `greedy` parts. */
export interface ClusterFigures {
  readonly faults: FaultFigures | undefined;
  readonly steady: SteadyFigures | undefined;
  readonly greedy: GreedyFigures | undefined;
  readonly verdict: Verdict;
}

export interface FaultFigures {
  readonly loadMs: number;
  readonly ops: number;
  readonly keys: number;
  readonly counts: Counts;
  readonly steps: readonly StepDone[];
  /** The longest gap between acknowledged writes, by step name. */
  readonly longestMs: ReadonlyMap<string, number>;
}
