// Whole runs of the real nodes and clients on virtual time. What a run checks is in src/canon.ts
// and src/checker. The fixed seeds passed and must go on passing; the fresh ones are others at
// every start, and a failing one is named with its replay. Their number bounds the time.
import { randomInt } from 'node:crypto';
import { describe, expect, it } from '@jest/globals';
import { lineOf, runSeed } from '../src/index.js';

const PASSED = /^seed \d+ digest [0-9a-f]{8} /;
/** Cheap ones. */
const FIXED: readonly number[] = [5, 8, 20];
const FRESH_COUNT = 5;
const first = randomInt(2 ** 31);
const TWICE: readonly number[] = [5, first];
const FRESH: readonly number[] = Array.from({ length: FRESH_COUNT }, (_, index) => first + index);

/** What the seeds of this file said the first time they ran. */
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

  it.each(TWICE)('runs seed %i the same way twice', async (seed) => {
    const once = lines.get(seed) ?? (await lineFor(seed));
    expect(await lineFor(seed)).toBe(once);
  });

  it('runs another seed another way', async () => {
    const [one, other] = [lines.get(5) ?? (await lineFor(5)), lines.get(8) ?? (await lineFor(8))];
    expect(other).not.toBe(one.replace('seed 5', 'seed 8'));
  });

  it('tells its story line by line', async () => {
    const story: string[] = [];
    await runSeed(5, (_atMs, line) => story.push(line));
    expect(story[0]).toMatch(/^swarm \{/);
    expect(story).toContain('everything is healed');
    expect(story.some((line) => /^fault 1: /.test(line))).toBe(true);
    expect(story.some((line) => line.includes('"role":"leader"'))).toBe(true);
  });
});
