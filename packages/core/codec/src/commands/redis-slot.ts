/** The slots of a Redis Cluster. With `cluster.slot_hash: redis`, 16 of them are one of Cashe's. */
import type { Bytes } from './binary.js';

export const REDIS_SLOT_COUNT = 16_384;
/** Shifts a Redis slot to Cashe's slot. */
export const REDIS_SLOT_SHIFT = 4;

/** Redis's slot of a key: the CRC-16/XMODEM of its hash tag, or of the whole key. */
export function redisSlotOf(key: Bytes): number {
  const open = key.indexOf('{');
  const close = open < 0 ? -1 : key.indexOf('}', open);
  const hashed = close > open + 1 ? key.slice(open + 1, close) : key;
  let crc = 0;
  for (let at = 0; at < hashed.length; at++) crc = withByte(crc, hashed.charCodeAt(at));
  return crc % REDIS_SLOT_COUNT;
}

/** Like `redisSlotOf`, for the hashed part of a key. */
export function redisSlotOfTagAt(bytes: Uint8Array, start: number, end: number): number {
  let crc = 0;
  for (let at = start; at < end; at++) crc = withByte(crc, bytes[at]!);
  return crc % REDIS_SLOT_COUNT;
}

function withByte(crc: number, byte: number): number {
  let mixed = (crc >> 8) ^ byte;
  mixed ^= mixed >> 4;
  return ((crc << 8) ^ (mixed << 12) ^ (mixed << 5) ^ mixed) & 0xffff;
}
