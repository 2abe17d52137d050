import { textAt, utf8Bytes, writeUtf8 } from '../wire/utf8.js';

/** A key in UTF-8, somewhere in received bytes or in a page (R50). */
export interface KeySpan {
  readonly bytes: Uint8Array;
  readonly keyStart: number;
  readonly keyEnd: number;
}

/** The bytes of a key that somebody has as text. */
export function keySpanOf(text: string): KeySpan {
  const bytes = new Uint8Array(utf8Bytes(text));
  return { bytes, keyStart: 0, keyEnd: writeUtf8(text, bytes, 0) };
}

/** For people, and for what keeps keys by name. */
export function keyText({ bytes, keyStart, keyEnd }: KeySpan): string {
  return textAt(bytes, keyStart, keyEnd);
}
