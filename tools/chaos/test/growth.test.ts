// Leak detection must flag leaks but not warm-up, oscillation or noise. Uses synthetic series.
import { SeededRandom } from '@cashe/simulator';
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { growthOf, trendOf } from '../src/steady/growth.js';

const count = 60;
const allowed = 12;
const seeds = fc.integer({ min: 0, max: 2 ** 31 - 1 });

/**
 * Builds a noisy series of samples. `shape` maps a time in [0, 1] to a value, and the noise can be
 * as large as the allowed growth.
 */
function series(seed: number, shape: (part: number) => number): number[] {
  const random = new SeededRandom(seed);
  return Array.from(
    { length: count },
    (_, at) => 100 + shape(at / count) + random.between(0, allowed),
  );
}

describe('resource usage', () => {
  it.each([
    ['stays', () => 0],
    ['fills up in the first third', (part: number) => 200 * Math.min(part * 4, 1)],
    ['rises and falls between two snapshots', (part: number) => 90 * ((part * 9) % 1)],
    ['falls', (part: number) => -50 * part],
    ['had one large moment', (part: number) => (Math.abs(part - 0.9) < 0.02 ? 500 : 0)],
  ])('is not a leak when it %s', (_, shape) => {
    fc.assert(
      fc.property(seeds, (seed) => {
        expect(growthOf(series(seed, shape), allowed).grew).toBe(false);
      }),
    );
  });

  it('is a leak when it keeps growing, despite noise', () => {
    fc.assert(
      fc.property(seeds, (seed) => {
        const { grew, first, last } = growthOf(
          series(seed, (part) => 5 * allowed * part),
          allowed,
        );
        expect(grew).toBe(true);
        expect(last).toBeGreaterThan(first);
      }),
    );
  });

  it('has no trend when all values are equal or there are too few', () => {
    expect(trendOf([5, 5, 5, 5, 5])).toBe(0);
    expect(trendOf([1])).toBe(0);
    expect(growthOf([1, 100, 200], 1).grew).toBe(false);
    expect(() => growthOf([1, 2], 1)).toThrow(RangeError);
  });
});
