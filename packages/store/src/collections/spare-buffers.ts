/**
 * Buffers that leaves have outgrown, kept for other leaves. Only a major GC frees an old buffer, so
 * without reuse a growing collection leaves ten times its size in garbage and fragments the heap.
 */

/** A leaf's buffer is a multiple of this size, and shrinks when twice this much is unused. */
export const GROWTH_BYTES = 256;
/** The number of buffer sizes that are kept. The largest fits a leaf that is about to split. */
const SIZES = 20;
/** The limit on spare buffers of each size. It keeps a group's spare buffers below 2 MiB. */
const SPARES_PER_SIZE_MAX = 32;

export class SpareBuffers {
  private readonly bySize: Uint8Array[][] = Array.from({ length: SIZES }, () => []);

  /** Returns a buffer of exactly this length, with arbitrary content, if one is spare. */
  take(length: number): Uint8Array | undefined {
    return this.bySize[length / GROWTH_BYTES - 1]?.pop();
  }

  add(buffer: Uint8Array): void {
    const spares = this.bySize[buffer.length / GROWTH_BYTES - 1];
    if (spares !== undefined && spares.length < SPARES_PER_SIZE_MAX) spares.push(buffer);
  }
}
