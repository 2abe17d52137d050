/** The varints that give the lengths of an entry's parts. */
import { CodecError } from '@cashe/codec';

export const LENGTH_BYTES_MAX = 4;

export const lengthAt = (run: Uint8Array, start: number): number => {
  let length = 0;
  for (let at = start, shift = 0; ; at++, shift += 7) {
    const byte = run[at] ?? 0;
    length |= (byte & 0x7f) << shift;
    if (byte < 0x80) return length;
  }
};

export const lengthEnd = (run: Uint8Array, start: number): number => {
  let at = start;
  while (run[at]! >= 0x80) at++;
  return at + 1;
};

export const lengthBytes = (length: number): number =>
  length < 0x80 ? 1 : Math.ceil((32 - Math.clz32(length)) / 7);

/** Returns the offset after the length. */
export const writeLength = (run: Uint8Array, start: number, length: number): number => {
  let at = start;
  let rest = length;
  for (; rest >= 0x80; rest >>>= 7) run[at++] = rest | 0x80;
  run[at] = rest;
  return at + 1;
};

/** Like `lengthEnd`, but throws a CodecError unless the length is complete and minimal. */
export function checkedLengthEnd(run: Uint8Array, start: number): number {
  const end = lengthEnd(run, start);
  const isWhole = end <= run.length && end - start <= LENGTH_BYTES_MAX;
  if (isWhole && end - start === lengthBytes(lengthAt(run, start))) return end;
  throw new CodecError('an element of a collection has a malformed length');
}
