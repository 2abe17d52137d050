/**
 * Detects leaks in evenly spaced measurements. Cache warm-up, log growth between snapshots and
 * delayed GC must not count as leaks.
 */
export interface Growth {
  readonly first: number;
  /** Median of the last third of the samples. `first` is the median of the first third. */
  readonly last: number;
  readonly grew: boolean;
}

/**
 * Minimum upward trend that counts as growth, in standard deviations. About 1 in 30,000 flat series
 * exceeds it by chance.
 */
const trendMin = 4;
/**
 * The last third of the samples must exceed the middle third by this fraction of the allowed
 * growth. This rules out a warm-up that has levelled off.
 */
const laterShare = 0.5;

/**
 * Reports growth if three conditions hold: the last third of the values exceeds the first third by
 * more than `allowed`, it also clearly exceeds the middle third, and the last two thirds show a
 * significant upward trend.
 */
export function growthOf(values: readonly number[], allowed: number): Growth {
  const third = Math.floor(values.length / 3);
  if (third === 0) throw new RangeError('a trend needs at least three measurements');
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
 * The Mann-Kendall trend statistic, in standard deviations. It counts rising and falling pairs
 * regardless of magnitude, so outliers cannot dominate.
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
