/**
 * A non-cryptographic 64-bit hash, used to detect divergence between replicas. It has two
 * independently mixed 32-bit halves, kept as signed integers so that V8 stores them unboxed. Each
 * owner reuses one instance, so hashing a record allocates nothing.
 *
 * Two idioms here and in the engine halve the cost of a loop in V8. A loop counter initialized from
 * a parameter uses `| 0`, or it is boxed on every iteration. Helpers are `const` arrow functions,
 * because every call of a declared function checks whether it has been reassigned.
 */
import { EXTENDED_KEY_MARK } from '@cashe/codec';

const START_HIGH = 0x3c6ef372;
const START_LOW = 0x510e527f;
/** Long values are hashed in blocks. V8 optimizes many short calls sooner than one long loop. */
export const BLOCK_BYTES = 1024;

export class Hash64 {
  high = 0;
  low = 0;

  start(seed: number): void {
    this.high = seed ^ START_HIGH;
    this.low = seed ^ START_LOW;
  }

  /** Resumes from a saved hash state. */
  startFrom(high: number, low: number): void {
    this.high = high;
    this.low = low;
  }

  text(text: string): void {
    let { high, low } = this;
    const { length } = text;
    for (let at = 0; at < length; at++) {
      const unit = text.charCodeAt(at);
      low = unitLow(low, unit);
      high = unitHigh(high, unit);
    }
    this.high = high;
    this.low = low;
    this.word(length);
  }

  bytes(bytes: Uint8Array, start: number, end: number): void {
    const length = end - start;
    const hashed =
      length < BLOCK_BYTES
        ? 0
        : this.blocks(new DataView(bytes.buffer, bytes.byteOffset + start, length), 0, length);
    let { high, low } = this;
    const wordsEnd = start + (length & ~3);
    for (let at = start + hashed; at < wordsEnd; at += 4) {
      const word = wordAt(bytes, at);
      low = mixLow(low, word);
      high = mixHigh(high, word);
    }
    let tail = 0;
    for (let at = end - 1; at >= wordsEnd; at--) tail = (tail << 8) | bytes[at]!;
    this.high = mixHigh(high, tail);
    this.low = mixLow(low, tail);
    this.word(length);
  }

  /**
   * Hashes the whole blocks at the start of the range, and returns their size. Callers pass the log
   * entry rather than the store's page, because loops over a resizable buffer are half as fast.
   */
  blocks(source: DataView, start: number, end: number): number {
    let at = start;
    for (; at + BLOCK_BYTES <= end; at += BLOCK_BYTES) this.block(source, at);
    return at - start;
  }

  private block(source: DataView, start: number): void {
    let high = this.high | 0;
    let low = this.low | 0;
    for (let at = start | 0, end = at + BLOCK_BYTES; at < end; at += 8) {
      const first = source.getInt32(at, true);
      const second = source.getInt32(at + 4, true);
      low = mixLow(mixLow(low, first), second);
      high = mixHigh(mixHigh(high, first), second);
    }
    this.high = high;
    this.low = low;
  }

  /**
   * Hashes like `bytes` while copying the range as little-endian words to `target`, from index
   * `into`. Pads the last word with zeros. Skips the start that `blocks` has `hashed`.
   */
  copy(
    source: DataView,
    start: number,
    end: number,
    target: Int32Array,
    into: number,
    hashed = 0,
  ): void {
    let { high, low } = this;
    let at = (start + hashed) | 0;
    let to = (into + (hashed >>> 2)) | 0;
    // Unrolled to four words, because V8 repeats its checks of both views on every iteration.
    for (; at + 16 <= end; at += 16, to += 4) {
      const first = source.getInt32(at, true);
      const second = source.getInt32(at + 4, true);
      const third = source.getInt32(at + 8, true);
      const fourth = source.getInt32(at + 12, true);
      target[to] = first;
      target[to + 1] = second;
      target[to + 2] = third;
      target[to + 3] = fourth;
      low = mixLow(mixLow(mixLow(mixLow(low, first), second), third), fourth);
      high = mixHigh(mixHigh(mixHigh(mixHigh(high, first), second), third), fourth);
    }
    for (; at + 4 <= end; at += 4, to++) {
      const word = source.getInt32(at, true);
      target[to] = word;
      low = mixLow(low, word);
      high = mixHigh(high, word);
    }
    let tail = 0;
    for (let last = end - 1; last >= at; last--) tail = (tail << 8) | source.getUint8(last);
    if (at < end) target[to] = tail;
    this.high = mixHigh(mixHigh(high, tail), end - start);
    this.low = mixLow(mixLow(low, tail), end - start);
  }

