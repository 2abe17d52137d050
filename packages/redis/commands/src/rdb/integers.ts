/** Fixed-width numbers in binary strings. The caller checks that the bytes exist. */
import type { Bytes } from '@cashe/codec';

/** Little-endian, and at most 6 bytes wide. */
export function uintAt(bytes: Bytes, start: number, width: number): number {
  let value = 0;
  for (let at = start + width - 1; at >= start; at--) value = value * 256 + bytes.charCodeAt(at);
  return value;
}

/** A signed little-endian integer of 1 to 4 or of 8 bytes, in decimal. */
export function intTextAt(bytes: Bytes, start: number, width: number): Bytes {
  if (width === 8) {
    const high = BigInt(uintAt(bytes, start + 4, 4) | 0);
    return String((high << 32n) + BigInt(uintAt(bytes, start, 4)));
  }
  const unused = 32 - 8 * width;
  return String((uintAt(bytes, start, width) << unused) >> unused);
}

export function bigEndianOf(bytes: Bytes): bigint {
  let value = 0n;
  for (let at = 0; at < bytes.length; at++) value = (value << 8n) | BigInt(bytes.charCodeAt(at));
  return value;
}

/** A negative value is written in two's complement. */
export function littleEndian(value: number | bigint, width: number): Bytes {
  let bytes = '';
  for (let rest = BigInt(value); bytes.length < width; rest >>= 8n) {
    bytes += String.fromCharCode(Number(rest & 0xffn));
  }
  return bytes;
}

export function bigEndian(value: number | bigint, width: number): Bytes {
  return [...littleEndian(value, width)].reverse().join('');
}

/** Scratch space for converting between a double and its bytes. */
const bits = new DataView(new ArrayBuffer(8));

export function doubleOfBytes(bytes: Bytes): number {
  for (let at = 0; at < 8; at++) bits.setUint8(at, bytes.charCodeAt(at));
  return bits.getFloat64(0, true);
}

export function bytesOfDouble(value: number): Bytes {
  bits.setFloat64(0, value, true);
  let bytes = '';
  for (let at = 0; at < 8; at++) bytes += String.fromCharCode(bits.getUint8(at));
  return bytes;
}
