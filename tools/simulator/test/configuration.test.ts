import { expect, it } from '@jest/globals';
import { lineOf, runPlan } from '../src/run/run.js';
import { planOf } from '../src/run/run-plan.js';

it.each([1, 2, 3, 4, 5, 6])(
  'edits, commands and starts follow their rules in the configuration run with seed %i',
  async (seed) => {
    expect(lineOf(await runPlan({ ...planOf(seed), configuration: true }))).not.toContain('FAILED');
  },
  180_000,
);
