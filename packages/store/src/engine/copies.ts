/**
 * Copies of small values for who reads them. They lie side by side in blocks, since an array of its
 * own costs more than the bytes. A block is never written twice and left to the collector.
 */
const BLOCK_BYTES: number = 64 * 1024;

export class Copies {
  private block: ArrayBuffer = new ArrayBuffer(0);
  private words: Int32Array = new Int32Array(0);
  private used = 0;

  /** The bytes that begin with the word at `start`; they are fewer than a block has. */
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
