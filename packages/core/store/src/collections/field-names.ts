/**
 * Lets the entries of a stream share their field names. A stream's table of names holds each list
 * of names that it has had, until the table is full: the number of names in one byte, then each
 * name after its length in one byte.
 *
 * A stream entry's value alternates between names and values, each after its length as a varint.
 * Packed, it is the offset of its names in the table, then each value after a tag. Both are
 * varints. A tag up to NUMBER_BYTES_MAX is the length of a packed decimal; a higher one is TEXT_TAG
 * plus the length of a text.
 */
import { type Bytes, binaryOf } from '@cashe/codec';
import { copy } from './layout.js';
import { lengthAt, lengthEnd, writeLength } from './lengths.js';
import { NOT_PACKED, NUMBER_BYTES_MAX, packDecimal, unpackDecimal } from './numbers.js';

export const TABLE_BYTES_MAX = 512;
/** In a longer value the names matter little, and it is stored as it is. */
export const FIELDS_BYTES_MAX = 4096;
const NAME_BYTES_MAX = 127;
const NAMES_MAX = 255;
const TEXT_TAG: number = NUMBER_BYTES_MAX + 1;

/** Scratch space for a list of names, in the form of the table. */
const list = new Uint8Array(TABLE_BYTES_MAX);

/** The length of the string at `start`, which is less than FIELDS_BYTES_MAX in a valid value. */
const stringBytes = (fields: Bytes, start: number): number => {
  const first = fields.charCodeAt(start);
  return first < 0x80 ? first : first - 0x80 + 0x80 * fields.charCodeAt(start + 1);
};

const stringStart = (fields: Bytes, start: number): number =>
  start + (fields.charCodeAt(start) < 0x80 ? 1 : 2);

/** Returns the entry's names in the form of the table, or undefined if they cannot be shared. */
export function namesOf(fields: Bytes): Bytes | undefined {
  if (fields.length > FIELDS_BYTES_MAX) return undefined;
  let end = 1;
  let count = 0;
  let at = 0;
  for (; at < fields.length; count++) {
    const nameBytes = fields.charCodeAt(at);
    if (nameBytes > NAME_BYTES_MAX || end + nameBytes >= TABLE_BYTES_MAX) return undefined;
    for (const nameEnd = at + nameBytes; at <= nameEnd; at++) list[end++] = fields.charCodeAt(at);
    const valueBytes = stringBytes(fields, at);
    const start = stringStart(fields, at);
    if (start - at > 1 && valueBytes < 0x80) return undefined;
    at = start + valueBytes;
  }
  if (at !== fields.length || count === 0 || count > NAMES_MAX) return undefined;
  list[0] = count;
  return binaryOf(list, 0, end);
}

/** Packs a value for which `namesOf` has returned the names at `offset` of the table. */
export function packFields(fields: Bytes, offset: number, into: Uint8Array, to: number): number {
  let end = writeLength(into, to, offset);
  for (let at = 0; at < fields.length; ) {
    const value = at + 1 + fields.charCodeAt(at);
    const start = stringStart(fields, value);
    at = start + stringBytes(fields, value);
    const packedEnd = packDecimal(fields, start, at, into, end + 1);
    if (packedEnd === NOT_PACKED) {
      end = writeLength(into, end, TEXT_TAG + at - start);
      for (let from = start; from < at; from++) into[end++] = fields.charCodeAt(from);
    } else {
      into[end] = packedEnd - end - 1;
      end = packedEnd;
    }
  }
  return end;
}

/** Returns NOT_PACKED if the range is malformed. */
export function unpackFields(
  table: Bytes,
  run: Uint8Array,
  start: number,
  end: number,
  into: Uint8Array,
  to: number,
): number {
  let name = lengthAt(run, start);
  let at = lengthEnd(run, start);
  let next = to;
  let left = table.charCodeAt(name++);
  for (; left > 0 && name < table.length; left--) {
    for (const nameEnd = name + table.charCodeAt(name); name <= nameEnd; name++) {
      into[next++] = table.charCodeAt(name);
    }
    const tag = lengthAt(run, at);
    const value = lengthEnd(run, at);
    at = value + (tag < TEXT_TAG ? tag : tag - TEXT_TAG);
    if (tag < 0 || at > end || next - to + at - value > FIELDS_BYTES_MAX) return NOT_PACKED;
    if (tag >= TEXT_TAG) next = copy(run, value, at, into, writeLength(into, next, at - value));
    else {
      const valueEnd = unpackDecimal(run, value, at, into, next + 1);
      into[next] = valueEnd - next - 1;
      next = valueEnd;
    }
  }
  return left === 0 && at === end && next - to <= FIELDS_BYTES_MAX ? next : NOT_PACKED;
}
