/**
 * The number of each tag's last invalidation, in a hash table of fixed size. A full bucket forgets
 * its oldest tag, so a tag that is not found was last invalidated before all those that remain. The
 * result can therefore be too high, which costs a load, but never too low.
 *
 * Losing a load becomes likely only when half of the table is newer than it: 350,000 distinct tags
 * on a node of 1 GiB, or 70 seconds at 5,000 a second.
 */

/** With this many, a bucket is rarely full before half of the table is. */
const BUCKET_SLOTS = 32;
const SLOT_BYTES: number = Int32Array.BYTES_PER_ELEMENT + Float64Array.BYTES_PER_ELEMENT;

export class TagHistory {
  readonly #bucketCount: number;
  readonly #random: () => number;
  #seed: number | undefined;
  /** Both are allocated for the first invalidation. An unused slot has the number 0. */
  #fingerprints = new Int32Array(0);
  #numbers = new Float64Array(0);

  constructor(bytesMax: number, random: () => number) {
    this.#bucketCount = Math.max(1, Math.floor(bytesMax / SLOT_BYTES / BUCKET_SLOTS));
    this.#random = random;
  }

  get bytes(): number {
    return this.#numbers.length * SLOT_BYTES;
  }

  /** Returns 52 bits. The upper 20 select the bucket, and the lower 32 are the fingerprint. */
  hashOf(tag: string): number {
    this.#seed ??= Math.floor(this.#random() * 2 ** 32);
    let upper = this.#seed ^ tag.length;
    let lower = ~upper;
    for (let at = 0; at < tag.length; at++) {
      upper = mixed(upper ^ tag.charCodeAt(at));
      lower = mixed(lower + upper);
    }
    return (mixed(upper) >>> 12) * 2 ** 32 + (lower >>> 0);
  }

  /** `number` must be higher than all earlier ones. */
  record(hash: number, number: number): void {
    if (this.#numbers.length === 0) {
      this.#fingerprints = new Int32Array(this.#bucketCount * BUCKET_SLOTS);
      this.#numbers = new Float64Array(this.#fingerprints.length);
    }
    const slot = this.#slotOf(hash);
    this.#fingerprints[slot] = hash | 0;
    this.#numbers[slot] = number;
  }

  mayBeInvalidatedAfter(hash: number, number: number): boolean {
    return this.#numbers.length > 0 && this.#numbers[this.#slotOf(hash)]! > number;
  }

  /** Returns the tag's slot, or else the oldest one in its bucket. */
  #slotOf(hash: number): number {
    const first = (Math.floor(hash / 2 ** 32) % this.#bucketCount) * BUCKET_SLOTS;
    const fingerprint = hash | 0;
    let oldest = first;
    for (let slot = first; slot < first + BUCKET_SLOTS; slot++) {
      if (this.#fingerprints[slot] === fingerprint) return slot;
      if (this.#numbers[slot]! < this.#numbers[oldest]!) oldest = slot;
    }
    return oldest;
  }
}

function mixed(word: number): number {
  const product = Math.imul(word, 0x9e3779b1);
  return product ^ (product >>> 15);
}
