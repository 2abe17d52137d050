/** The integers that increments count with: 64 bits, and numbers as long as those are exact. */

/** A bigint only where no number is exact, beyond 2^53 - 1, as the functions here make it. */
export type Count = number | bigint;

export const COUNT_MIN: bigint = -(2n ** 63n);
export const COUNT_MAX: bigint = 2n ** 63n - 1n;

/** `value` has 64 bits. */
export function countFrom(value: bigint): Count {
  const count = Number(value);
  return Number.isSafeInteger(count) ? count : value;
}

/** Which is exact, also where it has more than 64 bits. */
export function sumOfCounts(one: Count, other: Count): Count {
  if (typeof one === 'number' && typeof other === 'number') {
    const sum = one + other;
    if (Number.isSafeInteger(sum)) return sum;
  }
  return countFrom(BigInt(one) + BigInt(other));
}

/** The integer of 64 bits whose decimal text it is; undefined: of none. */
export function countOfText(text: string): Count | undefined {
  if (text.length > 20 || !/^(0|-?[1-9][0-9]*)$/.test(text)) return undefined;
  const count = Number(text);
  if (Number.isSafeInteger(count)) return count;
  const exact = BigInt(text);
  return exact >= COUNT_MIN && exact <= COUNT_MAX ? exact : undefined;
}
