/** Signed 64-bit counters for increments, represented as numbers while those are exact. */

/** A counter value. The functions here use a bigint only if its magnitude exceeds 2^53 - 1. */
export type Count = number | bigint;

export const COUNT_MIN: bigint = -(2n ** 63n);
export const COUNT_MAX: bigint = 2n ** 63n - 1n;

/** Converts to a number if that is exact. */
export function countFrom(value: bigint): Count {
  const count = Number(value);
  return Number.isSafeInteger(count) ? count : value;
}

/** Returns the exact sum, even if it overflows 64 bits. */
export function sumOfCounts(one: Count, other: Count): Count {
  if (typeof one === 'number' && typeof other === 'number') {
    const sum = one + other;
    if (Number.isSafeInteger(sum)) return sum;
  }
  return countFrom(BigInt(one) + BigInt(other));
}

/** Parses a canonical decimal int64. Returns undefined for any other text. */
export function countOfText(text: string): Count | undefined {
  if (text.length > 20 || !/^(0|-?[1-9][0-9]*)$/.test(text)) return undefined;
  const count = Number(text);
  if (Number.isSafeInteger(count)) return count;
  const exact = BigInt(text);
  return exact >= COUNT_MIN && exact <= COUNT_MAX ? exact : undefined;
}
