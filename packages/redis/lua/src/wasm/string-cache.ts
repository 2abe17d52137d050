/**
 * Remembers the short strings that were read from Lua's memory. Scripts pass the same command names
 * and keys again and again, and Lua keeps each at one address. Comparing the bytes costs less than
 * making a new JavaScript string, whose hash every map lookup would then have to compute.
 */
import { type Bytes, binaryOf } from '@cashe/codec';

const SLOTS = 1024;
const LENGTH_MAX = 48;

export class StringCache {
  readonly #strings: Bytes[] = new Array<Bytes>(SLOTS).fill('');

  read(memory: Uint8Array, pointer: number, length: number): Bytes {
    if (length > LENGTH_MAX) return binaryOf(memory, pointer, pointer + length);
    const slot = (pointer >>> 3) % SLOTS;
    const known = this.#strings[slot]!;
    // Another string may have been put at the address since.
    if (known.length === length) {
      let at = 0;
      while (at < length && known.charCodeAt(at) === memory[pointer + at]) at++;
      if (at === length) return known;
    }
    const text = binaryOf(memory, pointer, pointer + length);
    this.#strings[slot] = text;
    return text;
  }
}
