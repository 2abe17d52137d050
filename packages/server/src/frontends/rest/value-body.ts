import { LARGE_VALUE_BYTES_MIN, ownedBytes } from '@cashe/codec';

/** A value as a response's body. It is copied only if it would keep much more memory alive. */
export function bodyOfValue(value: Uint8Array): Buffer {
  if (value.length < LARGE_VALUE_BYTES_MIN) return Buffer.from(value);
  const { buffer, byteOffset, length } = ownedBytes(value);
  return Buffer.from(buffer, byteOffset, length);
}
