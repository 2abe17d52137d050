/**
 * Runs the benchmark cases in rounds, each case once per system and round, so that a drift in the
 * machine's speed affects all of them alike.
 */
import type { RoundOptions } from './options.js';
import { type Sample, sampleOf, type Trial } from './trial.js';
import { warmUp } from './warm-up.js';

export interface Series {
  readonly caseName: string;
  readonly system: string;
  /** The load that the system needed to get near its steady rate, after that of earlier cases. */
  readonly coldSeconds: number;
  /** One measurement per round. */
  readonly samples: readonly Sample[];
}

/** Trials that are compared with each other should be adjacent in `trials`. */
export async function runRounds(
  trials: readonly Trial[],
  { seconds, warmupSeconds, rounds }: Pick<RoundOptions, 'seconds' | 'warmupSeconds' | 'rounds'>,
): Promise<Series[]> {
  // Warm up all cases before measuring any, because each new case triggers JIT recompilation.
  const runs: { trial: Trial; coldSeconds: number; samples: Sample[] }[] = [];
  for (const trial of trials) {
    runs.push({ trial, coldSeconds: await warmUp(trial, warmupSeconds), samples: [] });
  }
  for (let round = 0; round < rounds; round += 1) {
    // Reverse the order in every other round to cancel out ordering effects.
    for (const { trial, samples } of round % 2 === 0 ? runs : runs.toReversed()) {
      samples.push(await sampleOf(trial, seconds));
    }
  }
  return runs.map(({ trial: { caseName, system }, ...rest }) => ({ caseName, system, ...rest }));
}
