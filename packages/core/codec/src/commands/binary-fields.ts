/** Reads and writes protobuf fields in binary strings. */
import { CodecError } from '../errors.js';
import { varintBytes, writeVarint } from '../wire/varint.js';
import type { Bytes } from './binary.js';

function varint(value: number): Bytes {
  if (value < 0x80) return String.fromCharCode(value);
  return String.fromCharCode(0x80 | (value % 0x80)) + varint(Math.floor(value / 0x80));
}

/** Encodes a length-delimited field, even if it is empty. `field` is at most 15. */
export function bytesField(field: number, value: Bytes): Bytes {
  const tag = field * 8 + 2;
  const { length } = value;
  if (length < 0x80) return String.fromCharCode(tag, length) + value;
  return String.fromCharCode(tag) + varint(length) + value;
}

/** The tag and the length of such a field. */
export function fieldHead(field: number, length: number): Bytes {
  return String.fromCharCode(field * 8 + 2) + varint(length);
}

/** Encodes an unsigned integer field, which is omitted if it is 0. `field` is at most 15. */
export function uintField(field: number, value: number): Bytes {
  return value === 0 ? '' : String.fromCharCode(field * 8) + varint(value);
}

/** The size of a length-delimited field whose number is at most 15. */
export function fieldBytes(length: number): number {
  return 1 + varintBytes(length) + length;
}

/** Writes the tag and the length of such a field, and returns the position after them. */
export function writeHead(field: number, length: number, bytes: Uint8Array, pos: number): number {
  bytes[pos] = field * 8 + 2;
  return writeVarint(length, bytes, pos + 1);
}

/** A strict reader: every method throws a CodecError if the message is malformed. */
export class FieldReader {
  readonly #message: Bytes;
  #pos = 0;
  #end: number;

  constructor(message: Bytes) {
    this.#message = message;
    this.#end = message.length;
  }

  /** Returns the next field's tag, or 0 at the end of the current message. */
  next(): number {
    if (this.#pos === this.#end) return 0;
    const tag = this.uint();
    if (tag === 0) throw new CodecError('a field has the number 0');
    return tag;
  }

  uint(): number {
    let value = 0;
    for (let scale = 1; this.#pos < this.#end && scale <= 2 ** 49; scale *= 0x80) {
      const byte = this.#message.charCodeAt(this.#pos++);
      value += (byte & 0x7f) * scale;
      if (byte < 0x80 && Number.isSafeInteger(value)) return value;
    }
    throw new CodecError('an integer is truncated or too large');
  }

  bytes(): Bytes {
    const end = this.#fieldEnd();
    const value = this.#message.slice(this.#pos, end);
    this.#pos = end;
    return value;
  }

  /** Enters a nested message. Pass the result to `leave` after `next` has returned 0. */
  enter(): number {
    const outer = this.#end;
    this.#end = this.#fieldEnd();
    return outer;
  }

  leave(outer: number): void {
    this.#end = outer;
  }

  #fieldEnd(): number {
    const length = this.uint();
    if (length > this.#end - this.#pos) throw new CodecError('a field is truncated');
    return this.#pos + length;
  }
}
