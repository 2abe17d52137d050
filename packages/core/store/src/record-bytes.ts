/**
 * The bytes that entries are charged against `bytesMax`. The formula approximates real memory use
 * but depends only on replicated state, so replicas evict identically on every platform.
 */
import type { Settings } from '@cashe/codec';

/** Per-entry overhead in older clusters, whose `entryBytes` setting is 0. */
export const LEGACY_ENTRY_BYTES = 64;
/**
 * Measured extra overhead of an entry with a TTL. It affects eviction, so changing it requires a
 * new log format.
 */
export const TTL_BYTES = 28;

type Counting = Pick<Settings, 'entryBytes'>;

/** Returns the bytes charged for one entry. `dataBytes` is the size of its key and value. */
export function recordBytes(settings: Counting, dataBytes: number, hasTtl: boolean): number {
  return countedBytes(settings, dataBytes, 1, hasTtl ? 1 : 0);
}

/** Returns the bytes charged for `entries` entries, of which `ttls` have a TTL. */
export function countedBytes(
  { entryBytes }: Counting,
  dataBytes: number,
  entries: number,
  ttls: number,
): number {
  if (entryBytes === 0) return dataBytes + LEGACY_ENTRY_BYTES * entries;
  return dataBytes + entryBytes * entries + TTL_BYTES * ttls;
}
