/**
 * What `bytesMax` counts (R18): close to the memory that is really used, and from replicated state
 * alone, so that all replicas evict the same whatever a platform spends.
 */
import type { Settings } from '@cashe/codec';

/** Of an entry beside key and value in clusters that do not say `entryBytes`: older ones. */
export const LEGACY_ENTRY_BYTES = 64;
/** What a time to live takes beside that; measured, and fixed by the format of `entryBytes`. */
export const TTL_BYTES = 28;

type Counting = Pick<Settings, 'entryBytes'>;

/** Of one entry; `dataBytes` are those of its key and value. */
export function recordBytes(settings: Counting, dataBytes: number, hasTtl: boolean): number {
  return countedBytes(settings, dataBytes, 1, hasTtl ? 1 : 0);
}

/** Of so many entries, of which `ttls` have a time to live. */
export function countedBytes(
  { entryBytes }: Counting,
  dataBytes: number,
  entries: number,
  ttls: number,
): number {
  if (entryBytes === 0) return dataBytes + LEGACY_ENTRY_BYTES * entries;
  return dataBytes + entryBytes * entries + TTL_BYTES * ttls;
}
