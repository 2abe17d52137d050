/** Figures of several rounds, and how two subjects compare round by round. */

export interface Spread {
  readonly median: number;
  readonly min: number;
  readonly max: number;
}

/** Of an even number of values the mean of the middle two. */
export function spreadOf(values: readonly number[]): Spread {
  const sorted = values.toSorted((a, b) => a - b);
  const [min, max] = [sorted[0], sorted.at(-1)];
  if (min === undefined || max === undefined) throw new RangeError('there is no spread of nothing');
  const upper = Math.floor(sorted.length / 2);
  const lower = sorted.length % 2 === 0 ? upper - 1 : upper;
  return { median: ((sorted[lower] ?? 0) + (sorted[upper] ?? 0)) / 2, min, max };
}

/** Each round compares two runs that follow each other, so what slows the machine slows both. */
export function ratiosOf(ours: readonly number[], theirs: readonly number[]): Spread {
  if (ours.length !== theirs.length) throw new RangeError('rounds of one side are missing');
  return spreadOf(ours.map((rate, round) => rate / (theirs[round] ?? 0)));
}
