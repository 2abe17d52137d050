import { CodecError } from '../errors.js';
import type { Count } from '../ops/counter.js';
import type { KeySpan } from '../ops/key-span.js';
import { doubleView } from './memory.js';
import { isUtf8, textAt } from './utf8.js';
import { type Cursor, readInt64, readLength, readVarint } from './varint.js';

export const UINT32_MAX = 0xffffffff;

/**
 * Strict protobuf reader. Throws a CodecError on truncated, out-of-range or non-UTF-8 data.
 *
 *     for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
 *       if (tag === 0x08) group = reader.uint32();
 *       else reader.skip(tag);
 *     }
 *
 * A tag is `field * 8 + wire type`. Nothing is copied out of the input buffer.
 */
export class WireReader implements Cursor {
  readonly bytes: Uint8Array;
  pos: number;
  #end: number;

  constructor(bytes: Uint8Array, start: number = 0, end: number = bytes.length) {
    this.bytes = bytes;
    this.pos = start;
    this.#end = end;
  }

  /** The next field's tag, or 0 at the end of the message. */
  next(): number {
    if (this.pos === this.#end) return 0;
    const tag = this.uint();
    if (tag < 8 || tag > UINT32_MAX) throw new CodecError(`tag ${tag} is not valid`);
    return tag;
  }

  /** uint64 as a number: 0 to 2^53 - 1. `name` is the field's name, for the error. */
  uint(name = 'an integer'): number {
    const value = readVarint(this, this.#end);
    if (value < 0) throw new CodecError(`${name} is truncated or above 2^53 - 1`);
    return value;
  }

  int64(): Count {
    const value = readInt64(this, this.#end);
    if (value === undefined) throw new CodecError('an integer is truncated');
    return value;
  }

  uint32(name?: string): number {
    const value = this.uint(name);
    if (value <= UINT32_MAX) return value;
    throw new CodecError(`${name ? `${name}: ` : ''}${value} does not fit in a uint32`);
  }

  bool(): boolean {
    return this.uint() !== 0;
  }

  fixed32(): number {
    const { bytes, pos } = this;
    this.#advance(4);
    const low = bytes[pos]! | (bytes[pos + 1]! << 8) | (bytes[pos + 2]! << 16);
    return (low | (bytes[pos + 3]! << 24)) >>> 0;
  }

  double(): number {
    const { bytes, pos } = this;
    this.#advance(8);
    for (let at = 0; at < 8; at++) doubleView.setUint8(at, bytes[pos + at]!);
    return doubleView.getFloat64(0, true);
  }

  /** Reads a `bytes` field as a view, without copying. */
  view(): Uint8Array {
    const start = this.start();
    return this.bytes.subarray(start, this.pos);
  }

  /** Skips a `bytes` field and returns the offset of its contents, which end at the new `pos`. */
  start(): number {
    const length = this.#length();
    this.pos += length;
    return this.pos - length;
  }

  string(): string {
    const start = this.#textStart();
    return textAt(this.bytes, start, this.pos);
  }

  /** Reads a `string` field as offsets, without decoding it. */
  key(): KeySpan {
    return { bytes: this.bytes, keyStart: this.#textStart(), keyEnd: this.pos };
  }

  /** Appends the values of a packed `repeated uint32` or `repeated uint64` field. */
  packed(into: number[]): void {
    const outer = this.enter();
    while (this.pos < this.#end) into.push(this.uint());
    this.leave(outer);
  }

  /** Enters a nested message. Pass the result to `leave` after reading its last field. */
  enter(): number {
    const length = this.#length();
    const outer = this.#end;
    this.#end = this.pos + length;
    return outer;
  }

  leave(outer: number): void {
    if (this.pos !== this.#end) throw new CodecError('a message has unread trailing bytes');
    this.#end = outer;
  }

  /** Skips the value of a field this release does not know. */
  skip(tag: number): void {
    switch (tag % 8) {
      case 0:
        this.#skipVarint();
        return;
      case 1:
        this.#advance(8);
        return;
      case 2:
        this.#advance(this.#length());
        return;
      case 5:
        this.#advance(4);
        return;
      default:
        throw new CodecError(`wire type ${tag % 8} is not supported`);
    }
  }

  /** Does not decode the value, because an unknown field may hold a number above 2^53 - 1. */
  #skipVarint(): void {
    const last = Math.min(this.#end, this.pos + 10);
    while (this.pos < last) {
      if (this.bytes[this.pos++]! < 0x80) return;
    }
    throw new CodecError('an integer is truncated');
  }

  #textStart(): number {
    const start = this.start();
    if (!isUtf8(this.bytes, start, this.pos)) throw new CodecError('a string is not UTF-8');
    return start;
  }

  #length(): number {
    const length = readLength(this, this.#end);
    if (length < 0) throw new CodecError('a length prefix exceeds the remaining bytes');
    return length;
  }

  #advance(bytes: number): void {
    if (bytes > this.#end - this.pos) throw new CodecError('a field is truncated');
    this.pos += bytes;
  }
}

/**
 * Rejects a repeated occurrence of a singular field. `seen` is a bit set: start with 0 and keep the
 * returned value. Supports field numbers 1 to 30.
 */
export function seenOnce(seen: number, tag: number): number {
  const bit = 1 << (tag >>> 3);
  if ((seen & bit) !== 0) throw new CodecError(`field ${tag >>> 3} is repeated`);
  return seen | bit;
}
