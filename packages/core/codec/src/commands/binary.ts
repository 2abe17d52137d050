/**
 * Binary strings: JavaScript strings with one byte (0 to 255) per character. The command layer uses
 * them for all keys, arguments and values, because they compare bytewise with `<`, work as Map
 * keys, and are cheap to slice and concatenate.
 */
import { allocate } from '../wire/memory.js';
import { nativeBuffer } from '../wire/native.js';
import { isUtf8, textAt } from '../wire/utf8.js';

/** A binary string. */
export type Bytes = string;

const { latin1Slice, latin1Write } = nativeBuffer.prototype;

/** Up to this length a loop is faster than a native call. */
const LOOP_BYTES_MAX = 24;
/** Up to this length a regular expression is faster than a native call. */
const MATCHED_LENGTH_MAX = 128;
const HIGH_BYTE = /[\x80-\uffff]/;

export function binaryOf(bytes: Uint8Array, start: number = 0, end: number = bytes.length): Bytes {
  return latin1Slice.call(bytes, start, end);
}

/** Writes the binary string at `pos`, and returns the position after it. */
export function writeBinary(text: Bytes, bytes: Uint8Array, pos: number): number {
  const { length } = text;
  if (length > LOOP_BYTES_MAX) return pos + latin1Write.call(bytes, text, pos, length);
  for (let at = 0; at < length; at++) bytes[pos + at] = text.charCodeAt(at);
  return pos + length;
}

export function bytesOfBinary(text: Bytes): Uint8Array {
  const bytes = allocate(text.length);
  writeBinary(text, bytes, 0);
  return bytes;
}

/**
 * Copies a binary string that is kept for long. V8 stores a slice as a reference to the whole
 * string, so a short argument would keep its entire request in memory.
 */
export function detached(text: Bytes): Bytes {
  return binaryOf(bytesOfBinary(text));
}

function isAscii(text: string): boolean {
  if (text.length <= MATCHED_LENGTH_MAX) return !HIGH_BYTE.test(text);
  return nativeBuffer.byteLength(text) === text.length;
}

/** Encodes text as UTF-8. */
export function binaryOfText(text: string): Bytes {
  return isAscii(text) ? text : binaryOf(nativeBuffer.from(text));
}

/** Decodes UTF-8. Returns undefined if the bytes are not valid UTF-8. */
export function textOfBinary(binary: Bytes): string | undefined {
  if (isAscii(binary)) return binary;
  const bytes = bytesOfBinary(binary);
  const text = textAt(bytes, 0, bytes.length);
  // Every invalid sequence decodes to U+FFFD, so only text with one needs the slow check.
  return !text.includes('\ufffd') || isUtf8(bytes, 0, bytes.length) ? text : undefined;
}

/** Gives access to parts of `bytes` as if it were a binary string. */
export class BinaryParts {
  bytes: Uint8Array;
  length: number;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
    this.length = bytes.length;
  }

  charCodeAt(at: number): number {
    return this.bytes[at]!;
  }

  slice(start: number, end: number): Bytes {
    const last = Math.min(end, this.length);
    return start < last ? binaryOf(this.bytes, start, last) : '';
  }
}

export function equalBytes(one: Uint8Array, other: Uint8Array): boolean {
  return one.length === other.length && one.every((byte, at) => byte === other[at]);
}
