/**
 * Decodes text files and standard input: UTF-8, or UTF-16 with a byte order mark. Anything else is
 * rejected, because guessing a code page would garble keys silently.
 */
import { nativeDecode } from '../wire/native.js';

/**
 * Thrown for input that cannot be read. The message is meant to follow the input's name ("is not
 * JSON: …"). It never quotes the input, which may hold secrets.
 */
export class TextInputError extends Error {
  override readonly name = 'TextInputError';
  /** The 1-based line number; undefined if the error concerns the whole input. */
  readonly line: number | undefined;

  constructor(message: string, line?: number) {
    super(message);
    this.line = line;
  }

  /** Returns the full message, starting with the input's name (`source`) and the line number. */
  describe(source: string): string {
    return `${source}${this.line === undefined ? '' : `, line ${this.line},`} ${this.message}`;
  }
}

/** Returns the text without its byte order mark. Throws TextInputError. */
export function decodeText(bytes: Uint8Array): string {
  try {
    return withoutNul(nativeDecode(bytes, encodingOf(bytes), true));
  } catch (error) {
    if (error instanceof TextInputError) throw error;
    const text = decodeLeniently(bytes);
    throw new TextInputError(
      'is not UTF-8 or UTF-16 (it may be Latin-1 or Windows-1252, or cut off); save it as UTF-8',
      lineAt(text, text.indexOf('\ufffd')),
    );
  }
}

/** Like decodeText, but accepts any 8-bit encoding in the comments around the PEM blocks. */
export function decodePem(bytes: Uint8Array): string {
  // DER starts with an ASN.1 SEQUENCE tag (0x30), followed here by a multi-byte length.
  if (bytes[0] === 0x30 && (bytes[1] ?? 0) >= 0x80) {
    throw new TextInputError('is DER or PKCS #12; convert it to PEM');
  }
  return decodeLeniently(bytes);
}

/** Node.js accepts a CA file without a certificate, and then trusts no server. */
export function decodeCaPem(bytes: Uint8Array): string {
  const text = decodePem(bytes);
  if (/-----BEGIN [A-Z0-9 ]*CERTIFICATE-----/.test(text)) return text;
  const state = text.trim() === '' ? 'is empty' : 'holds no certificate in PEM form';
  throw new TextInputError(`${state}; it must hold the certificate of the CA`);
}

/**
 * Returns the 1-based number of the line that contains `offset`. LF, CRLF and CR each end a line.
 */
export function lineAt(text: string, offset: number): number {
  let line = 1;
  for (let at = 0; at < offset; at += 1) {
    if (text[at] === '\n' || (text[at] === '\r' && text[at + 1] !== '\n')) line += 1;
  }
  return line;
}

function encodingOf([first, second]: Uint8Array): string {
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  return first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8';
}

function decodeLeniently(bytes: Uint8Array): string {
  return withoutNul(nativeDecode(bytes, encodingOf(bytes), false));
}

function withoutNul(text: string): string {
  const nul = text.indexOf('\0');
  // An editor that takes a byte order mark for text adds a second one.
  if (nul < 0) return text.replace(/^\ufeff+/, '');
  throw new TextInputError(
    'has a NUL character: it is binary data, UTF-32, or UTF-16 without a byte order mark; ' +
      'save it as UTF-8',
    lineAt(text, nul),
  );
}
