/**
 * The strings into which Redis packs small collections: listpacks since 7.0, ziplists before, and
 * intsets. Integers are returned in decimal.
 */
import type { Bytes } from '@cashe/codec';
import { intTextAt, littleEndian, uintAt } from './integers.js';
import { damaged } from './reader.js';

const END = 0xff;
/** A header's count for 65,535 elements or more. */
const UNCOUNTED = 0xffff;
const LISTPACK_HEADER_BYTES = 6;
const ZIPLIST_HEADER_BYTES = 10;

/** Where an element's content is. */
interface Layout {
  readonly headBytes: number;
  readonly contentBytes: number;
  readonly isInteger?: true;
  /** An integer that is stored in the head itself. */
  readonly value?: number;
}

/** The widths of the integers with the encodings 0xf1 to 0xf4. */
const LISTPACK_WIDTHS: readonly number[] = [2, 3, 4, 8];

function listpackLayout(blob: Bytes, at: number): Layout | undefined {
  const [head, next] = [blob.charCodeAt(at), blob.charCodeAt(at + 1)];
  if (head < 0x80) return { headBytes: 1, contentBytes: 0, value: head };
  if (head < 0xc0) return { headBytes: 1, contentBytes: head & 0x3f };
  const pair = (head << 8) | next;
  if (head < 0xe0) return { headBytes: 2, contentBytes: 0, value: (pair << 19) >> 19 };
  if (head < 0xf0) return { headBytes: 2, contentBytes: pair & 0xfff };
  if (head === 0xf0) return { headBytes: 5, contentBytes: uintAt(blob, at + 1, 4) };
  const contentBytes = LISTPACK_WIDTHS[head - 0xf1];
  return contentBytes === undefined ? undefined : { headBytes: 1, contentBytes, isInteger: true };
}

/** Each listpack element ends with its own size, in groups of 7 bits, for reading backwards. */
function backLengthBytes(size: number): number {
  if (size < 128) return 1;
  return size < 2 ** 14 - 1 ? 2 : size < 2 ** 21 - 1 ? 3 : size < 2 ** 28 - 1 ? 4 : 5;
}

/**
 * Redis 8.8 and Valkey 9.1 end an element of these sizes with one byte less than earlier releases.
 * Each generation accepts a listpack of the other, and crashes when it reads that element.
 */
const AMBIGUOUS_SIZES: readonly number[] = [2 ** 14 - 1, 2 ** 21 - 1, 2 ** 28 - 1];
const LONG_HEAD_BYTES = 5;

/** Whether no listpack with this string is safe for both generations of servers. */
export function isAmbiguousElement({ length }: Bytes): boolean {
  return AMBIGUOUS_SIZES.includes(LONG_HEAD_BYTES + length);
}

/** The longer form of an ambiguous size starts with a zero, which the shorter form omits. */
function storedBackLengthBytes(blob: Bytes, at: number, size: number): number {
  const isShortForm = AMBIGUOUS_SIZES.includes(size) && blob.charCodeAt(at) !== 0;
  return backLengthBytes(size) - (isShortForm ? 1 : 0);
}

const ZIPLIST_WIDTHS: ReadonlyMap<number, number> = new Map([
  [0xfe, 1],
  [0xc0, 2],
  [0xf0, 3],
  [0xd0, 4],
  [0xe0, 8],
]);

function ziplistLayout(blob: Bytes, at: number): Layout | undefined {
  const head = blob.charCodeAt(at);
  if (head < 0xc0) {
    const headBytes = head < 0x40 ? 1 : head < 0x80 ? 2 : 5;
    let contentBytes = head < 0x80 ? head & 0x3f : 0;
    for (let n = 1; n < headBytes; n++) contentBytes = contentBytes * 256 + blob.charCodeAt(at + n);
    return { headBytes, contentBytes };
  }
  if (head > 0xf0 && head < 0xfe) return { headBytes: 1, contentBytes: 0, value: head - 0xf1 };
  const contentBytes = ZIPLIST_WIDTHS.get(head);
  return contentBytes === undefined ? undefined : { headBytes: 1, contentBytes, isInteger: true };
}

function* elementsOf(blob: Bytes, format: 'listpack' | 'ziplist'): Generator<Bytes, void> {
  const isListpack = format === 'listpack';
  const [start, end] = [isListpack ? LISTPACK_HEADER_BYTES : ZIPLIST_HEADER_BYTES, blob.length - 1];
  const invalid = (): Error => damaged(`a ${format} is invalid`);
  if (end < start || uintAt(blob, 0, 4) !== blob.length || blob.charCodeAt(end) !== END) {
    throw invalid();
  }
  let [at, count] = [start, 0];
  for (; at < end; count++) {
    // A ziplist element starts with the size of the previous one.
    if (!isListpack) at += blob.charCodeAt(at) < 0xfe ? 1 : 5;
    const layout = isListpack ? listpackLayout(blob, at) : ziplistLayout(blob, at);
    if (layout === undefined) throw invalid();
    const { headBytes, contentBytes, isInteger, value } = layout;
    const from = at + headBytes;
    at = from + contentBytes;
    if (isListpack) at += storedBackLengthBytes(blob, at, headBytes + contentBytes);
    // A head that is cut short makes `at` NaN.
    if (!(at <= end)) throw invalid();
    if (value !== undefined) yield String(value);
    else
      yield isInteger ? intTextAt(blob, from, contentBytes) : blob.slice(from, from + contentBytes);
  }
  const declared = uintAt(blob, start - 2, 2);
  if (declared !== UNCOUNTED && declared !== count) throw invalid();
}

export function listpackElements(blob: Bytes): Generator<Bytes, void> {
  return elementsOf(blob, 'listpack');
}

export function ziplistElements(blob: Bytes): Generator<Bytes, void> {
  return elementsOf(blob, 'ziplist');
}

export function* intsetElements(blob: Bytes): Generator<Bytes, void> {
  const [width, count] = [uintAt(blob, 0, 4), uintAt(blob, 4, 4)];
  if (![2, 4, 8].includes(width) || blob.length !== 8 + width * count) {
    throw damaged('an intset is invalid');
  }
  for (let at = 8; at < blob.length; at += width) yield intTextAt(blob, at, width);
}

export function listpackOf(elements: readonly (Bytes | number | bigint)[]): Bytes {
  let body = '';
  for (const element of elements) {
    const encoded = listpackElement(element);
    const width = backLengthBytes(encoded.length);
    body += encoded;
    for (let at = width - 1; at >= 0; at--) {
      const group = (encoded.length >>> (7 * at)) & 0x7f;
      body += String.fromCharCode(at === width - 1 ? group : group | 0x80);
    }
  }
  const size = littleEndian(LISTPACK_HEADER_BYTES + body.length + 1, 4);
  return `${size}${littleEndian(Math.min(elements.length, UNCOUNTED), 2)}${body}\xff`;
}

function listpackElement(element: Bytes | number | bigint): Bytes {
  if (typeof element !== 'string') {
    if (element >= 0 && element < 0x80) return String.fromCharCode(Number(element));
    const isShort = element >= -0x8000 && element < 0x8000;
    return isShort ? `\xf1${littleEndian(element, 2)}` : `\xf4${littleEndian(element, 8)}`;
  }
  const { length } = element;
  if (length < 0x40) return String.fromCharCode(0x80 | length) + element;
  if (length < 0x1000) return String.fromCharCode(0xe0 | (length >> 8), length & 0xff) + element;
  return `\xf0${littleEndian(length, 4)}${element}`;
}
