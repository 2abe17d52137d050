/**
 * A bump allocator for copies of small values returned by reads; a separate ArrayBuffer for each
 * would cost more than the copy. Blocks are never reused and are freed by the GC.
 */
const BLOCK_BYTES: number = 64 * 1024;

export class Copies {
  private block: ArrayBuffer = new ArrayBuffer(0);
  private words: Int32Array = new Int32Array(0);
  private used = 0;

  /** Copies `length` bytes starting at word offset `start`. They must fit in one block. */
  of(words: Int32Array, start: number, length: number): Uint8Array {
    const wordCount = (length + 3) >>> 2;
    if (this.used + wordCount > this.words.length) {
      this.block = new ArrayBuffer(BLOCK_BYTES);
      this.words = new Int32Array(this.block);
      this.used = 0;
    }
    const into = this.words;
    const to = this.used;
    for (let at = 0; at < wordCount; at++) into[to + at] = words[start + at]!;
    this.used += wordCount;
    return new Uint8Array(this.block, 4 * to, length);
  }
}
