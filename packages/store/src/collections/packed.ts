/**
 * The packed encoding of elements, which leaves, small collections, snapshots and migrations share.
 * A run is a sequence of entries in ascending order of their elements. An entry consists of the
 * lengths of its element and its value as varints, then the element, then the value.
 */
import { type Bytes, binaryOf, CodecError, writeBinary } from '@cashe/codec';
import { DigestSum } from '../digest/digest-sum.js';
import { Hash64 } from '../digest/hash.js';

const DIGEST_SEED = 7;
const LENGTH_BYTES_MAX = 4;
/** Elements with a longer common prefix are compared as strings, which is faster than a loop. */
const LOOPED_BYTES_MAX = 96;

const lengthAt = (run: Uint8Array, start: number): number => {
  let length = 0;
  for (let at = start, shift = 0; ; at++, shift += 7) {
    const byte = run[at] ?? 0;
    length |= (byte & 0x7f) << shift;
    if (byte < 0x80) return length;
  }
};

const lengthEnd = (run: Uint8Array, start: number): number => {
  let at = start;
  while (run[at]! >= 0x80) at++;
  return at + 1;
};

const lengthBytes = (length: number): number =>
  length < 0x80 ? 1 : Math.ceil((32 - Math.clz32(length)) / 7);

function writeLength(run: Uint8Array, start: number, length: number): number {
  let at = start;
  let rest = length;
  for (; rest >= 0x80; rest >>>= 7) run[at++] = rest | 0x80;
  run[at] = rest;
  return at + 1;
}

const elementStart = (run: Uint8Array, entry: number): number =>
  lengthEnd(run, lengthEnd(run, entry));

const valueStart = (run: Uint8Array, entry: number): number =>
  elementStart(run, entry) + lengthAt(run, entry);

/** Returns the offset that is `count` entries after the entry at offset `entry`. */
export function skipEntries(run: Uint8Array, entry: number, count: number): number {
  let at = entry | 0;
  for (let left = count | 0; left > 0; left--) {
    const first = run[at]!;
    const second = run[at + 1]!;
    if ((first | second) < 0x80) at += 2 + first + second;
    else at = valueStart(run, at) + lengthAt(run, lengthEnd(run, at));
  }
  return at;
}

export function countEntries(run: Uint8Array): number {
  let count = 0;
  for (let at = 0; at < run.length; at = skipEntries(run, at, 1)) count++;
  return count;
}

export function entryBytes(element: Bytes, value: Bytes): number {
  return lengthBytes(element.length) + lengthBytes(value.length) + element.length + value.length;
}

export function writeEntry(run: Uint8Array, entry: number, element: Bytes, value: Bytes): void {
  const start = writeLength(run, writeLength(run, entry, element.length), value.length);
  writeBinary(value, run, writeBinary(element, run, start));
}

/** An element (the argument) and its value, within `bytes`. */
interface EntrySpan {
  readonly bytes: Uint8Array;
  readonly argumentStart: number;
  readonly argumentEnd: number;
  readonly valueStart: number;
  readonly valueEnd: number;
}

export function spanBytes({ argumentEnd, argumentStart, valueEnd, valueStart }: EntrySpan): number {
  const element = argumentEnd - argumentStart;
  const value = valueEnd - valueStart;
  return lengthBytes(element) + lengthBytes(value) + element + value;
}

/** Like `writeEntry`. Returns the offset after the entry. */
export function writeSpan(run: Uint8Array, entry: number, span: EntrySpan): number {
  const { argumentEnd, argumentStart, bytes, valueEnd, valueStart } = span;
  const second = writeLength(run, entry, argumentEnd - argumentStart);
  const start = writeLength(run, second, valueEnd - valueStart);
  return copy(
    bytes,
    valueStart,
    valueEnd,
    run,
    copy(bytes, argumentStart, argumentEnd, run, start),
  );
}

function copy(bytes: Uint8Array, start: number, end: number, run: Uint8Array, to: number): number {
  if (end - start > LOOPED_BYTES_MAX) run.set(bytes.subarray(start, end), to);
  else for (let at = start; at < end; at++) run[to + at - start] = bytes[at]!;
  return to + end - start;
}

