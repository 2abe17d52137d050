/**
 * How a hash stores the TTLs of its fields. Commands write these elements, and the store deletes
 * them once they have expired. See docs/internals/store.md#field-ttls.
 *
 * | Element                    | Value                                      |
 * |----------------------------|--------------------------------------------|
 * | HASH_CLOCK                 | the hash's time minus cluster time, in ms  |
 * | field                      | the value of a field without a TTL         |
 * | EXPIRING_FIELD, field      | expiry, value                              |
 * | BY_EXPIRY, expiry, field   | empty                                      |
 *
 * Expiries are in the hash's own time, so a move to another shard changes only HASH_CLOCK.
 *
 * The expiry is stored with the field's value, so that backups and exports read a hash in one pass.
 * The index by expiry lets commands count the expired fields in logarithmic time. A hash without
 * field TTLs has neither a clock nor an index.
 */
import type { Bytes } from './binary.js';
import type { ReadonlyOrderedMap } from './key-view.js';

/** A hash has this element only while some field has a TTL. */
export const HASH_CLOCK: Bytes = '';
export const EXPIRING_FIELD: Bytes = '\x80';
export const BY_EXPIRY: Bytes = '\x81';
export const EXPIRY_BYTES = 6;
/** The latest expiry that Redis accepts for a field, as a Unix time. */
export const FIELD_EXPIRY_MS_MAX: number = 2 ** 46 - 1;

/** Returns the time in big-endian order. */
export function encodeExpiry(timeMs: number): Bytes {
  const time = Math.max(0, Math.min(timeMs, 2 ** (8 * EXPIRY_BYTES) - 1));
  return threeBytes(Math.floor(time / 2 ** 24)) + threeBytes(time % 2 ** 24);
}

function threeBytes(value: number): Bytes {
  return String.fromCharCode(value >>> 16, (value >>> 8) & 255, value & 255);
}

export function decodeExpiry(bytes: Bytes, start: number): number {
  let timeMs = 0;
  for (let at = 0; at < EXPIRY_BYTES; at++)
    timeMs = timeMs * 256 + (bytes.charCodeAt(start + at) | 0);
  return timeMs;
}

/** Returns the hash's time minus cluster time, or undefined if no field has a TTL. */
export function clockOffsetOf(hash: ReadonlyOrderedMap): number | undefined {
  const offset = hash.get(HASH_CLOCK);
  return offset === undefined ? undefined : Number(offset) || 0;
}

/** The rank at which the index by expiry starts listing fields that outlive `hashTimeMs`. */
export function firstUnexpired(hash: ReadonlyOrderedMap, hashTimeMs: number): number {
  return hash.rank(BY_EXPIRY + encodeExpiry(hashTimeMs + 1));
}

/** Returns the field to which an element of the index by expiry refers. */
export function indexedField(element: Bytes): Bytes {
  return element.slice(BY_EXPIRY.length + EXPIRY_BYTES);
}
