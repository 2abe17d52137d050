/**
 * Hashes of keys: where the index has them, and where the digest of a record begins. Those of a
 * batch are worked out together, before its ops, and remembered until their op asks.
 */
import type { KeySpan } from '@cashe/codec';
import { Hash64 } from '../digest/hash.js';

/** Keys that are remembered at a time. */
export const REMEMBERED_MAX = 64;

const noKeys: readonly KeySpan[] = [];

export class KeyHashes {
  /** Of the key that was asked for last. */
  high = 0;
  low = 0;
  private readonly seed: number;
  private readonly hash: Hash64 = new Hash64();
  /** Of the keys that are remembered, as `of` returns them. */
  readonly remembered: Int32Array = new Int32Array(REMEMBERED_MAX);
  /** Those from `first` on are remembered. Not a copy: V8 notes each object that is stored. */
  private keys: readonly (KeySpan | undefined)[] = noKeys;
  private first = 0;
  private readonly highs: Int32Array = new Int32Array(REMEMBERED_MAX);
  private readonly lows: Int32Array = new Int32Array(REMEMBERED_MAX);
  private count = 0;
  private next = 0;

  constructor(seed: number) {
    this.seed = seed;
  }

  /** 32 well spread bits: where the index has the key. */
  of(key: KeySpan): number {
    const at = this.next;
    if (at < this.count && this.keys[this.first + at] === key) {
      if (++this.next === this.count) this.keys = noKeys;
      this.high = this.highs[at]!;
      this.low = this.lows[at]!;
      return this.remembered[at]!;
    }
    return this.at(key.bytes, key.keyStart, key.keyEnd);
  }

  /** As `of`, for a key that is not remembered. */
  at(bytes: Uint8Array, start: number, end: number): number {
    const { hash } = this;
    const spread = hash.key(this.seed, bytes, start, end);
    this.high = hash.high;
    this.low = hash.low;
    return spread;
  }

  /**
   * Remembers those of keys that will be asked for in this order, instead of the former ones;
   * returns how many there are before the first that is missing. The list stays as it is until
   * the last of them was asked for.
   */
  remember(keys: readonly (KeySpan | undefined)[], first: number, end: number): number {
    let count = 0;
    for (let at = first | 0; at < end; at++) {
      const key = keys[at];
      if (key === undefined) break;
      const spread = this.at(key.bytes, key.keyStart, key.keyEnd);
      this.highs[count] = this.high;
      this.lows[count] = this.low;
      this.remembered[count++] = spread;
    }
    this.keys = keys;
    this.first = first;
    this.count = count;
    this.next = 0;
    return count;
  }
}
