/**
 * The reusable buffer that WAL blocks are encoded into. It grows to fit large blocks and shrinks
 * again after a run of small blocks.
 */
import type { Directory } from './disk.js';

const BUFFER_BYTES_MIN = 64 * 1024;
/** The buffer shrinks after this many consecutive blocks that need at most a quarter of it. */
const SMALL_BLOCKS_MAX = 256;

export class BlockBuffer {
  readonly #directory: Directory;
  #bytes: Uint8Array;
  #smallBlocks = 0;

  constructor(directory: Directory) {
    this.#directory = directory;
    this.#bytes = directory.allocate(BUFFER_BYTES_MIN);
  }

  /** Returns a buffer of at least `bytes` bytes. Its previous contents are not preserved. */
  take(bytes: number): Uint8Array {
    const size = sizeFor(bytes);
    this.#smallBlocks = size * 4 <= this.#bytes.length ? this.#smallBlocks + 1 : 0;
    if (size > this.#bytes.length || this.#smallBlocks > SMALL_BLOCKS_MAX) {
      this.#bytes = this.#directory.allocate(size);
      this.#smallBlocks = 0;
    }
    return this.#bytes;
  }
}

function sizeFor(bytes: number): number {
  let size = BUFFER_BYTES_MIN;
  while (size < bytes) size *= 2;
  return size;
}
