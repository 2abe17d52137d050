import { nativeBuffer } from './native.js';

/**
 * Returns uninitialized bytes, which the caller must fill before exposing them. Small
 * allocations are slices of the Buffer pool and cost a quarter as much as zeroed ones.
 */
export function allocate(bytes: number): Uint8Array {
  return nativeBuffer.allocUnsafe(bytes);
}

/** Converts a double to and from its bytes. A new view for each would be much slower. */
export const doubleView: DataView = new DataView(new ArrayBuffer(8));

/**
 * Copies the view unless it covers at least half of its buffer. Use this for long-lived data: a
 * small view would pin a whole pool slab or received message in memory.
 */
export function ownedBytes(view: Uint8Array): Uint8Array {
  const { buffer, byteOffset, byteLength } = view;
  // Decoders share one empty buffer, which a caller must not be able to transfer.
  if (byteLength === 0) return new Uint8Array(0);
  if (byteLength * 2 < buffer.byteLength) return new Uint8Array(view);
  return new Uint8Array(buffer, byteOffset, byteLength);
}

/** Appends to a list that usually has one item. V8 would grow an empty array to 17 slots. */
export function pushed<Item>(list: Item[] | undefined, item: Item): Item[] {
  if (list === undefined || list.length === 0) return [item];
  list.push(item);
  return list;
}
