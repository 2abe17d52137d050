/** The slots of a Redis Cluster, which are unrelated to those of Cashe. */
import type { Bytes } from './binary.js';

export const REDIS_SLOT_COUNT = 16_384;

/** Redis's slot of a key: the CRC-16/XMODEM of its hash tag, or of the whole key. */
export function redisSlotOf(key: Bytes): number {
  const open = key.indexOf('{');
  const close = open < 0 ? -1 : key.indexOf('}', open);
  const hashed = close > open + 1 ? key.slice(open + 1, close) : key;
  let crc = 0;
  for (let at = 0; at < hashed.length; at++) {
    let mixed = (crc >> 8) ^ hashed.charCodeAt(at);
    mixed ^= mixed >> 4;
    crc = ((crc << 8) ^ (mixed << 12) ^ (mixed << 5) ^ mixed) & 0xffff;
  }
  return crc % REDIS_SLOT_COUNT;
}
