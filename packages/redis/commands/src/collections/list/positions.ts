/**
 * The positions of list elements. A position is a sequence of integers, like the number of a
 * section in a book, so there is always another one between two neighbours. Positions grow with
 * the logarithm of the number of pushes and insertions. The worst case is to insert between the two
 * newest items again and again, which adds half a byte each time.
 * See docs/internals/formats.md#encodings-of-the-collection-types.
 */
import type { Bytes } from '@cashe/codec';

/** An integer from -120 to 119 is the single byte `ZERO_BYTE + integer`. */
const ZERO_BYTE = 0x80;
const SINGLE_BYTE_END = 120;
/**
 * Any other integer starts with a byte outside this range: below it if the integer is negative,
 * otherwise above. The distance from the range is the number of bytes that follow.
 */
const LOWEST_SINGLE_BYTE = ZERO_BYTE - SINGLE_BYTE_END;
const HIGHEST_SINGLE_BYTE = ZERO_BYTE + SINGLE_BYTE_END - 1;

/** The encoding preserves order, and no encoded integer is a prefix of another. */
function encode(integer: number): Bytes {
  const isNegative = integer < 0;
  let magnitude = isNegative ? -integer - 1 : integer;
  if (magnitude < SINGLE_BYTE_END) return String.fromCharCode(ZERO_BYTE + integer);
  let digits = '';
  for (; magnitude > 0; magnitude = Math.floor(magnitude / 256)) {
    const digit = magnitude % 256;
    digits = String.fromCharCode(isNegative ? 255 - digit : digit) + digits;
  }
  const { length } = digits;
  const head = isNegative ? LOWEST_SINGLE_BYTE - length : HIGHEST_SINGLE_BYTE + length;
  return String.fromCharCode(head) + digits;
}

/** Returns the offset after the integer at `start`. */
function endOf(position: Bytes, start: number): number {
  const head = position.charCodeAt(start);
  return start + 1 + Math.max(0, LOWEST_SINGLE_BYTE - head, head - HIGHEST_SINGLE_BYTE);
}

function decode(position: Bytes, start: number): number {
  const head = position.charCodeAt(start);
  const end = endOf(position, start);
  if (end === start + 1) return head - ZERO_BYTE;
  const isNegative = head < ZERO_BYTE;
  let magnitude = 0;
  for (let at = start + 1; at < end; at++) {
    const digit = position.charCodeAt(at);
    magnitude = magnitude * 256 + (isNegative ? 255 - digit : digit);
  }
  return isNegative ? -magnitude - 1 : magnitude;
}

/**
 * Returns a short position that sorts between `low` and `high`. Pass undefined for a missing
 * neighbour at either end of the list.
 */
export function positionBetween(low: Bytes | undefined, high: Bytes | undefined): Bytes {
  if (low === undefined) return encode(high === undefined ? 0 : decode(high, 0) - 1);
  if (high === undefined) return encode(decode(low, 0) + 1);
  let at = 0;
  while (at < low.length && decode(low, at) === decode(high, at)) at = endOf(low, at);
  const upper = decode(high, at);
  if (at === low.length) return low + encode(upper - 1);
  const lower = decode(low, at);
  if (upper - lower > 1) return low.slice(0, at) + encode(Math.floor((lower + upper) / 2));
  if (endOf(high, at) < high.length) return high.slice(0, endOf(high, at));
  const next = endOf(low, at);
  return low.slice(0, next) + encode(next < low.length ? decode(low, next) + 1 : 0);
}
