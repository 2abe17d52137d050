/** Encodes a hash with field TTLs. Redis and Valkey do not read each other's encoding. */
import type { Bytes } from '@cashe/codec';
import { rdbLength, rdbString } from './payload.js';
import { timeOf } from './write-stream.js';

/** The RDB version of Redis 7.4. */
export const FIELD_TTLS_VERSION = 12;

/** `ttlMs` counts from the time that precedes the hash's fields. Infinity means no TTL. */
export function redisField(name: Bytes, value: Bytes, ttlMs: number): Bytes {
  return rdbLength(ttlMs === Infinity ? 0 : ttlMs + 1) + rdbString(name) + rdbString(value);
}

export function valkeyField(name: Bytes, value: Bytes, expiresAtMs: number): Bytes {
  const expiry = expiresAtMs === Infinity ? '\xff'.repeat(8) : timeOf(expiresAtMs);
  return rdbString(name) + rdbString(value) + expiry;
}
