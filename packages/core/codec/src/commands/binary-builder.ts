/**
 * Builds a binary string from many short pieces. Concatenating them would make several objects per
 * piece, so they are collected in a buffer. Long pieces are kept by reference.
 */
import { allocate } from '../wire/memory.js';
import { type Bytes, binaryOf, writeBinary } from './binary.js';

/** Small enough to come from the Buffer pool. */
const BUFFER_BYTES = 2048;
const COPIED_BYTES_MAX = 256;

export class BinaryBuilder {
  /** The content is this string, followed by the used part of the buffer. */
  #text: Bytes = '';
  readonly #buffer: Uint8Array = allocate(BUFFER_BYTES);
  #used = 0;

  addByte(byte: number): void {
    if (this.#used === this.#buffer.length) this.#flush();
    this.#buffer[this.#used++] = byte;
  }

  add(text: Bytes): void {
    const isLong = text.length > COPIED_BYTES_MAX;
    if (isLong || this.#used + text.length > this.#buffer.length) this.#flush();
    if (isLong) this.#text += text;
    else this.#used = writeBinary(text, this.#buffer, this.#used);
  }

  /** Leaves the builder empty. */
  finish(): Bytes {
    this.#flush();
    const text = this.#text;
    this.#text = '';
    return text;
  }

  #flush(): void {
    if (this.#used > 0) this.#text += binaryOf(this.#buffer, 0, this.#used);
    this.#used = 0;
  }
}
