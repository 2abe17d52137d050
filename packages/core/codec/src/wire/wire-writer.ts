import { CodecError } from '../errors.js';
import { INTEGER_MAX, LARGE_VALUE_BYTES_MIN } from '../limits.js';
import type { Count } from '../ops/counter.js';
import type { KeySpan } from '../ops/key-span.js';
import { allocate, doubleView } from './memory.js';
import { joinPieces, type Pieces } from './pieces.js';
import { utf8Bytes, writeUtf8 } from './utf8.js';
import { varintBytes, writeInt64, writeVarint } from './varint.js';

const VARINT = 0;
const FIXED64 = 1;
const LENGTH_DELIMITED = 2;
const FIXED32 = 5;
/** Upper bound on the size of a field's tag plus one varint. */
const SCALAR_BYTES_MAX = 16;
/** A large message starts with this buffer, which suffices if nearly all of it is large values. */
const FIRST_BYTES = 2048;
/** A buffer that grows for a large value must not double for the small fields after it. */
const SLACK_BYTES = 128;

/** A large value, and the position in the buffer before which it belongs. */
interface Reference {
  pos: number;
  readonly value: Uint8Array;
}

/**
 * Writes protobuf fields into one buffer. Fields at their proto3 default are omitted, so the output
 * matches generated code. `finish` transfers the buffer to the caller, and the writer must not be
 * used afterwards. The buffer grows by doubling, so pass a size hint if one is known.
 * With `isInPieces`, it keeps large values by reference, for `finishPieces`.
 */
export class WireWriter {
  #bytes: Uint8Array;
  #pos = 0;
  /**
   * For each open nested message: the offset of its length prefix and the bytes reserved for it.
   */
  readonly #open: number[] = [];
  readonly #references: Reference[] | undefined;
  #referencedBytes = 0;
  readonly #bytesHint: number;

  constructor(bytesHint: number, isInPieces = false) {
    this.#references = isInPieces && bytesHint >= LARGE_VALUE_BYTES_MIN ? [] : undefined;
    this.#bytes = allocate(this.#references === undefined ? bytesHint : FIRST_BYTES);
    this.#bytesHint = bytesHint;
  }

  /** Writes a uint32, uint64 or enum from 0 to 2^53 - 1. Omits 0. */
  uint(field: number, value: number): void {
    if (value !== 0) this.uintAlways(field, value);
  }

  /** Also writes 0, for `optional` fields whose presence matters. */
  uintAlways(field: number, value: number): void {
    this.#reserve(SCALAR_BYTES_MAX);
    this.#tag(field, VARINT);
    this.#varint(value);
  }

  int64Always(field: number, value: Count): void {
    this.#reserve(SCALAR_BYTES_MAX);
    this.#tag(field, VARINT);
    this.#pos = writeInt64(value, this.#bytes, this.#pos);
  }

  sint64Always(field: number, value: Count): void {
    const signed = BigInt(value);
    this.int64Always(field, (signed << 1n) ^ (signed >> 63n));
  }

  doubleAlways(field: number, value: number): void {
    this.#reserve(SCALAR_BYTES_MAX);
    this.#tag(field, FIXED64);
    doubleView.setFloat64(0, value, true);
    for (let at = 0; at < 8; at++) this.#bytes[this.#pos++] = doubleView.getUint8(at);
  }

  bool(field: number, value: boolean): void {
    if (value) this.uintAlways(field, 1);
  }

  boolAlways(field: number, value: boolean): void {
    this.uintAlways(field, value ? 1 : 0);
  }

  fixed32(field: number, value: number): void {
    if (value === 0) return;
    this.#reserve(SCALAR_BYTES_MAX);
    this.#tag(field, FIXED32);
    for (let shift = 0; shift < 32; shift += 8) this.#bytes[this.#pos++] = value >>> shift;
  }

  /** A lone surrogate is written as U+FFFD. `validateKey` has already rejected such keys. */
  string(field: number, value: string): void {
    if (value !== '') this.stringAlways(field, value);
  }

  /** Also writes the empty string, for `repeated` and `oneof` fields. */
  stringAlways(field: number, value: string): void {
    const size = utf8Bytes(value);
    this.#reserve(SCALAR_BYTES_MAX + size);
    this.#tag(field, LENGTH_DELIMITED);
    this.#varint(size);
    this.#pos = writeUtf8(value, this.#bytes, this.#pos);
  }

  /** Like `stringAlways`. Keys are short, so a loop is cheaper than a view and a native copy. */
  keyAlways(field: number, { bytes, keyStart, keyEnd }: KeySpan): void {
    this.#reserve(SCALAR_BYTES_MAX + keyEnd - keyStart);
    this.#tag(field, LENGTH_DELIMITED);
    this.#varint(keyEnd - keyStart);
    const into = this.#bytes;
    let to = this.#pos;
    for (let at = keyStart | 0; at < keyEnd; at++) into[to++] = bytes[at]!;
    this.#pos = to;
  }

