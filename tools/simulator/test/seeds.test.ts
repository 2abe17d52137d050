// Whole simulation runs, checked by src/invariants, src/reference and src/checker. The fixed seeds
// must keep passing. The fresh seeds start at TEST_SEED, and a failure prints its replay command.
import { describe, expect, it } from '@jest/globals';
import { lineOf, runSeed } from '../src/index.js';

const PASSED = /^seed \d+ digest [0-9a-f]{8} /;
/** Seeds that run quickly. */
const FIXED: readonly number[] = [5, 8, 20];
const FRESH_COUNT = 2;
const first = Number(process.env.TEST_SEED);
const FRESH: readonly number[] = Array.from({ length: FRESH_COUNT }, (_, index) => first + index);

/** Each seed's summary line from its first run, for the determinism test. */
const lines = new Map<number, string>();

async function lineFor(seed: number): Promise<string> {
  const line = lineOf(await runSeed(seed));
  if (!lines.has(seed)) lines.set(seed, line);
  return PASSED.test(line) ? line : `${line}\nnpm run sim -- --seed ${seed} --trace`;
}

describe('a simulated cluster', () => {
  const survives = async (seed: number): Promise<void> => {
    expect(await lineFor(seed)).toMatch(PASSED);
  };

  it.each(FIXED)('survives the faults of seed %i', survives);

  it.each(FRESH)('survives the faults of the fresh seed %i', survives);

  it('behaves differently for a different seed', async () => {
    const [one, other] = [lines.get(5) ?? (await lineFor(5)), lines.get(8) ?? (await lineFor(8))];
    expect(other).not.toBe(one.replace('seed 5', 'seed 8'));
  });

  it('repeats a run exactly, and emits its trace line by line', async () => {
    const once = lines.get(5) ?? (await lineFor(5));
    const story: string[] = [];
    expect(lineOf(await runSeed(5, (_atMs, line) => story.push(line)))).toBe(once);
    expect(story[0]).toMatch(/^swarm \{/);
    expect(story).toContain('everything is healed');
    expect(story.some((line) => /^fault 1: /.test(line))).toBe(true);
    expect(story.some((line) => line.includes('"role":"leader"'))).toBe(true);
  });
});
