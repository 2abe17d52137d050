/** Parsers of arguments that many commands share. They accept and reject what Redis does. */
import type { Bytes } from '@cashe/codec';
import { CommandError } from './errors.js';

export const SYNTAX_ERROR = 'ERR syntax error';
export const NOT_AN_INTEGER = 'ERR value is not an integer or out of range';

export const INT64_MAX: bigint = 2n ** 63n - 1n;
export const INT64_MIN: bigint = -(2n ** 63n);

const INTEGER = /^(0|-?[1-9]\d{0,18})$/;
/** Every integer with at most this many characters is exact as a number. */
const EXACT_DIGITS = 15;

/** Returns undefined unless the text is a canonical signed 64-bit integer. */
export function parseInt64(text: Bytes): bigint | undefined {
  if (!INTEGER.test(text)) return undefined;
  const value = BigInt(text);
  return value >= INT64_MIN && value <= INT64_MAX ? value : undefined;
}

export function int64Of(text: Bytes, error: Bytes = NOT_AN_INTEGER): bigint {
  const value = parseInt64(text);
  if (value === undefined) throw new CommandError(error);
  return value;
}

/** Like `int64Of`, but rounds beyond 2^53. Use it for indexes, counts and times. */
export function integerOf(text: Bytes, error: Bytes = NOT_AN_INTEGER): number {
  if (text.length <= EXACT_DIGITS && INTEGER.test(text)) return Number(text);
  return Number(int64Of(text, error));
}
