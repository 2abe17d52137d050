import { INTEGER_MAX } from '../limits.js';
import { type Count, countFrom } from '../ops/counter.js';

const VARINT_BYTES_MAX = 10;
const TWO_POWER_28 = 2 ** 28;

/** Returns the varint size of an integer from 0 to 2^53 - 1. */
export function varintBytes(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x200000) return 3;
  if (value < 0x10000000) return 4;
  let size = 4;
  for (let rest = Math.floor(value / TWO_POWER_28); rest > 0; rest = Math.floor(rest / 128)) size++;
  return size;
}

/** Writes an integer from 0 to 2^53 - 1 and returns the position after it. */
export function writeVarint(value: number, bytes: Uint8Array, pos: number): number {
  if (value >= 0x80) return writeLongVarint(value, bytes, pos);
  bytes[pos] = value;
  return pos + 1;
}

function writeLongVarint(value: number, bytes: Uint8Array, pos: number): number {
  let at = pos;
  let rest = value;
  while (rest >= TWO_POWER_28) {
    bytes[at++] = (rest % 128) | 0x80;
    rest = Math.floor(rest / 128);
  }
  while (rest >= 0x80) {
    bytes[at++] = (rest & 0x7f) | 0x80;
    rest >>>= 7;
  }
  bytes[at++] = rest;
  return at;
}

/** A position in a buffer, which the read functions advance. */
export interface Cursor {
  readonly bytes: Uint8Array;
  pos: number;
}

/**
 * Reads a varint that ends before `end`, accepting padded encodings. Returns -1, with `pos`
 * unspecified, if it is truncated, longer than ten bytes or above 2^53 - 1.
 */
export function readVarint(cursor: Cursor, end: number): number {
  const { pos } = cursor;
  const first = pos < end ? cursor.bytes[pos]! : 0x80;
  if (first >= 0x80) return readLongVarint(cursor, end);
  cursor.pos = pos + 1;
  return first;
}

function readLongVarint(cursor: Cursor, end: number): number {
  const { bytes, pos } = cursor;
  let at = pos;
  let value = 0;
  // Fast path: up to 28 bits need only integer arithmetic.
  for (let shift = 0; shift < 28 && at < end; shift += 7) {
    const byte = bytes[at++]!;
    value |= (byte & 0x7f) << shift;
    if (byte >= 0x80) continue;
    cursor.pos = at;
    return value;
  }
  const last = Math.min(end, pos + VARINT_BYTES_MAX);
  for (let scale = TWO_POWER_28; at < last; scale *= 128) {
    const byte = bytes[at++]!;
    // The overflow check is reliable: rounding cannot bring a sum above 2^53 - 1 back below it.
    value += (byte & 0x7f) * scale;
    if (value > INTEGER_MAX) return -1;
    if (byte >= 0x80) continue;
    cursor.pos = at;
    return value;
  }
  return -1;
}

/** Writes an int64, in two's complement: a negative one has ten bytes. */
export function writeInt64(value: Count, bytes: Uint8Array, pos: number): number {
  if (typeof value === 'number' && value >= 0) return writeVarint(value, bytes, pos);
  let at = pos;
  if (typeof value === 'bigint') {
    let rest = BigInt.asUintN(64, value);
    for (; rest >= 0x80n; rest >>= 7n) bytes[at++] = Number(rest & 0x7fn) | 0x80;
    bytes[at++] = Number(rest);
    return at;
  }
  // In two's complement, a negative value is the bitwise inverse of `-1 - value`.
  for (let rest = -1 - value; at < pos + VARINT_BYTES_MAX - 1; rest = Math.floor(rest / 128)) {
    bytes[at++] = 0xff - (rest % 128);
  }
  bytes[at++] = 1;
  return at;
}

/** Reads an int64 that ends before `end`. Returns undefined if it is truncated or too long. */
export function readInt64(cursor: Cursor, end: number): Count | undefined {
  const { bytes, pos } = cursor;
  const value = readVarint(cursor, end);
  if (value >= 0) return value;
  const stop = Math.min(end, pos + VARINT_BYTES_MAX);
  let last = pos;
  while (last < stop && bytes[last]! >= 0x80) last++;
  if (last === stop) return undefined;
  cursor.pos = last + 1;
  if (last === pos + VARINT_BYTES_MAX - 1 && bytes[last] === 1) {
    let opposite = 0;
    for (let at = last - 1; at >= pos; at--) opposite = opposite * 128 + (0xff - bytes[at]!);
    // The range check is reliable: rounding cannot bring a sum above 2^53 - 1 back below it.
    if (opposite < INTEGER_MAX) return -1 - opposite;
  }
  let exact = 0n;
  for (let at = last; at >= pos; at--) exact = (exact << 7n) | BigInt(bytes[at]! & 0x7f);
  return countFrom(BigInt.asIntN(64, exact));
}

const LENGTH_BYTES_MAX = 5;

/**
 * Reads a length prefix. Returns -1 if the contents would extend past `end`, or if the prefix is
 * longer than five bytes.
 */
export function readLength(cursor: Cursor, end: number): number {
  const start = cursor.pos;
  const length = readVarint(cursor, end);
  const fits = length <= end - cursor.pos && cursor.pos - start <= LENGTH_BYTES_MAX;
  return fits ? length : -1;
}
