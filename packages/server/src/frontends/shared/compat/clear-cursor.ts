/**
 * A cursor that also says when the clear of an SDK before 0.5.0 began. It is a marker, the number
 * of slot ranges, each range with its revision, and the key at which to continue. Revisions are
 * inverted, so that a later start sorts first. Cursors with one start sort by their keys.
 */
import { INTEGER_MAX, SLOT_COUNT } from '@cashe/codec';

/** The keys of these slots are older than the clear if their revision is below `before`. */
export interface RangeStart {
  readonly before: number;
  readonly first: number;
  readonly end: number;
}

interface ClearCursor {
  readonly starts: readonly RangeStart[];
  readonly key: Uint8Array;
}

/** It is not UTF-8, so no key begins with it. */
const MARKER = Buffer.from([0, 0, 0xff, 0xc1]);
const HEADER_BYTES = MARKER.length + 2;
const RANGE_BYTES = 12;

const bufferOf = (bytes: Uint8Array): Buffer =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

export function mayContainClearCursor(bytes: Uint8Array): boolean {
  return bufferOf(bytes).includes(MARKER);
}

export function encodeClearCursor({ starts, key }: ClearCursor): Uint8Array {
  const bytes = Buffer.alloc(HEADER_BYTES + starts.length * RANGE_BYTES + key.length);
  let at = bytes.writeUInt16BE(starts.length, MARKER.copy(bytes));
  for (const { before, first, end } of starts) {
    at = bytes.writeDoubleBE(INTEGER_MAX - before, at);
    at = bytes.writeUInt16BE(first, at);
    at = bytes.writeUInt16BE(end, at);
  }
  bytes.set(key, at);
  return bytes;
}

/** Returns undefined for any other cursor. */
export function decodeClearCursor(cursor: Uint8Array): ClearCursor | undefined {
  const bytes = bufferOf(cursor);
  if (bytes.length < HEADER_BYTES || bytes.indexOf(MARKER) !== 0) return undefined;
  const length = bytes.readUInt16BE(MARKER.length);
  const keyStart = HEADER_BYTES + length * RANGE_BYTES;
  if (length > SLOT_COUNT || bytes.length < keyStart) return undefined;
  const starts = Array.from({ length }, (_, index) => {
    const at = HEADER_BYTES + index * RANGE_BYTES;
    const before = INTEGER_MAX - bytes.readDoubleBE(at);
    return { before, first: bytes.readUInt16BE(at + 8), end: bytes.readUInt16BE(at + 10) };
  });
  return { starts, key: cursor.subarray(keyStart) };
}
