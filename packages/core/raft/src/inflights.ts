/**
 * Flow control for one follower: the in-flight AppendEntries messages, oldest first, limited in
 * count and bytes. Uses a preallocated ring buffer. After a rejection the window drops to one
 * message and grows by one per acknowledgement (slow start). Otherwise, on a network that reorders
 * messages, resending the whole window for each rejection would flood the follower.
 */
export class Inflights {
  readonly #countMax: number;
  /** Limit on the entry bytes in flight. May be changed at any time. */
  bytesMax: number;
  /** Per message: the index of its last entry, and the bytes of its entries. */
  readonly #lastIndexes: number[];
  readonly #sizes: number[];
  #start = 0;
  #count = 0;
  #bytes = 0;
  /** Current window size in messages: `countMax`, or fewer after a rejection. */
  #allowed: number;

  constructor(countMax: number, bytesMax: number) {
    this.#countMax = countMax;
    this.bytesMax = bytesMax;
    this.#allowed = countMax;
    this.#lastIndexes = new Array<number>(countMax).fill(0);
    this.#sizes = new Array<number>(countMax).fill(0);
  }

  get count(): number {
    return this.#count;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Whether the window is full. One message always fits, however large. */
  get full(): boolean {
    return this.#count >= this.#allowed || (this.#count > 0 && this.#bytes >= this.bytesMax);
  }

  /** Records a message that ends at `lastIndex`; the caller has checked `full`. */
  add(lastIndex: number, bytes: number): void {
    const slot = (this.#start + this.#count) % this.#countMax;
    this.#lastIndexes[slot] = lastIndex;
    this.#sizes[slot] = bytes;
    this.#count += 1;
    this.#bytes += bytes;
  }

  /** Releases every message that ends at or below the acknowledged `index`. */
  freeTo(index: number): void {
    while (this.#count > 0 && (this.#lastIndexes[this.#start] ?? 0) <= index) {
      this.#bytes -= this.#sizes[this.#start] ?? 0;
      this.#start = (this.#start + 1) % this.#countMax;
      this.#count -= 1;
      if (this.#allowed < this.#countMax) this.#allowed += 1;
    }
  }

  /** Shrinks the window to one message after a rejection. */
  slowDown(): void {
    this.#allowed = 1;
  }

  clear(): void {
    this.#start = 0;
    this.#count = 0;
    this.#bytes = 0;
  }
}
