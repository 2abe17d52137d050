/**
 * Integers in the compact layout. Each `pack` function writes at most NUMBER_BYTES_MAX bytes, and
 * each `unpack` function restores the exact bytes that were packed. All return the offset after
 * what they wrote, or NOT_PACKED if the text does not have their form.
 */
import type { Bytes } from '@cashe/codec';

export const NOT_PACKED = -1;
export const NUMBER_BYTES_MAX = 9;
/** An integer of this many bytes, or decimal digits, is exact as a JavaScript number. */
export const SHORT_BYTES_MAX = 6;
const SHORT_DIGITS_MAX = 14;
/** Enough for 64-bit ids. The last LOW_DIGITS digits of a longer integer take LOW_BYTES bytes. */
const DIGITS_MAX = 20;
const LOW_DIGITS = 9;
const LOW_BYTES = 4;
const LOW_END = 1e9;
const ZERO = 0x30;
const POWERS_OF_TEN = Int32Array.from({ length: LOW_DIGITS + 1 }, (_, power) => 10 ** power);
/** The two digits of each number below 100, the first in the upper byte. */
const DIGIT_PAIRS = Uint16Array.from(
  { length: 100 },
  (_, number) => 256 * (ZERO + Math.floor(number / 10)) + ZERO + (number % 10),
);

/** Writes the integer in as few bytes as possible, least significant first; none for 0. */
export const writeInteger = (integer: number, into: Uint8Array, to: number): number => {
  let at = to;
  for (let rest = integer; rest > 0; rest = Math.floor(rest / 256)) into[at++] = rest & 255;
  return at;
};

export const integerAt = (run: Uint8Array, start: number, end: number): number => {
  let integer = 0;
  for (let at = end - 1; at >= start; at--) integer = integer * 256 + run[at]!;
  return integer;
};

const valueOfDigits = (text: Bytes, start: number, end: number): number => {
  let integer = 0;
  for (let at = start; at < end; at++) {
    const digit = text.charCodeAt(at) - ZERO;
    if (!(digit >= 0 && digit <= 9)) return NOT_PACKED;
    integer = integer * 10 + digit;
  }
  return integer;
};

/** Parses one to SHORT_DIGITS_MAX digits without a leading zero. */
export const parseShort = (text: Bytes, start: number, end: number): number => {
  const length = end - start;
  if (length < 1 || length > SHORT_DIGITS_MAX) return NOT_PACKED;
  return length > 1 && text.charCodeAt(start) === ZERO
    ? NOT_PACKED
    : valueOfDigits(text, start, end);
};

/** Packs the empty string, in no bytes, or a decimal integer without a sign or a leading zero. */
export function packDecimal(
  text: Bytes,
  start: number,
  end: number,
  into: Uint8Array,
  to: number,
): number {
  if (start === end) return to;
  if (end - start > DIGITS_MAX) return NOT_PACKED;
  if (end - start <= SHORT_DIGITS_MAX) {
    const integer = parseShort(text, start, end);
    if (integer === NOT_PACKED) return NOT_PACKED;
    into[to] = 0;
    return Math.max(to + 1, writeInteger(integer, into, to));
  }
  const high = parseShort(text, start, end - LOW_DIGITS);
  const low = valueOfDigits(text, end - LOW_DIGITS, end);
  if (high === NOT_PACKED || low === NOT_PACKED) return NOT_PACKED;
  for (let at = 0; at < LOW_BYTES; at++) into[to + at] = low >>> (8 * at);
  return writeInteger(high, into, to + LOW_BYTES);
}

export function unpackDecimal(
  run: Uint8Array,
  start: number,
  end: number,
  into: Uint8Array,
  to: number,
): number {
  if (start === end) return to;
  if (end - start <= SHORT_BYTES_MAX) return writeDecimal(integerAt(run, start, end), into, to);
  const at = writeDecimal(integerAt(run, start + LOW_BYTES, end), into, to);
  return writeDigits(integerAt(run, start, start + LOW_BYTES), LOW_DIGITS, into, at);
}

export const writeDecimal = (integer: number, into: Uint8Array, to: number): number => {
  if (integer >= LOW_END) {
    const high = Math.floor(integer / LOW_END);
    return writeDigits(integer - high * LOW_END, LOW_DIGITS, into, writeDecimal(high, into, to));
  }
  const small = integer | 0;
  let count = small < 100_000 ? 1 : 6;
  while (small >= POWERS_OF_TEN[count]!) count++;
  return writeDigits(small, count, into, to);
};

const writeDigits = (integer: number, count: number, into: Uint8Array, to: number): number => {
  let at = (to + count) | 0;
  let rest = integer | 0;
  for (; at > to + 1; at -= 2) {
    const next = (rest / 100) | 0;
    const pair = DIGIT_PAIRS[rest - next * 100]!;
    into[at - 2] = pair >> 8;
    into[at - 1] = pair;
    rest = next;
  }
  if (at > to) into[to] = ZERO + (rest % 10);
  return to + count;
};
