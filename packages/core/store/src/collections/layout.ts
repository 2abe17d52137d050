/**
 * How a collection's elements are encoded in leaves, small collections, snapshots and migrations. A
 * run is a sequence of entries in ascending order of their elements. No entry depends on its
 * neighbours, so runs can be cut, joined, compared and hashed without decoding them. See
 * docs/internals/store.md#collections.
 */
import { type Bytes, type LentValue, writeBinary } from '@cashe/codec';
import { DigestSum } from '../digest/digest-sum.js';
import { Hash64 } from '../digest/hash.js';

const DIGEST_SEED = 7;

/** An `entry` is the offset of an entry in `run`. Only `check` accepts a malformed run. */
export interface Layout {
  /** Starts the value of the collection's record, and of each part that is migrated. */
  readonly header: Bytes;
  /** A collection whose entries take at most this much is stored in its record's value. */
  readonly packedBytesMax: number;
  /** The result is valid until the next call of any layout's `encode`. */
  encode(element: Bytes, value: LentValue): NewEntry;
  /** Returns the offset that is `count` entries later. */
  skip(run: Uint8Array, entry: number, count: number): number;
  count(run: Uint8Array): number;
  /** Compares the entry's element with `element` bytewise, like `memcmp`. */
  compare(run: Uint8Array, entry: number, element: Bytes): number;
  /** Returns at most `bytesMax` leading bytes of the entry's element. */
  elementAt(run: Uint8Array, entry: number, bytesMax?: number): Bytes;
  valueAt(run: Uint8Array, entry: number): Bytes;
  lentValueAt(run: Uint8Array, entry: number): LentValue;
  /** Appends the element and the value of each entry between two offsets to `items`. */
  unpack(run: Uint8Array, start: number, end: number, items: Bytes[]): void;
  /** Throws a CodecError unless `run` is a sorted sequence of well-formed entries. */
  check(run: Uint8Array): void;
}

/** An encoded entry: a range of `buffer`, followed by two strings that are not worth copying. */
export class NewEntry {
  /** The collection's layout once it has this entry. It still reads all earlier entries. */
  readonly layout: Layout;
  readonly length: number;
  private readonly buffer: Uint8Array;
  private readonly start: number;
  private readonly end: number;
  private readonly first: Bytes;
  private readonly second: LentValue;

  constructor(
    layout: Layout,
    buffer: Uint8Array,
    start: number,
    end: number,
    first: Bytes,
    second: LentValue,
  ) {
    this.layout = layout;
    this.length = end - start + first.length + second.length;
    this.buffer = buffer;
    this.start = start;
    this.end = end;
    this.first = first;
    this.second = second;
  }

  writeTo(run: Uint8Array, entry: number): void {
    const at = copy(this.buffer, this.start, this.end, run, entry);
    const { second } = this;
    const secondStart = writeBinary(this.first, run, at);
    if (typeof second === 'string') writeBinary(second, run, secondStart);
    else run.set(second, secondStart);
  }
}

/** Longer ranges are copied and compared by native code, which is faster than a loop. */
export const LOOPED_BYTES_MAX = 96;

/** Returns the offset after the copy. */
export function copy(
  bytes: Uint8Array,
  start: number,
  end: number,
  into: Uint8Array,
  to: number,
): number {
  if (end - start > LOOPED_BYTES_MAX) into.set(bytes.subarray(start, end), to);
  else for (let at = start; at < end; at++) into[to + at - start] = bytes[at]!;
  return to + end - start;
}

/** Returns the sum of the hashes of the entries between two offsets. */
export function digestOfRun(
  layout: Layout,
  run: Uint8Array,
  start: number,
  end: number,
): DigestSum {
  const sum = new DigestSum();
  const hash = new Hash64();
  for (let at = start; at < end; ) {
    const next = layout.skip(run, at, 1);
    hash.start(DIGEST_SEED);
    hash.bytes(run, at, next);
    hash.finish();
    sum.add(hash);
    at = next;
  }
  return sum;
}
