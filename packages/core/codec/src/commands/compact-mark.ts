import type { Bytes } from './binary.js';

/**
 * Starts the stored value of a collection in the compact layout. The plain layout of older log
 * formats starts with a minimal varint, which this is not. See docs/internals/store.md#collections.
 */
export const COMPACT_MARK: Bytes = '\x80\0';

/** A search would spend too long on hashing longer names, so that layout stores them verbatim. */
export const COMPACT_NAME_BYTES_MAX = 64;

export function hasCompactMark(bytes: Uint8Array, start: number, end: number): boolean {
  return end - start >= COMPACT_MARK.length && bytes[start] === 0x80 && bytes[start + 1] === 0;
}
