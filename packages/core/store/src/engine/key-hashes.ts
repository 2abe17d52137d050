/**
 * Hashes keys, both for the index and as the start of a record's digest. The hashes of a batch's
 * keys are computed together during prefetch and cached until each op needs its own.
 */
import type { KeySpan } from '@cashe/codec';
import { Hash64 } from '../digest/hash.js';

/** Maximum number of cached hashes. */
export const CACHED_MAX = 64;

const noKeys: readonly KeySpan[] = [];

export class KeyHashes {
  /** The 64-bit hash state of the most recently hashed key. */
  high = 0;
  low = 0;
  private readonly seed: number;
  private readonly hash: Hash64 = new Hash64();
  /** The cached index hashes, as returned by `of`. */
  readonly cached: Int32Array = new Int32Array(CACHED_MAX);
  /**
   * The keys whose hashes are cached, starting at index `first`. This is the caller's own array,
   * because copying it would cost a V8 write barrier per key.
   */
  private keys: readonly (KeySpan | undefined)[] = noKeys;
  private first = 0;
  private readonly highs: Int32Array = new Int32Array(CACHED_MAX);
  private readonly lows: Int32Array = new Int32Array(CACHED_MAX);
  private count = 0;
  private next = 0;

  constructor(seed: number) {
    this.seed = seed;
  }

  /** Returns the key's 32-bit index hash, from the cache if it is the next expected key. */
  of(key: KeySpan): number {
    const at = this.next;
    if (at < this.count && this.keys[this.first + at] === key) {
      if (++this.next === this.count) this.keys = noKeys;
      this.high = this.highs[at]!;
      this.low = this.lows[at]!;
      return this.cached[at]!;
    }
    return this.at(key.bytes, key.keyStart, key.keyEnd);
  }

  /** Like `of`, but bypasses the cache. */
  at(bytes: Uint8Array, start: number, end: number): number {
    const { hash } = this;
    const spread = hash.key(this.seed, bytes, start, end);
    this.high = hash.high;
    this.low = hash.low;
    return spread;
  }

  /**
   * Replaces the cache with the hashes of keys that will be looked up in this order. Stops at the
   * first undefined key and returns the number cached. The caller must not modify `keys` until the
   * last of them has been looked up.
   */
  cache(keys: readonly (KeySpan | undefined)[], first: number, end: number): number {
    let count = 0;
    for (let at = first | 0; at < end; at++) {
      const key = keys[at];
      if (key === undefined) break;
      const spread = this.at(key.bytes, key.keyStart, key.keyEnd);
      this.highs[count] = this.high;
      this.lows[count] = this.low;
      this.cached[count++] = spread;
    }
    this.keys = keys;
    this.first = first;
    this.count = count;
    this.next = 0;
    return count;
  }
}
