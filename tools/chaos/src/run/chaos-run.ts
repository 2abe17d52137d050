/** Runs the selected chaos scenarios in sequence and combines their results. */
import { join } from 'node:path';
import type { CheckResult } from '../check/check-history.js';
import { runJoins } from '../joins/joins-run.js';
import { runMoves } from '../moves/moves-run.js';
import { runCluster } from './cluster-run.js';
import type { ChaosOptions } from './options.js';
import { describeRun } from './report.js';
import type { ChaosResult } from './results.js';
import { makeRunDir, removeNodeData, writeJson, writeText } from './run-files.js';

export async function runChaos(options: ChaosOptions): Promise<ChaosResult> {
  const { seed, parts, keys, say } = options;
  const dir = makeRunDir(options.parentDir, seed);
  const { totalMs, steadyMs } = options;
  writeJson(dir, 'seed.json', { seed, parts, keys, totalMs, steadyMs });
  say(`seed ${seed}, files in ${dir}`);
  const joinsDir = join(dir, 'joins');
  const joins = parts.includes('joins') ? await runJoins({ ...options, dir: joinsDir }) : undefined;
  const movesDir = join(dir, 'moves');
  const moves = parts.includes('moves') ? await runMoves({ ...options, dir: movesDir }) : undefined;
  const hasCluster = parts.includes('faults') || parts.includes('steady');
  const cluster = hasCluster ? await runCluster(options, dir) : undefined;
  const outcome = together([joins?.outcome, moves?.outcome, cluster?.outcome]);
  const results: ChaosResult = { seed, dir, joins, moves, cluster, outcome };
  writeText(dir, 'report.txt', describeRun(results));
  if (outcome.kind !== 'survived') return results;
  for (const one of [dir, joinsDir, movesDir]) removeNodeData(one);
  return results;
}

function together(all: readonly (CheckResult | undefined)[]): CheckResult {
  const rejections = all.filter((one) => one !== undefined);
  const violations = rejections.flatMap((one) => one.violations);
  const unchecked = rejections.flatMap((one) => one.unchecked);
  if (violations.length > 0) return { kind: 'violation', violations, unchecked };
  return { kind: unchecked.length > 0 ? 'inconclusive' : 'survived', violations, unchecked };
}
