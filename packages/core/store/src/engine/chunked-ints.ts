/** A list of 32-bit integers that grows without copying. */
const CHUNK_BITS = 14;
const CHUNK_MASK: number = (1 << CHUNK_BITS) - 1;

export class ChunkedInts {
  length = 0;
  private readonly chunks: Int32Array[] = [];

  get(at: number): number {
    return this.chunks[at >>> CHUNK_BITS]![at & CHUNK_MASK]!;
  }

  /** Setting index `length` appends. */
  set(at: number, value: number): void {
    const chunk = at >>> CHUNK_BITS;
    if (chunk === this.chunks.length) this.chunks.push(new Int32Array(CHUNK_MASK + 1));
    if (at === this.length) this.length++;
    this.chunks[chunk]![at & CHUNK_MASK] = value;
  }

  /** Removes the last element. One empty chunk is kept for reuse, and any other is freed. */
  pop(): void {
    this.length--;
    if (this.length >>> CHUNK_BITS < this.chunks.length - 2) this.chunks.pop();
  }
}
