// A deposed leader responds to a read at once, and only the client can tell that it is deposed.
import { afterEach, expect, it, jest } from '@jest/globals';
import { TermRound } from '../../../packages/core/engine/test/support/term-round.js';
import { lineOf, runPlan } from '../src/run/run.js';
import { planOf } from '../src/run/run-plan.js';

afterEach(() => jest.restoreAllMocks());

function run(nodeCount) {
  const cluster = { nodeCount, replicationFactor: nodeCount, reads: ['quorum'], splitGapMs: 0 };
  const fixed = { ...cluster, faults: ['strandLeader'], faultGapMs: 800, thinkMs: 200 };
  const load = { steady: true, safetyMs: 5_000, clientCount: 1, callersPerClient: 1 };
  return runPlan({ ...planOf(1), ...load, fixed });
}

it.each([3, 5])('discards the stale responses of a stranded leader of %i voters', async (count) => {
  const outcome = await run(count);
  expect(lineOf(outcome)).not.toContain('FAILED');
  expect(outcome.result.stats.staleResponses).toBeGreaterThan(0);
});

it('fails a run whose clients trust those responses', async () => {
  jest.spyOn(TermRound.prototype, 'confirm').mockImplementation((_, done) => done(true));
  expect(lineOf(await run(3))).toMatch(/FAILED safety .* get stranded/s);
});
