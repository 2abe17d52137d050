import protobuf from 'protobufjs/minimal.js';

/**
 * Bytes of undefined content, which the caller fills before anyone sees them. Under Node small
 * ones are slices of a slab that is never handed out twice, a quarter of the cost of zeroed ones.
 */
export function allocate(bytes: number): Uint8Array {
  return protobuf.util.newBuffer(bytes);
}

/**
 * The bytes in memory that nothing else keeps or is kept by: a copy, unless they are most of what
 * they lie in. Whatever stays for long goes through here: a small view of a slab or of a received
 * message keeps all of it.
 */
export function ownedBytes(view: Uint8Array): Uint8Array {
  const { buffer, byteOffset, byteLength } = view;
  if (byteLength * 2 < buffer.byteLength) return new Uint8Array(view);
  return new Uint8Array(buffer, byteOffset, byteLength);
}
