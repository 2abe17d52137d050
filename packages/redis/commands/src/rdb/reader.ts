/** Reads the lengths and strings of Redis's RDB format, from input that arrives in chunks. */
import { type Bytes, binaryOf } from '@cashe/codec';
import { Crc64 } from './crc64.js';
import { bigEndianOf, intTextAt, uintAt } from './integers.js';

/** The input is not valid RDB. The message follows the input's name, as in "is truncated". */
export class RdbError extends Error {
  override readonly name = 'RdbError';
}

export function damaged(detail: string): RdbError {
  return new RdbError(`is damaged: ${detail}`);
}

export function tooOld(what: string): RdbError {
  return new RdbError(`is too old: it has ${what}; load it into a newer Redis, and save it again`);
}

interface ReaderOptions {
  /** Returns the next chunk, or '' at the end of the input. */
  readonly pull: () => Bytes;
  /** Longer strings are skipped; see `oversizedCount`. */
  readonly stringBytesMax: number;
  /** Whether to compute `checksum()`. */
  readonly verifies?: boolean;
  /** Called with the size of a compressed string before it is expanded. */
  readonly onExpand?: (bytes: number) => void;
}

/** The first byte of a length that is followed by 4 or by 8 bytes. */
export const LENGTH_32 = 0x80;
export const LENGTH_64 = 0x81;
/** The first bytes of strings that are stored as an integer of 1, 2 or 4 bytes, or compressed. */
const INT_8 = 0xc0;
const COMPRESSED = 0xc3;
/** The longest LZF back reference takes 3 bytes and yields 264. */
const EXPANSION_MAX = 88;

export class RdbReader {
  /** The number of strings so far that were too long, and were returned as ''. */
  oversizedCount = 0;
  readonly #options: ReaderOptions;
  readonly #crc = new Crc64();
  #chunk: Bytes = '';
  #at = 0;
  /** The offset of `#chunk` in the input. */
  #base = 0;

  constructor(options: ReaderOptions) {
    this.#options = options;
  }

  get offset(): number {
    return this.#base + this.#at;
  }

  isAtEnd(): boolean {
    if (this.#at < this.#chunk.length) return false;
    this.#dropRead();
    this.#chunk = this.#options.pull();
    return this.#chunk === '';
  }

  /** The checksum of everything that has been read. */
  checksum(): Bytes {
    this.#dropRead();
    return this.#crc.digest();
  }

  byte(): number {
    if (this.isAtEnd()) throw new RdbError('is truncated');
    return this.#chunk.charCodeAt(this.#at++);
  }

  bytes(count: number): Bytes {
    let bytes = '';
    while (bytes.length < count) bytes += this.#upTo(count - bytes.length);
    return bytes;
  }

  /** A Unix time in ms; negative for none. */
  time(): number {
    return Number(intTextAt(this.bytes(8), 0, 8));
  }

  /** Rounds beyond 2^53. */
  length(): number {
    return Number(this.#length(this.byte()));
  }

  bigLength(): bigint {
    return BigInt(this.#length(this.byte()));
  }

  string(): Bytes {
    const head = this.byte();
    if (head >= INT_8 && head < COMPRESSED) {
      const width = 1 << (head - INT_8);
      return intTextAt(this.bytes(width), 0, width);
    }
    const stored = head === COMPRESSED ? this.length() : Number(this.#length(head));
    const size = head === COMPRESSED ? this.length() : stored;
    if (size > stored * EXPANSION_MAX) throw damaged('a compressed string has a wrong length');
    if (Math.max(size, stored) > this.#options.stringBytesMax) {
      for (let left = stored; left > 0; ) left -= this.#upTo(left).length;
      this.oversizedCount += 1;
      return '';
    }
    if (head !== COMPRESSED) return this.bytes(stored);
    this.#options.onExpand?.(size);
    return expanded(this.bytes(stored), size);
  }

  #length(head: number): number | bigint {
    if (head < 0x40) return head;
    if (head < LENGTH_32) return ((head & 0x3f) << 8) | this.byte();
    if (head > LENGTH_64) throw damaged('a length has an unknown encoding');
    return bigEndianOf(this.bytes(head === LENGTH_32 ? 4 : 8));
  }

  #upTo(count: number): Bytes {
    if (this.isAtEnd()) throw new RdbError('is truncated');
    const bytes = this.#chunk.slice(this.#at, this.#at + count);
    this.#at += bytes.length;
    return bytes;
  }

  #dropRead(): void {
    if (this.#options.verifies) this.#crc.update(this.#chunk.slice(0, this.#at));
    this.#chunk = this.#chunk.slice(this.#at);
    this.#base += this.#at;
    this.#at = 0;
  }
}

/** Decompresses LZF: runs of up to 32 literal bytes, and references to earlier output. */
function expanded(input: Bytes, size: number): Bytes {
  const output = new Uint8Array(size);
  let [at, to] = [0, 0];
  while (at < input.length && to < size) {
    const control = input.charCodeAt(at++);
    if (control < 32) {
      for (const end = at + control + 1; at < end; ) output[to++] = input.charCodeAt(at++);
      continue;
    }
    const count = 2 + (control >> 5) + (control >= 0xe0 ? uintAt(input, at++, 1) : 0);
    let from = to - ((control & 0x1f) << 8) - input.charCodeAt(at++) - 1;
    if (!(from >= 0)) throw damaged('a compressed string is invalid');
    for (const end = to + count; to < end; ) output[to++] = output[from++]!;
  }
  if (at !== input.length || to !== size) throw damaged('a compressed string is invalid');
  return binaryOf(output);
}
