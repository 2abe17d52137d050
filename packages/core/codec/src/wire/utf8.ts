/**
 * UTF-8 helpers. Keys are short and mostly ASCII, and the loops that validate and encode them beat
 * the native calls up to about 60 bytes.
 *
 * For long text, the native calls are several times as fast as a loop or a regular expression.
 */
import { nativeBuffer } from './native.js';

const { utf8Slice } = nativeBuffer.prototype;
const REPLACEMENT = 0xfffd;

/** Returns the string's UTF-8 size. A lone surrogate counts as the three bytes of U+FFFD. */
export function utf8Bytes(text: string): number {
  const { length } = text;
  let bytes = length;
  for (let index = 0; index < length; index++) {
    const unit = text.charCodeAt(index);
    if (unit < 0x80) continue;
    if (unit < 0x800) {
      bytes += 1;
    } else if (isPairAt(text, index, unit)) {
      bytes += 2; // A surrogate pair: two code units, four bytes.
      index++;
    } else {
      bytes += 2;
    }
  }
  return bytes;
}

/** Returns false if the string has a lone surrogate, which UTF-8 cannot represent. */
export function isWellFormed(text: string): boolean {
  // Node.js 20 has this method of ES2024, which is ten times as fast as a regular expression.
  return (text as string & { isWellFormed(): boolean }).isWellFormed();
}

/**
 * Writes the string at pos and returns the position after it. The caller has reserved
 * utf8Bytes(text); a lone surrogate becomes U+FFFD.
 */
export function writeUtf8(text: string, bytes: Uint8Array, pos: number): number {
  const { length } = text;
  let at = pos;
  for (let index = 0; index < length; index++) {
    const unit = text.charCodeAt(index);
    if (unit < 0x80) bytes[at++] = unit;
    else if (isPairAt(text, index, unit)) at = writePoint(text.codePointAt(index++)!, bytes, at);
    else at = writePoint((unit & 0xf800) === 0xd800 ? REPLACEMENT : unit, bytes, at);
  }
  return at;
}

/** Writes an ASCII string. Returns -1, leaving garbage from `pos` on, if it is not ASCII. */
export function writeAscii(text: string, bytes: Uint8Array, pos: number): number {
  const { length } = text;
  let units = 0;
  for (let index = 0; index < length; index++) {
    const unit = text.charCodeAt(index);
    units |= unit;
    bytes[pos + index] = unit;
  }
  return units < 0x80 ? pos + length : -1;
}

function isPairAt(text: string, index: number, unit: number): boolean {
  return (unit & 0xfc00) === 0xd800 && (text.charCodeAt(index + 1) & 0xfc00) === 0xdc00;
}

function writePoint(point: number, bytes: Uint8Array, pos: number): number {
  let at = pos;
  if (point < 0x800) {
    bytes[at++] = 0xc0 | (point >> 6);
  } else {
    if (point < 0x10000) {
      bytes[at++] = 0xe0 | (point >> 12);
    } else {
      bytes[at++] = 0xf0 | (point >> 18);
      bytes[at++] = 0x80 | ((point >> 12) & 0x3f);
    }
    bytes[at++] = 0x80 | ((point >> 6) & 0x3f);
  }
  bytes[at++] = 0x80 | (point & 0x3f);
  return at;
}

/** Well-formed UTF-8 (Unicode 15, table 3-7): no overlong form, surrogate or stray byte. */
export function isUtf8(bytes: Uint8Array, start: number, end: number): boolean {
  let all = 0;
  for (let at = start | 0; at < end; at++) all |= bytes[at]!;
  return all < 0x80 || areSequences(bytes, start, end);
}

function areSequences(bytes: Uint8Array, start: number, end: number): boolean {
  let at = start;
  while (at < end) {
    if (bytes[at]! < 0x80) {
      at++;
      continue;
    }
    const size = sequenceBytes(bytes, at, end);
    if (size === 0) return false;
    at += size;
  }
  return true;
}

/** Returns the size of the multi-byte sequence at `pos` (2 to 4), or 0 if it is malformed. */
function sequenceBytes(bytes: Uint8Array, pos: number, end: number): number {
  const lead = bytes[pos]!;
  const size = lead >= 0xf0 ? 4 : lead >= 0xe0 ? 3 : 2;
  if (lead < 0xc2 || lead > 0xf4 || pos + size > end) return 0;
  const second = bytes[pos + 1]!;
  const lowest = lead === 0xe0 ? 0xa0 : lead === 0xf0 ? 0x90 : 0x80;
  const highest = lead === 0xed ? 0x9f : lead === 0xf4 ? 0x8f : 0xbf;
  if (second < lowest || second > highest) return 0;
  for (let at = pos + 2; at < pos + size; at++) {
    if ((bytes[at]! & 0xc0) !== 0x80) return 0;
  }
  return size;
}

/** Decodes a byte range without validating it; call `isUtf8` first. */
export function textAt(bytes: Uint8Array, start: number, end: number): string {
  return utf8Slice.call(bytes, start, end);
}
