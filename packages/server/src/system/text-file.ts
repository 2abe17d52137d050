/** Reads the text files that users provide: configuration, policies, tokens and PEM files. */
import { closeSync, openSync, readSync } from 'node:fs';
import { decodeText, TextInputError } from '@cashe/codec';
import { unreadable } from '@cashe/codec/failures';

/**
 * Reads a text file of at most `bytesMax` bytes, or throws TextInputError. The limit also holds for
 * pipes and devices, which report no size.
 */
export function readTextFile(
  file: string,
  bytesMax: number,
  decode: (bytes: Uint8Array) => string = decodeText,
): string {
  const bytes = readUpTo(file, bytesMax + 1);
  if (bytes.length > bytesMax) throw new TextInputError(`is larger than ${bytesMax} bytes`);
  return decode(bytes);
}

function readUpTo(file: string, bytesMax: number): Buffer {
  const buffer = Buffer.allocUnsafe(bytesMax);
  let descriptor: number | undefined;
  try {
    descriptor = openSync(file, 'r');
    let length = 0;
    while (length < bytesMax) {
      const count = readSync(descriptor, buffer, length, bytesMax - length, null);
      if (count === 0) break;
      length += count;
    }
    return buffer.subarray(0, length);
  } catch (error) {
    throw new TextInputError(unreadable(error));
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}
