/** The limits on a written value's size and expiry. */
import { type Bytes, INTEGER_MAX, type StoredValue } from '@cashe/codec';
import { CommandError, LimitError } from '../errors.js';
import type { Environment } from './environment.js';
import type { Overlay } from './overlay.js';

export function expiryAfter({ view }: Overlay, ttlMs: number): number {
  return ttlMs === 0 ? 0 : Math.min(view.nowMs + ttlMs, INTEGER_MAX);
}

export function checkSize(
  bytes: number,
  environment: Environment,
  overheadBytes: number = 0,
): void {
  const bytesMax = environment.valueBytesMax + overheadBytes;
  if (bytes <= bytesMax) return;
  const limit = `${bytesMax} bytes (cache.max_value_bytes)`;
  throw new CommandError(`ERR string exceeds maximum allowed size of ${limit}`);
}

export const KEY_TOO_LARGE =
  "OOM the key would be larger than its shard's memory (cache.max_bytes)";

/**
 * Rejects a value that alone exceeds the shard's memory limit, unless it is smaller than the key's
 * value in the store. It would evict every other key, and then itself.
 */
export function checkCharge(
  { borrowableBytes, view }: Overlay,
  key: Bytes,
  value: StoredValue,
  tagBytes = 0,
): void {
  // `MemoryRoom` decides who may use the reserve, and asks for a larger budget.
  const chargeMax = view.chargeMax + view.reserveBytes + borrowableBytes;
  if (view.chargeOf(key, value.dataBytes + tagBytes, value.expireAtMs > 0) <= chargeMax) return;
  const stored = view.lookup(key, false);
  if (stored !== undefined && value.dataBytes < stored.dataBytes) return;
  throw new LimitError(KEY_TOO_LARGE);
}
