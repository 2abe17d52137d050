/** Conversions between stored bytes and the ways in which they are shown and typed. */

/** A string with one character, from 0 to 255, per byte. */
export type Bytes = string;

const HEX_ROW_BYTES = 16;
/** A run of valid UTF-8 sequences beyond ASCII, or else one byte beyond ASCII. */
const NOT_ASCII = new RegExp(
  '((?:[\xc2-\xdf][\x80-\xbf]' +
    '|(?:\xe0[\xa0-\xbf]|[\xe1-\xec\xee\xef][\x80-\xbf]|\xed[\x80-\x9f])[\x80-\xbf]' +
    '|(?:\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf]{2}){1,1024})' +
    '|[\x80-\xff]',
  'g',
);
const INVISIBLE = /[\p{Cc}\p{Bidi_Control}\u00ad\u200b\u2028\u2029\u2060\ufeff]/gu;
/** What `unescaped` replaces. The group makes `split` keep the escapes. */
const ESCAPE = /(\\x[0-9a-fA-F]{2}|\\u[0-9a-fA-F]{4})/;

export function arrayOf(bytes: Bytes): Uint8Array<ArrayBuffer> {
  return new Uint8Array(bytes.length).map((_, at) => bytes.charCodeAt(at));
}

export function bytesOfText(text: string): Bytes {
  if (!/[^\0-\x7f]/.test(text)) return text;
  return Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join('');
}

/** Returns undefined if the bytes are not UTF-8. */
export function textOf(bytes: Bytes): string | undefined {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(arrayOf(bytes));
  } catch {
    return undefined;
  }
}

/** Leaves bytes that are not UTF-8 as they are. */
export function lowerCase(bytes: Bytes): Bytes {
  return bytes
    .replace(/[A-Z]+/g, (letters) => letters.toLowerCase())
    .replace(NOT_ASCII, (byte, run?: Bytes) =>
      run === undefined ? byte : bytesOfText(textOf(run)!.toLowerCase()),
    );
}

export function hexOf(bytes: Bytes): string {
  return Array.from(bytes, (byte) => byte.charCodeAt(0).toString(16).padStart(2, '0')).join(' ');
}

export function bytesOfHex(text: string): Bytes {
  const digits = text.replace(/\s/g, '');
  if (digits.length % 2 !== 0 || /[^0-9a-f]/i.test(digits)) {
    throw new Error('The value must consist of pairs of hex digits.');
  }
  return digits.replace(/../g, (pair) => String.fromCharCode(Number.parseInt(pair, 16)));
}

/** `start` is the offset of `bytes` within their value. */
export function hexDump(bytes: Bytes, start: number): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += HEX_ROW_BYTES) {
    const row = bytes.slice(at, at + HEX_ROW_BYTES);
    const offset = (start + at).toString(16).padStart(6, '0');
    lines.push(`${offset}  ${hexOf(row).padEnd(3 * HEX_ROW_BYTES)} ${row.replace(/[^ -~]/g, '.')}`);
  }
  return lines.join('\n');
}

/** Escapes characters that are invisible or reorder text, except those in `kept`. */
export function visible(text: string, kept = ''): string {
  return text.replace(INVISIBLE, (character) => {
    if (kept.includes(character)) return character;
    if (character < '\x80') return `\\x${hexOf(character)}`;
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  });
}

/** Like `visible`, for bytes. Those that are not UTF-8 become `\xNN`. */
export function readable(bytes: Bytes, kept = ''): string {
  const text = bytes.replace(NOT_ASCII, (byte, run?: Bytes) =>
    run === undefined ? `\\x${hexOf(byte)}` : textOf(run)!,
  );
  return visible(text, kept);
}

/** Like `readable`, but `unescaped` reverses it: a backslash that looks like an escape is one. */
export function escaped(bytes: Bytes): string {
  return readable(bytes.replace(/\\(?=x[0-9a-fA-F]{2}|u[0-9a-fA-F]{4})/g, '\\x5c'));
}

/** Reads `\xNN` as a byte and `\uNNNN` as a character. Other backslashes stand for themselves. */
export function unescaped(text: string): Bytes {
  const parts = text.split(ESCAPE).map((part, at) => {
    if (at % 2 === 0) return bytesOfText(part);
    const character = String.fromCharCode(Number.parseInt(part.slice(2), 16));
    return part[1] === 'x' ? character : bytesOfText(character);
  });
  return parts.join('');
}
