/** Runs seeds in parallel on all runners until the seeds run out or one fails. */
import { planOf, replayCommand } from './run-plan.js';
import type { Runner, RunReport } from './run-report.js';

interface SearchOptions {
  readonly runners: readonly Runner[];
  /** Returns undefined when there are no more seeds. */
  readonly nextSeed: () => number | undefined;
  readonly keepGoing: boolean;
  readonly shardCount: number | undefined;
  readonly recovery?: boolean;
  readonly memory?: boolean;
  readonly configuration?: boolean;
  readonly slow?: boolean;
  readonly onReport: (report: RunReport) => void;
}

/** Returns the failed runs in order of completion. */
export async function search(options: SearchOptions): Promise<readonly RunReport[]> {
  const {
    runners,
    nextSeed,
    keepGoing,
    shardCount,
    recovery = false,
    memory = false,
    configuration = false,
    slow = false,
    onReport,
  } = options;
  const failed: RunReport[] = [];
  const work = async (run: Runner): Promise<void> => {
    while (keepGoing || failed.length === 0) {
      const seed = nextSeed();
      if (seed === undefined) return;
      const workloads = { recovery, memory, configuration, slow };
      const report = await run({ ...planOf(seed), shardCount, ...workloads });
      onReport(report);
      if (report.failure !== undefined) failed.push(report);
    }
  };
  await Promise.all(runners.map(work));
  return failed;
}

/** The last lines of a search, in the form that CI collects from each of its steps. */
export function totalsOf(runs: number, failed: readonly RunReport[]): string[] {
  return [
    ...failed.map(({ plan, failure }) => `FAIL ${failure?.kind}: ${replayCommand(plan)}`),
    `${runs - failed.length} passed, ${failed.length} failed`,
  ];
}

export function seedsOf(first: number, last: number): () => number | undefined {
  let next = first;
  return () => {
    if (next > last) return undefined;
    next += 1;
    return next - 1;
  };
}
