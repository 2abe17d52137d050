import { textAt, utf8Bytes, writeUtf8 } from '../wire/utf8.js';

/** The location of a UTF-8 key inside a buffer. Keys stay bytes from the socket to the store. */
export interface KeySpan {
  readonly bytes: Uint8Array;
  readonly keyStart: number;
  readonly keyEnd: number;
}

export function keySpanOf(text: string): KeySpan {
  const bytes = new Uint8Array(utf8Bytes(text));
  return { bytes, keyStart: 0, keyEnd: writeUtf8(text, bytes, 0) };
}

export function keyText({ bytes, keyStart, keyEnd }: KeySpan): string {
  return textAt(bytes, keyStart, keyEnd);
}
