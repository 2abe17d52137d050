/**
 * The layout of collections that were created before log format 18. An entry consists of the
 * lengths of its element and its value as varints, then the element, then the value.
 */
import { type Bytes, binaryOf, CodecError, type LentValue, lentValue } from '@cashe/codec';
import { type Layout, LOOPED_BYTES_MAX, NewEntry } from './layout.js';
import { checkedLengthEnd, LENGTH_BYTES_MAX, lengthAt, lengthEnd, writeLength } from './lengths.js';

/** Scratch space for the lengths of a new entry. */
const lengths = new Uint8Array(2 * LENGTH_BYTES_MAX);

const elementStart = (run: Uint8Array, entry: number): number =>
  lengthEnd(run, lengthEnd(run, entry));

const valueStart = (run: Uint8Array, entry: number): number =>
  elementStart(run, entry) + lengthAt(run, entry);

class PlainLayout implements Layout {
  readonly header: Bytes = '';
  readonly packedBytesMax = 2048;

  encode(element: Bytes, value: LentValue): NewEntry {
    const end = writeLength(lengths, writeLength(lengths, 0, element.length), value.length);
    return new NewEntry(this, lengths, 0, end, element, value);
  }

  skip(run: Uint8Array, entry: number, count: number): number {
    let at = entry | 0;
    for (let left = count | 0; left > 0; left--) {
      const first = run[at]!;
      const second = run[at + 1]!;
      if ((first | second) < 0x80) at += 2 + first + second;
      else at = valueStart(run, at) + lengthAt(run, lengthEnd(run, at));
    }
    return at;
  }

  count(run: Uint8Array): number {
    let count = 0;
    for (let at = 0; at < run.length; at = this.skip(run, at, 1)) count++;
    return count;
  }

  compare(run: Uint8Array, entry: number, element: Bytes): number {
    return compareRange(run, elementStart(run, entry), lengthAt(run, entry), element);
  }

  elementAt(run: Uint8Array, entry: number, bytesMax: number = Infinity): Bytes {
    const start = elementStart(run, entry);
    return binaryOf(run, start, start + Math.min(bytesMax, lengthAt(run, entry)));
  }

  valueAt(run: Uint8Array, entry: number): Bytes {
    return binaryOf(run, valueStart(run, entry), this.skip(run, entry, 1));
  }

  lentValueAt(run: Uint8Array, entry: number): LentValue {
    return lentValue(run, valueStart(run, entry), this.skip(run, entry, 1));
  }

  unpack(run: Uint8Array, start: number, end: number, items: Bytes[]): void {
    const text = binaryOf(run, start, end);
    for (let at = start; at < end; ) {
      const element = elementStart(run, at) - start;
      const value = element + lengthAt(run, at);
      at = this.skip(run, at, 1);
      items.push(text.slice(element, value), text.slice(value, at - start));
    }
  }

  check(run: Uint8Array): void {
    let previous = 0;
    let previousEnd = 0;
    for (let at = 0; at < run.length; ) {
      const start = checkedLengthEnd(run, checkedLengthEnd(run, at));
      const end = start + lengthAt(run, at);
      const next = this.skip(run, at, 1);
      if (next > run.length) throw new CodecError('an element of a collection is truncated');
      if (at > 0) checkOrder(run, previous, previousEnd, run, start, end);
      previous = start;
      previousEnd = end;
      at = next;
    }
  }
}

export const plainLayout: Layout = new PlainLayout();

/** Compares `length` bytes with `element`, like `memcmp`. */
export function compareRange(
  bytes: Uint8Array,
  start: number,
  length: number,
  element: Bytes,
): number {
  const common = Math.min(length, element.length);
  const looped = Math.min(common, LOOPED_BYTES_MAX);
  for (let at = 0; at < looped; at++) {
    const difference = bytes[start + at]! - element.charCodeAt(at);
    if (difference !== 0) return difference;
  }
  if (looped === common) return length - element.length;
  const text = binaryOf(bytes, start, start + common);
  if (text === element.slice(0, common)) return length - element.length;
  return text < element ? -1 : 1;
}

/** Throws a CodecError unless the first range of bytes sorts before the second. */
export function checkOrder(
  one: Uint8Array,
  start: number,
  end: number,
  other: Uint8Array,
  otherStart: number,
  otherEnd: number,
): void {
  let at = start;
  let to = otherStart;
  while (at < end && to < otherEnd && one[at] === other[to]) {
    at++;
    to++;
  }
  if (to < otherEnd && (at === end || one[at]! < other[to]!)) return;
  throw new CodecError('the elements of a collection are out of order');
}
