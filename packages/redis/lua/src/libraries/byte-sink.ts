/** A growing buffer for an encoder's output. Joining millions of strings would strain the GC. */
import { type Bytes, writeBinary } from '@cashe/codec';
import { overMemory } from '../limits.js';

/** Small enough to come from Node.js's buffer pool. */
const INITIAL_BYTES = 1024;

export class ByteSink {
  length = 0;
  readonly #bytesMax: number;
  #bytes: Uint8Array = Buffer.allocUnsafe(INITIAL_BYTES);

  /** `bytesMax` is the interpreter's memory limit, since the result must fit in there. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get written(): Uint8Array {
    return this.#bytes.subarray(0, this.length);
  }

  /** Returns the buffer, with room for `count` more bytes at `length`. */
  room(count: number): Uint8Array {
    const needed = this.length + count;
    if (needed <= this.#bytes.length) return this.#bytes;
    if (needed > this.#bytesMax) throw overMemory(this.#bytesMax);
    const grown = Buffer.allocUnsafe(Math.min(2 * needed, this.#bytesMax));
    grown.set(this.written);
    this.#bytes = grown;
    return grown;
  }

  byte(value: number): void {
    this.room(1)[this.length++] = value;
  }

  text(text: Bytes): void {
    this.length = writeBinary(text, this.room(text.length), this.length);
  }
}
