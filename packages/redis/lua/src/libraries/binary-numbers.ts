/** Integers and floats as binary strings, for `struct` and `cmsgpack`. All are big-endian. */
import type { Bytes } from '@cashe/codec';

/** An integer of up to this many bytes fits a JavaScript number exactly. */
const EXACT_BYTES = 6;

/** Encodes the low bytes of a whole number in two's complement. */
export function encodeInteger(value: number | bigint, size: number): Bytes {
  let bytes = '';
  if (typeof value === 'number' && size <= 4) {
    for (let at = size - 1; at >= 0; at--) bytes += String.fromCharCode((value >> (at * 8)) & 0xff);
    return bytes;
  }
  const bits = BigInt.asUintN(64, BigInt(value));
  const low = encodeInteger(Number(bits & 0xff_ff_ff_ffn), Math.min(size, 4));
  if (size <= 4) return low;
  return (encodeInteger(Number(bits >> 32n), Math.min(size - 4, 4)) + low).padStart(size, '\0');
}

/** Decodes the low 64 bits. */
export function decodeInteger(bytes: Bytes, isSigned: boolean): number {
  if (bytes.length > EXACT_BYTES) {
    const high = decodeInteger(bytes.slice(-8, -4), isSigned);
    return high * 2 ** 32 + decodeInteger(bytes.slice(-4), false);
  }
  let value = isSigned && bytes.charCodeAt(0) >= 0x80 ? -1 : 0;
  for (let at = 0; at < bytes.length; at++) value = value * 256 + bytes.charCodeAt(at);
  return value;
}

export function encodeFloat(value: number, size: number): Bytes {
  const bytes = Buffer.allocUnsafe(size);
  if (size === 4) bytes.writeFloatBE(value);
  else bytes.writeDoubleBE(value);
  return bytes.toString('latin1');
}

export function decodeFloat(bytes: Bytes): number {
  const buffer = Buffer.from(bytes, 'latin1');
  return bytes.length === 4 ? buffer.readFloatBE() : buffer.readDoubleBE();
}