/** Returns at most `bytesMax` leading bytes of the entry's element. */
export function elementAt(run: Uint8Array, entry: number, bytesMax: number = Infinity): Bytes {
  const start = elementStart(run, entry);
  return binaryOf(run, start, start + Math.min(bytesMax, lengthAt(run, entry)));
}

export function valueAt(run: Uint8Array, entry: number): Bytes {
  return binaryOf(run, valueStart(run, entry), skipEntries(run, entry, 1));
}

/** Appends the element and the value of each entry between two offsets to `items`. */
export function unpack(run: Uint8Array, start: number, end: number, items: Bytes[]): void {
  const text = binaryOf(run, start, end);
  for (let at = start; at < end; ) {
    const element = elementStart(run, at) - start;
    const value = element + lengthAt(run, at);
    at = skipEntries(run, at, 1);
    items.push(text.slice(element, value), text.slice(value, at - start));
  }
}

/** Compares the entry's element with `element` bytewise, like `memcmp`. */
export function compareElement(run: Uint8Array, entry: number, element: Bytes): number {
  const start = elementStart(run, entry);
  const length = lengthAt(run, entry);
  const common = Math.min(length, element.length);
  const looped = Math.min(common, LOOPED_BYTES_MAX);
  for (let at = 0; at < looped; at++) {
    const difference = run[start + at]! - element.charCodeAt(at);
    if (difference !== 0) return difference;
  }
  if (looped === common) return length - element.length;
  const text = binaryOf(run, start, start + common);
  if (text === element.slice(0, common)) return length - element.length;
  return text < element ? -1 : 1;
}

/** Whether two runs have the same bytes at these offsets. */
export function isSameRange(
  one: Uint8Array,
  start: number,
  end: number,
  other: Uint8Array,
  otherStart: number,
): boolean {
  for (let at = start | 0, to = otherStart | 0; at < end; at++, to++) {
    if (one[at] !== other[to]) return false;
  }
  return true;
}

/** Returns the sum of the hashes of the entries between two offsets. */
export function digestOfRun(run: Uint8Array, start: number, end: number): DigestSum {
  const sum = new DigestSum();
  const hash = new Hash64();
  for (let at = start; at < end; ) {
    const next = skipEntries(run, at, 1);
    hash.start(DIGEST_SEED);
    hash.bytes(run, at, next);
    hash.finish();
    sum.add(hash);
    at = next;
  }
  return sum;
}

/** Throws a CodecError unless `run` is a sorted sequence of canonically encoded entries. */
export function checkRun(run: Uint8Array): void {
  let previous = -1;
  for (let at = 0; at < run.length; ) {
    const second = checkedLengthEnd(run, at);
    checkedLengthEnd(run, second);
    const end = skipEntries(run, at, 1);
    if (end > run.length) throw new CodecError('an element of a collection is truncated');
    if (previous >= 0 && !isBefore(run, previous, at)) {
      throw new CodecError('the elements of a collection are out of order');
    }
    previous = at;
    at = end;
  }
}

/** Whether the element of entry `one` sorts before that of entry `other`. */
export function isBefore(run: Uint8Array, one: number, other: number): boolean {
  const start = elementStart(run, one);
  const otherStart = elementStart(run, other);
  const length = lengthAt(run, one);
  const otherLength = lengthAt(run, other);
  for (let at = 0, end = Math.min(length, otherLength); at < end; at++) {
    const difference = run[start + at]! - run[otherStart + at]!;
    if (difference !== 0) return difference < 0;
  }
  return length < otherLength;
}

function checkedLengthEnd(run: Uint8Array, start: number): number {
  const end = lengthEnd(run, start);
  const isWhole = end <= run.length && end - start <= LENGTH_BYTES_MAX;
  if (isWhole && end - start === lengthBytes(lengthAt(run, start))) return end;
  throw new CodecError('an element of a collection has a malformed length');
}
