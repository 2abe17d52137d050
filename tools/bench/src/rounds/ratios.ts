/**
 * Summary statistics over benchmark rounds, and per-round throughput ratios between two systems.
 */

interface Spread {
  readonly median: number;
  readonly min: number;
  readonly max: number;
}

/** For an even count, the median is the mean of the middle two values. */
export function spreadOf(values: readonly number[]): Spread {
  const sorted = values.toSorted((a, b) => a - b);
  const [min, max] = [sorted[0], sorted.at(-1)];
  if (min === undefined || max === undefined)
    throw new RangeError('cannot summarize an empty list');
  const upper = Math.floor(sorted.length / 2);
  const lower = sorted.length % 2 === 0 ? upper - 1 : upper;
  return { median: ((sorted[lower] ?? 0) + (sorted[upper] ?? 0)) / 2, min, max };
}

/**
 * Pairs runs from the same round, so that background load affects both sides of a ratio equally.
 */
export function ratiosOf(ours: readonly number[], theirs: readonly number[]): Spread {
  if (ours.length !== theirs.length) throw new RangeError('the round counts differ');
  return spreadOf(ours.map((rate, round) => rate / (theirs[round] ?? 0)));
}

export function median(values: readonly number[]): number {
  return spreadOf(values).median;
}

/** The run with the median throughput. For an even count, the slower of the middle two. */
export function medianRun<T extends { readonly opsPerSecond: number }>(runs: readonly T[]): T {
  const sorted = runs.toSorted((a, b) => a.opsPerSecond - b.opsPerSecond);
  const middle = sorted[Math.floor((sorted.length - 1) / 2)];
  if (middle === undefined) throw new RangeError('a median needs at least one run');
  return middle;
}
