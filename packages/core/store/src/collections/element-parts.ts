/**
 * Packs the parts from which the collection types build their elements. The functions follow the
 * conventions of numbers.ts. See docs/internals/formats.md#encodings-of-the-collection-types.
 */
import type { Bytes } from '@cashe/codec';
import { copy } from './layout.js';
import { lengthAt, lengthEnd, writeLength } from './lengths.js';
import {
  integerAt,
  NOT_PACKED,
  parseShort,
  SHORT_BYTES_MAX,
  writeDecimal,
  writeInteger,
} from './numbers.js';

export const HASH_BYTES = 4;
const FNV_OFFSET: number = 0x811c9dc5 | 0;
const FNV_PRIME = 0x01000193;

/** Whether the element starts with the hash of its rest, which then need not be stored. */
export function startsWithHash(element: Bytes): boolean {
  if (element.length < HASH_BYTES) return false;
  let stored = 0;
  for (let at = 0; at < HASH_BYTES; at++) stored = (stored << 8) | element.charCodeAt(at);
  let hash = FNV_OFFSET;
  for (let at = HASH_BYTES; at < element.length; at++) {
    hash = Math.imul(hash ^ element.charCodeAt(at), FNV_PRIME);
  }
  return hash >>> 1 === stored;
}

/** Writes the hash of the name between two offsets. */
export function writeHash(
  name: Uint8Array,
  start: number,
  end: number,
  into: Uint8Array,
  to: number,
): number {
  let hash = FNV_OFFSET;
  for (let at = start | 0; at < end; at++) hash = Math.imul(hash ^ name[at]!, FNV_PRIME);
  into[to] = hash >>> 25;
  into[to + 1] = hash >>> 17;
  into[to + 2] = hash >>> 9;
  into[to + 3] = hash >>> 1;
  return to + HASH_BYTES;
}

export const SCORE_BYTES = 8;
/** With its sign, a smaller score fits SHORT_BYTES_MAX bytes. */
const SHORT_SCORE_END: number = 2 ** 47;
const SIGN_BIT: number = 1 << 31;
/** Scratch space for converting between a score and its bytes. */
const bits = new DataView(new ArrayBuffer(SCORE_BYTES));

/** An integer is packed as twice its magnitude, less one if negative. Other scores are copied. */
export function packScore(text: Bytes, start: number, into: Uint8Array, to: number): number {
  const isNegative = text.charCodeAt(start) < 0x80;
  for (let at = 0; at < SCORE_BYTES; at++) {
    const byte = text.charCodeAt(start + at);
    into[to + at] = byte;
    bits.setUint8(at, isNegative ? ~byte : byte);
  }
  const magnitude = Math.abs(bits.getFloat64(0));
  const isShort = Number.isInteger(magnitude) && magnitude < SHORT_SCORE_END;
  if (!isShort || (isNegative && magnitude === 0)) return to + SCORE_BYTES;
  return writeInteger(2 * magnitude - (isNegative ? 1 : 0), into, to);
}

export function unpackScore(
  run: Uint8Array,
  start: number,
  end: number,
  into: Uint8Array,
  to: number,
): number {
  if (end - start > SHORT_BYTES_MAX) return copy(run, start, end, into, to);
  const isNegative = end > start && (run[start]! & 1) === 1;
  bits.setFloat64(0, Math.ceil(integerAt(run, start, end) / 2));
  const high = isNegative ? ~(bits.getInt32(0) | SIGN_BIT) : bits.getInt32(0) | SIGN_BIT;
  const low = isNegative ? ~bits.getInt32(4) : bits.getInt32(4);
  for (let at = 0; at < 4; at++) {
    into[to + at] = high >>> (24 - 8 * at);
    into[to + 4 + at] = low >>> (24 - 8 * at);
  }
  return to + SCORE_BYTES;
}

/**
 * A list position from -120 to 119 is one byte. Any other integer is a byte with its sign and
 * length, then its magnitude, big-endian. A negative integer n has the magnitude -n - 1, and all
 * its bytes are inverted.
 */
const ZERO_POSITION = 0x80;
const SINGLE_BYTE_END = 120;
const LENGTH_BASE: number = ZERO_POSITION + SINGLE_BYTE_END - 1;

export const isNegativePosition = (position: Bytes): boolean =>
  position.charCodeAt(0) < ZERO_POSITION;

/** Packs the magnitude of a position that is a single integer. The caller stores the sign. */
export function packPosition(position: Bytes, into: Uint8Array, to: number): number {
  const mask = isNegativePosition(position) ? 0xff : 0;
  const head = position.charCodeAt(0) ^ mask;
  const length = position.length - 1;
  if (length === 0 && head <= LENGTH_BASE) return writeInteger(head - ZERO_POSITION, into, to);
  if (length < 1 || length > SHORT_BYTES_MAX || head !== LENGTH_BASE + length) return NOT_PACKED;
  const leading = position.charCodeAt(1) ^ mask;
  if (leading < (length === 1 ? SINGLE_BYTE_END : 1)) return NOT_PACKED;
  for (let at = 0; at < length; at++) into[to + at] = position.charCodeAt(length - at) ^ mask;
  return to + length;
}

export function unpackPosition(
  run: Uint8Array,
  start: number,
  end: number,
  isNegative: boolean,
  into: Uint8Array,
  to: number,
): number {
  const mask = isNegative ? 0xff : 0;
  const length = end - start;
  if (length === 0 || (length === 1 && run[start]! < SINGLE_BYTE_END)) {
    into[to] = (ZERO_POSITION + integerAt(run, start, end)) ^ mask;
    return to + 1;
  }
  into[to] = (LENGTH_BASE + length) ^ mask;
  for (let at = 0; at < length; at++) into[to + length - at] = run[start + at]! ^ mask;
  return to + 1 + length;
}

/** A smaller sequence number is a varint of at most three bytes. */
const SEQUENCE_END: number = 2 ** 21;

/** Packs a stream ID as its sequence number, a varint, and then its time. */
export function packId(id: Bytes, into: Uint8Array, to: number): number {
  const msEnd = 1 + id.charCodeAt(0);
  if (msEnd + 1 + id.charCodeAt(msEnd) !== id.length) return NOT_PACKED;
  const ms = parseShort(id, 1, msEnd);
  const sequence = parseShort(id, msEnd + 1, id.length);
  if (ms === NOT_PACKED || sequence === NOT_PACKED || sequence >= SEQUENCE_END) return NOT_PACKED;
  return writeInteger(ms, into, writeLength(into, to, sequence));
}

export function unpackId(
  run: Uint8Array,
  start: number,
  end: number,
  into: Uint8Array,
  to: number,
): number {
  const msEnd = writeDecimal(integerAt(run, lengthEnd(run, start), end), into, to + 1);
  const idEnd = writeDecimal(lengthAt(run, start), into, msEnd + 1);
  into[to] = msEnd - to - 1;
  into[msEnd] = idEnd - msEnd - 1;
  return idEnd;
}
