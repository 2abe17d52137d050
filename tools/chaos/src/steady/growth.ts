/**
 * Whether something grew: a pure judgement on measurements at equal distances. A process that fills
 * its caches, a log between two snapshots and a late collection must not count; a leak must.
 */
export interface Growth {
  readonly first: number;
  /** Median of the last third; `first` of the first. */
  readonly last: number;
  readonly grew: boolean;
}

/** Of the normal distribution: 1 in 30,000 flat series has such a trend by chance. */
const trendMin = 4;
/** What filled up early is still for the rest of the time, but for this part of the allowance. */
const laterShare = 0.5;

/**
 * It grew when the last third is above the first by more than what is allowed, was still growing
 * after the middle, and rose all the way since the first third.
 */
export function growthOf(values: readonly number[], allowed: number): Growth {
  const third = Math.floor(values.length / 3);
  if (third === 0) throw new RangeError('a trend takes three measurements or more');
  const first = median(values.slice(0, third));
  const middle = median(values.slice(third, -third));
  const last = median(values.slice(-third));
  const grew =
    last - first > allowed &&
    last - middle > allowed * laterShare &&
    trendOf(values.slice(third)) > trendMin;
  return { first, last, grew };
}

/**
 * Mann and Kendall: how many pairs rise and how many fall, in standard deviations of what chance
 * gives. How far they rise does not matter, so that no outlier decides.
 */
export function trendOf(values: readonly number[]): number {
  let rises = 0;
  for (const [at, value] of values.entries()) {
    for (let later = at + 1; later < values.length; later += 1) {
      rises += Math.sign((values[later] ?? 0) - value);
    }
  }
  const count = values.length;
  const variance = (count * (count - 1) * (2 * count + 5)) / 18;
  return variance === 0 ? 0 : (rises - Math.sign(rises)) / Math.sqrt(variance);
}

function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.floor((sorted.length - 1) / 2)] ?? 0;
}
