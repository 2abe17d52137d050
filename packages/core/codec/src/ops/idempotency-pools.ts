/**
 * Decides which memory an idempotency record counts against. The choice is stored in the record, so
 * it survives snapshots and migrations. See docs/internals/requests.md#idempotency-keys.
 *
 * - The allowance comes first, and lies beside the cache: deletes must work in a full cache, and
 *   moderate rates evict nothing.
 * - Records in the cache are pinned, like locks, so the planner provides their memory. Under `lru`,
 *   a 64th of the shard always stays evictable.
 * - What a write frees pays for its record, so a pop needs no free memory.
 * - `apply` uses the pools other than the allowance only for an entry of format 20, because older
 *   entries must be rejected as they were. Their records have no mark, and never count as data.
 *
 * Beyond the allowance, which shards divide by their slots, results may use this much:
 * - Those of pops, moves and other calls of consumers: nearly the whole cache, so that workers can
 *   finish a backlog.
 * - Those of up to 1 KiB: another quarter of the allowance beside the cache, and then half of the
 *   cache.
 * - Those above 1 KiB: a quarter of the cache's free or evictable memory.
 *
 * Except for the results of consumers, one principal may use 7/8 of the memory that the others are
 * not using: if they use 8 of 64 MiB, it may use 49.
 */
import type { Bytes } from '../commands/binary.js';

export const RecordPool = {
  /** Beside the cache, for any record. Before format 20 it is the only pool. */
  ALLOWANCE: 0,
  /** Beside the cache, only for small results. */
  SPARE: 1,
  /** This pool and those below count as data that cannot be evicted. */
  SMALL: 2,
  LARGE: 3,
  /** What consumers have taken from their queues. */
  CONSUMED: 4,
} as const;
export type RecordPool = (typeof RecordPool)[keyof typeof RecordPool];

export const FINGERPRINT_BYTES = 8;
const SMALL_RESULT_BYTES_MAX = 1024;

/** The records of one write, and what the write itself does to the cache. */
interface RecordDemand {
  readonly bytes: number;
  readonly resultBytes: number;
  /** Negative if the write adds data. */
  readonly freedBytes: number;
  readonly takesFromQueue: boolean;
}

interface RecordRoom {
  /** What the write's principal may still store in the pool. */
  bytesLeft(pool: RecordPool): number;
  /** What the cache can hold beside its queues, its pinned data and the keys of this write. */
  readonly cacheBytes: number;
  /** How far a write that frees memory may exceed that. */
  readonly reserveBytes: number;
}

/** Chooses the pool for records that exceed the allowance. Undefined if none has room. */
export function overflowPool(demand: RecordDemand, room: RecordRoom): RecordPool | undefined {
  const { bytes, freedBytes, resultBytes, takesFromQueue } = demand;
  const cacheBytes = room.cacheBytes + (freedBytes > 0 ? room.reserveBytes : 0);
  const fitsCache = bytes - freedBytes <= Math.max(0, cacheBytes);
  const isSmall = resultBytes <= SMALL_RESULT_BYTES_MAX;
  const isConsumed = takesFromQueue || (!isSmall && freedBytes >= resultBytes / 2);
  const pools: RecordPool[] = isSmall ? [RecordPool.SPARE, RecordPool.SMALL] : [RecordPool.LARGE];
  if (isConsumed) pools.unshift(RecordPool.CONSUMED);
  return pools.find((pool) => (fitsCache || !countsAsData(pool)) && bytes <= room.bytesLeft(pool));
}

export function countsAsData(pool: RecordPool): boolean {
  return pool >= RecordPool.SMALL;
}

/** Inserts the pool's number after the fingerprint. No result starts with such a byte. */
export function withPool(value: Bytes, pool: RecordPool): Bytes {
  if (pool === RecordPool.ALLOWANCE) return value;
  const fingerprint = value.slice(0, FINGERPRINT_BYTES);
  return fingerprint + String.fromCharCode(pool) + value.slice(FINGERPRINT_BYTES);
}

export function poolOfRecord(value: Bytes): RecordPool {
  return poolOfMark(value.charCodeAt(FINGERPRINT_BYTES));
}

export function poolOfRecordAt(bytes: Uint8Array, valueStart: number): RecordPool {
  return poolOfMark(bytes[valueStart + FINGERPRINT_BYTES]!);
}

export function resultOfRecord(value: Bytes): Bytes {
  return value.slice(FINGERPRINT_BYTES + (poolOfRecord(value) === RecordPool.ALLOWANCE ? 0 : 1));
}

function poolOfMark(mark: number): RecordPool {
  return mark <= RecordPool.CONSUMED ? (mark as RecordPool) : RecordPool.ALLOWANCE;
}
