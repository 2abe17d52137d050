/**
 * Binary strings: JavaScript strings with one byte (0 to 255) per character. The command layer uses
 * them for all keys, arguments and values, because they compare bytewise with `<`, work as Map
 * keys, and are cheap to slice and concatenate.
 */
import { allocate } from '../wire/memory.js';
import { nativeBuffer } from '../wire/native.js';
import { isUtf8, textAt, utf8Bytes, writeUtf8 } from '../wire/utf8.js';

/** A binary string. */
export type Bytes = string;

const { latin1Slice, latin1Write } = nativeBuffer.prototype;

/** Up to this length a loop is faster than a native call. */
const LOOP_BYTES_MAX = 24;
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

/** Encodes text as UTF-8. */
export function binaryOfText(text: string): Bytes {
  if (!HIGH_BYTE.test(text)) return text;
  const bytes = allocate(utf8Bytes(text));
  return binaryOf(bytes, 0, writeUtf8(text, bytes, 0));
}

/** Decodes UTF-8. Returns undefined if the bytes are not valid UTF-8. */
export function textOfBinary(binary: Bytes): string | undefined {
  if (!HIGH_BYTE.test(binary)) return binary;
  const bytes = bytesOfBinary(binary);
  return isUtf8(bytes, 0, bytes.length) ? textAt(bytes, 0, bytes.length) : undefined;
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
