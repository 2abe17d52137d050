/**
 * Decodes text files and standard input. UTF-8 and UTF-16 are accepted, with or without a byte
 * order mark. Anything else is rejected, because guessing a code page would garble keys silently.
 */
import { isUtf8, isWellFormed, textAt } from '../wire/utf8.js';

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

const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const advice = 'save it as UTF-8';

/** Leading bytes of formats that are not supported. */
const signatures: readonly (readonly [readonly number[], string])[] = [
  [[0xff, 0xfe, 0x00, 0x00], 'UTF-32'],
  [[0x00, 0x00, 0xfe, 0xff], 'UTF-32'],
  [[0x2b, 0x2f, 0x76, 0x38, 0x2d], 'UTF-7'],
  [[0x84, 0x31, 0x95, 0x33], 'GB18030'],
  [[0x1f, 0x8b], 'gzip data'],
  [[0x50, 0x4b, 0x03, 0x04], 'a ZIP archive or an Office document'],
  [[0x7b, 0x5c, 0x72, 0x74, 0x66], 'rich text (RTF)'],
];

/** Returns the text without its byte order mark. Throws TextInputError. */
export function decodeText(bytes: Uint8Array): string {
  const format = signatures.find(([start]) => start.every((byte, at) => bytes[at] === byte))?.[1];
  if (format !== undefined) throw new TextInputError(`is ${format}; ${advice} text`);
  const text = decodeUnicode(bytes).replace(/^\ufeff+/, '');
  const nul = text.indexOf('\0');
  if (nul < 0) return text;
  const error = `has a NUL character: it is binary data or mixes encodings; ${advice}`;
  throw new TextInputError(error, lineAt(text, nul));
}

/** Like decodeText, but accepts any 8-bit encoding in the comments around the PEM blocks. */
export function decodePem(bytes: Uint8Array): string {
  const eightBit = fromCodeUnits(bytes);
  if (eightBit.includes('-----BEGIN') && !isUtf8(bytes, 0, bytes.length)) return eightBit;
  // DER starts with an ASN.1 SEQUENCE tag (0x30), followed here by a multi-byte length.
  if (bytes[0] === 0x30 && (bytes[1] ?? 0) >= 0x80) {
    throw new TextInputError('is DER or PKCS #12; convert it to PEM');
  }
  return decodeText(bytes);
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
    if (endsLine(text.charCodeAt(at), text.charCodeAt(at + 1))) line += 1;
  }
  return line;
}

function endsLine(unit: number | undefined, next: number | undefined): boolean {
  return unit === LINE_FEED || (unit === CARRIAGE_RETURN && next !== LINE_FEED);
}

function decodeUnicode(bytes: Uint8Array): string {
  const [first, second, third, fourth] = bytes;
  if (first === 0xff && second === 0xfe) return decodeUtf16(bytes, true);
  if (first === 0xfe && second === 0xff) return decodeUtf16(bytes, false);
  // There is no byte order mark. Input is expected to start with an ASCII character, so the
  // positions of zero bytes reveal UTF-16 and UTF-32.
  if (second === 0 && third === 0 && (first === 0) !== (fourth === 0)) {
    throw new TextInputError(`is UTF-32; ${advice} text`);
  }
  if (bytes.length >= 2 && (first === 0) !== (second === 0)) {
    return decodeUtf16(bytes, second === 0);
  }
  if (isUtf8(bytes, 0, bytes.length)) return textAt(bytes, 0, bytes.length);
  const error = `is not UTF-8 or UTF-16 (probably Latin-1 or Windows-1252); ${advice}`;
  throw new TextInputError(error, firstInvalidLine(bytes));
}

function decodeUtf16(bytes: Uint8Array, isLittleEndian: boolean): string {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const units = new Uint16Array(bytes.length >> 1);
  for (let at = 0; at < units.length; at += 1) units[at] = view.getUint16(at * 2, isLittleEndian);
  const text = fromCodeUnits(units);
  if (bytes.length % 2 === 0 && isWellFormed(text)) return text;
  throw new TextInputError(`is truncated or invalid UTF-16; ${advice}`);
}

export function fromCodeUnits(units: Uint8Array | Uint16Array): string {
  const chunkLength = 8192;
  let text = '';
  for (let at = 0; at < units.length; at += chunkLength) {
    text += String.fromCharCode(...units.subarray(at, at + chunkLength));
  }
  return text;
}

function firstInvalidLine(bytes: Uint8Array): number {
  let line = 1;
  let start = 0;
  for (let at = 0; at < bytes.length; at += 1) {
    if (!endsLine(bytes[at], bytes[at + 1])) continue;
    if (!isUtf8(bytes, start, at)) break;
    line += 1;
    start = at + 1;
  }
  return line;
}
