import { lineOf, runPlan } from '../src/run/run.js';
import { planOf } from '../src/run/run-plan.js';

it.each([11, 14, 27, 44, 61, 63])(
  'a sharded cache behaves like one cache in the memory run with seed %i',
  async (seed) => {
    expect(lineOf(await runPlan({ ...planOf(seed), memory: true }))).not.toContain('FAILED');
  },
  180_000,
);
