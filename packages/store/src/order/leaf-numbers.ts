/** Maps each record to its B+ tree leaf, so that it can be removed without comparing keys. */
import { NO_ROW } from './rows.js';

const CHUNK_BITS = 14;
const CHUNK_RECORDS: number = 1 << CHUNK_BITS;
const CHUNK_MASK: number = CHUNK_RECORDS - 1;

export class LeafNumbers {
  /** Indexed by record number; chunks are allocated on demand. */
  private readonly chunks: (Int32Array | undefined)[] = [];

  /** Returns NO_ROW if the record is not in the tree. */
  get(record: number): number {
    const chunk = this.chunks[record >>> CHUNK_BITS];
    return chunk === undefined ? NO_ROW : chunk[record & CHUNK_MASK]!;
  }

  set(record: number, leaf: number): void {
    const at = record >>> CHUNK_BITS;
    const chunk = this.chunks[at];
    if (chunk !== undefined) {
      chunk[record & CHUNK_MASK] = leaf;
      return;
    }
    // Fill the gap, because V8 is slower on arrays with holes.
    while (this.chunks.length < at) this.chunks.push(undefined);
    const added = new Int32Array(CHUNK_RECORDS);
    added[record & CHUNK_MASK] = leaf;
    this.chunks[at] = added;
  }
}
