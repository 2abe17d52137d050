import { describe, expect, it } from '@jest/globals';
import type { Runner } from '../../src/run/run-report.js';
import { noStats } from '../../src/run/run-stats.js';
import { search, seedsOf, totalsOf } from '../../src/run/search.js';

/** A runner that fails on the `bad` seeds and records every seed in `ran`. */
function runnerOf(bad: readonly number[], ran: number[]): Runner {
  return async (plan) => {
    ran.push(plan.seed);
    const failure = { kind: 'safety', message: '', stack: '' };
    return {
      plan,
      size: { clientCount: 1, callersPerClient: 1, safetyMs: 1 },
      line: `seed ${plan.seed}`,
      stats: noStats,
      failure: bad.includes(plan.seed) ? failure : undefined,
    };
  };
}

describe('a search', () => {
  it('ends at the first failing seed', async () => {
    const ran: number[] = [];
    const runners = [runnerOf([4], ran)];
    const failed = await search({
      runners,
      nextSeed: seedsOf(2, 9),
      keepGoing: false,
      shardCount: undefined,
      onReport: () => undefined,
    });
    expect(failed.map(({ plan }) => plan.seed)).toEqual([4]);
    expect(ran).toEqual([2, 3, 4]);
  });

  it('runs every seed once and continues after failures with keepGoing', async () => {
    const ran: number[] = [];
    const runners = [runnerOf([4, 7], ran), runnerOf([4, 7], ran)];
    const reported: string[] = [];
    const failed = await search({
      runners,
      nextSeed: seedsOf(1, 9),
      keepGoing: true,
      shardCount: undefined,
      onReport: ({ line }) => reported.push(line),
    });
    expect([...ran].sort()).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9]);
    expect(reported).toHaveLength(9);
    expect(failed.map(({ plan }) => plan.seed).sort()).toEqual([4, 7]);
  });

  it('ends with the command that replays each failure, and the totals', async () => {
    const failed = await search({
      runners: [runnerOf([4, 7], [])],
      nextSeed: seedsOf(1, 9),
      keepGoing: true,
      shardCount: 3,
      onReport: () => undefined,
    });
    expect(totalsOf(9, failed)).toEqual([
      'FAIL safety: npm run sim -- --seed 4 --groups 3 --trace',
      'FAIL safety: npm run sim -- --seed 7 --groups 3 --trace',
      '7 passed, 2 failed',
    ]);
  });
});