  bytes(field: number, value: Uint8Array): void {
    if (value.length !== 0) this.bytesAlways(field, value);
  }

  /** Also writes an empty value, for `repeated` and `oneof` fields. */
  bytesAlways(field: number, value: Uint8Array): void {
    const references = value.length < LARGE_VALUE_BYTES_MIN ? undefined : this.#references;
    this.#reserve(SCALAR_BYTES_MAX + (references === undefined ? value.length : 0));
    this.#tag(field, LENGTH_DELIMITED);
    this.#varint(value.length);
    if (references === undefined) {
      this.#bytes.set(value, this.#pos);
      this.#pos += value.length;
    } else {
      references.push({ pos: this.#pos, value });
      this.#referencedBytes += value.length;
    }
  }

  /** Appends fields that are already encoded. */
  raw(fields: Uint8Array): void {
    this.#reserve(fields.length);
    this.#bytes.set(fields, this.#pos);
    this.#pos += fields.length;
  }

  /** `repeated uint32` or `repeated uint64` in packed form. */
  packed(field: number, values: readonly number[]): void {
    if (values.length === 0) return;
    this.begin(field);
    for (const value of values) {
      this.#reserve(SCALAR_BYTES_MAX);
      this.#varint(value);
    }
    this.end();
  }

  /**
   * Begins a nested message, which `end` closes. `bytesHint` sizes the length prefix; if the real
   * length needs a different prefix size, `end` has to move the message.
   */
  begin(field: number, bytesHint = 0): void {
    this.#reserve(SCALAR_BYTES_MAX);
    this.#tag(field, LENGTH_DELIMITED);
    const reserved = varintBytes(bytesHint);
    this.#open.push(this.#pos, reserved);
    this.#pos += reserved;
  }

  end(): void {
    const reserved = this.#open.pop();
    const at = this.#open.pop();
    if (reserved === undefined || at === undefined) throw new CodecError('no open message to end');
    const start = at + reserved;
    const inner = this.#referencedBytes === 0 ? undefined : this.#referencesAfter(start);
    let length = this.#pos - start;
    if (inner !== undefined) for (const { value } of inner) length += value.length;
    const needed = varintBytes(length);
    if (needed !== reserved) {
      this.#reserve(SCALAR_BYTES_MAX);
      this.#bytes.copyWithin(at + needed, start, this.#pos);
      this.#pos += needed - reserved;
      if (inner !== undefined) for (const reference of inner) reference.pos += needed - reserved;
    }
    writeVarint(length, this.#bytes, at);
  }

  get length(): number {
    return this.#pos + this.#referencedBytes;
  }

  finish(): Uint8Array {
    return joinPieces(this.finishPieces());
  }

  finishPieces(): Pieces {
    if (this.#open.length > 0) throw new CodecError('a message is still open');
    if (this.#referencedBytes === 0) return [this.#bytes.subarray(0, this.#pos)];
    const pieces: Uint8Array[] = [];
    let start = 0;
    for (const { pos, value } of this.#references!) {
      pieces.push(this.#bytes.subarray(start, pos), value);
      start = pos;
    }
    if (start < this.#pos) pieces.push(this.#bytes.subarray(start, this.#pos));
    return pieces;
  }

  #referencesAfter(start: number): Reference[] {
    const references = this.#references!;
    let first = references.length;
    while (first > 0 && references[first - 1]!.pos > start) first--;
    return references.slice(first);
  }

  #tag(field: number, wireType: number): void {
    this.#pos = writeVarint(field * 8 + wireType, this.#bytes, this.#pos);
  }

  #varint(value: number): void {
    // The negated comparison also rejects NaN. A value out of range would be encoded incorrectly.
    if (!(value >= 0 && value <= INTEGER_MAX))
      throw new CodecError(`cannot encode ${value}: it must be from 0 to 2^53 - 1`);
    this.#pos = writeVarint(value, this.#bytes, this.#pos);
  }

  #reserve(bytes: number): void {
    if (this.#pos + bytes > this.#bytes.length) this.#grow(this.#pos + bytes);
  }

  #grow(needed: number): void {
    // The hint includes the values by reference, so it is of no use once there is one.
    const hinted = this.#referencedBytes === 0 ? this.#bytesHint : 0;
    const grown = allocate(Math.max(needed + SLACK_BYTES, hinted, 2 * this.#bytes.length));
    grown.set(this.#bytes.subarray(0, this.#pos));
    this.#bytes = grown;
  }
}
