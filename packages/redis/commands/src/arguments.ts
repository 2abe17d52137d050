/** Parsers of arguments that many commands share. They accept and reject what Redis does. */
import type { Bytes } from '@cashe/codec';
import { CommandError } from './errors.js';

export const SYNTAX_ERROR = 'ERR syntax error';
const NOT_AN_INTEGER = 'ERR value is not an integer or out of range';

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

/** Parses the index of a database. `CommandContext.database` checks that it exists. */
export function databaseIndexOf(text: Bytes): number {
  const index = integerOf(text);
  if (index >= -(2 ** 31) && index < 2 ** 31) return index;
  throw new CommandError(
    'ERR value is out of range, value must between -2147483648 and 2147483647',
  );
}

/** The unit and origin of an expiry argument, named after the SET option. */
export type ExpiryUnit = 'ex' | 'px' | 'exat' | 'pxat';

/** Times below this cannot overflow 64 bits in any unit. */
const SAFE_TIME_MAX = 1e15;

/** Converts an expiry to a Unix time in ms. `command` is the name for the error message. */
export function expiryOf(text: Bytes, unit: ExpiryUnit, nowMs: number, command: string): number {
  const time = integerOf(text);
  const scale = unit === 'ex' || unit === 'exat' ? 1000 : 1;
  const baseMs = unit === 'ex' || unit === 'px' ? nowMs : 0;
  if (Math.abs(time) >= SAFE_TIME_MAX) {
    const ms = BigInt(text) * BigInt(scale);
    if (ms < INT64_MIN || ms + BigInt(Math.floor(baseMs)) > INT64_MAX) throw invalidExpiry(command);
  }
  return time * scale + baseMs;
}

export function invalidExpiry(command: string): CommandError {
  return new CommandError(`ERR invalid expire time in '${command}' command`);
}