  /**
   * Starts a hash with a UTF-8 key, giving the same state as `text` does for the string (UTF-16
   * code units). A key with the 0xff prefix (an extended key) is hashed byte by byte. Returns a
   * well-mixed 32-bit hash.
   */
  key(seed: number, bytes: Uint8Array, start: number, end: number): number {
    let high = seed ^ START_HIGH;
    let low = seed ^ START_LOW;
    let all = 0;
    for (let at = start | 0, stop = end | 0; at < stop; at++) {
      const byte = bytes[at]!;
      all |= byte;
      low = unitLow(low, byte);
      high = unitHigh(high, byte);
    }
    this.high = mixHigh(high, end - start);
    this.low = mixLow(low, end - start);
    const isText = all >= 0x80 && bytes[start] !== EXTENDED_KEY_MARK;
    if (isText) this.keyBeyondAscii(seed, bytes, start, end);
    return avalanche(this.low ^ (this.high << 7) ^ (this.high >>> 9));
  }

  /** Hashes an integer from 0 to 2^53 - 1. */
  integer(value: number): void {
    this.word(value | 0);
    // The upper half is nearly always 0, and skipping it speeds up the hottest loop of `apply`.
    const upper = (value / 0x100000000) | 0;
    if (upper !== 0) this.word(upper);
  }

  private keyBeyondAscii(seed: number, bytes: Uint8Array, start: number, end: number): void {
    this.start(seed);
    let units = 0;
    for (let at = start; at < end; ) {
      const lead = bytes[at++]!;
      if (lead < 0x80) {
        this.unit(lead);
      } else if (lead < 0xe0) {
        this.unit(((lead & 0x1f) << 6) | (bytes[at++]! & 0x3f));
      } else if (lead < 0xf0) {
        const middle = (bytes[at++]! & 0x3f) << 6;
        this.unit(((lead & 0x0f) << 12) | middle | (bytes[at++]! & 0x3f));
      } else {
        const upper = ((lead & 0x07) << 18) | ((bytes[at++]! & 0x3f) << 12);
        const lower = ((bytes[at++]! & 0x3f) << 6) | (bytes[at++]! & 0x3f);
        const point = (upper | lower) - 0x10000;
        this.unit(0xd800 | (point >>> 10));
        this.unit(0xdc00 | (point & 0x3ff));
        units++;
      }
      units++;
    }
    this.word(units);
  }

  private unit(unit: number): void {
    this.low = unitLow(this.low, unit);
    this.high = unitHigh(this.high, unit);
  }

  /** Equivalent to three calls of `word`. */
  threeWords(first: number, second: number, third: number): void {
    this.high = mixHigh(mixHigh(mixHigh(this.high, first), second), third);
    this.low = mixLow(mixLow(mixLow(this.low, first), second), third);
  }

  word(word: number): void {
    this.high = mixHigh(this.high, word);
    this.low = mixLow(this.low, word);
  }

  finish(): void {
    const { high, low } = this;
    this.high = avalanche(high ^ (low >>> 3));
    this.low = avalanche(low ^ (high << 7));
  }
}

function wordAt(bytes: Uint8Array, at: number): number {
  const lower = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16);
  return lower | (bytes[at + 3]! << 24);
}

const { imul } = Math;

const unitLow = (lane: number, unit: number): number => imul(lane ^ unit, 0x01000193);

const unitHigh = (lane: number, unit: number): number =>
  imul(((lane << 5) | (lane >>> 27)) ^ unit, 0x9e3779b1);

const mixLow = (lane: number, word: number): number => {
  const mixed = lane ^ imul(word, 0xcc9e2d51);
  return (imul((mixed << 13) | (mixed >>> 19), 0x1b873593) + 0x6546b64) | 0;
};

const mixHigh = (lane: number, word: number): number => {
  const mixed = lane ^ imul(word, 0x239b961b);
  return (imul((mixed << 17) | (mixed >>> 15), 0x38b34ae5) + 0x561ccd1b) | 0;
};

const avalanche = (lane: number): number => {
  let mixed = imul(lane ^ (lane >>> 16), 0x85ebca6b);
  mixed = imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return mixed ^ (mixed >>> 16);
};
