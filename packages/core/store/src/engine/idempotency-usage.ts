/**
 * Counts the memory of idempotency records by pool and principal. See
 * docs/internals/requests.md#idempotency-keys.
 */
import {
  type Bytes,
  binaryOf,
  countsAsData,
  IDEMPOTENCY_PREFIX_BYTES,
  idempotencyCharge,
  idempotencyOwner,
  poolOfRecordAt,
  RecordPool,
  type Settings,
} from '@cashe/codec';
import type { Capacity } from './capacity.js';
import type { Item } from './pages.js';

const { ALLOWANCE, CONSUMED, LARGE, SMALL, SPARE } = RecordPool;
/** One principal may use this part of what the others have left. */
const PRINCIPAL_PART = 7 / 8;

export class IdempotencyUsage {
  count = 0;
  bytes = 0;
  readonly #capacity: Capacity;
  readonly #pools = Object.values(RecordPool).map(() => ({
    bytes: 0,
    byOwner: new Map<Bytes, number>(),
  }));
  #allowanceBytes = 0;
  #shareBytes = 0;
  #nodeBytes = 0;

  constructor(capacity: Capacity) {
    this.#capacity = capacity;
  }

  /** `share` is the shard's part of the limits by its slots, which no loan of memory changes. */
  setLimits(share: Settings, node: Settings): void {
    this.#allowanceBytes = Math.max(share.sessionBytesMax, share.bytesMax / 16);
    this.#shareBytes = share.bytesMax;
    this.#nodeBytes = node.bytesMax;
  }

  /** How near the shard is to rejecting some kind of result, from 0 to 1. */
  get fullness(): number {
    const cacheBytes = this.#capacity.roomForRecords;
    const fullnessOf = (...pools: RecordPool[]): number => {
      let [used, left] = [0, 0];
      for (const pool of pools) {
        const { bytes } = this.#pools[pool]!;
        const roomBytes = pool === SMALL ? cacheBytes : Number.POSITIVE_INFINITY;
        used += bytes;
        left += Math.max(0, Math.min(this.#leftBeside(pool, bytes), roomBytes));
      }
      return used === 0 ? 0 : used / (used + left);
    };
    const small = fullnessOf(ALLOWANCE, SPARE, SMALL);
    return Math.max(small, fullnessOf(ALLOWANCE, LARGE), fullnessOf(CONSUMED));
  }

  change({ bytes, keyStart, keyEnd, valueStart, valueEnd }: Item, by: 1 | -1): void {
    const owner = idempotencyOwner(binaryOf(bytes, keyStart, keyStart + IDEMPOTENCY_PREFIX_BYTES));
    const added = by * idempotencyCharge(keyEnd - keyStart + valueEnd - valueStart);
    const pool = poolOfRecordAt(bytes, valueStart);
    const usage = this.#pools[pool]!;
    const owned = (usage.byOwner.get(owner) ?? 0) + added;
    if (owned === 0) usage.byOwner.delete(owner);
    else usage.byOwner.set(owner, owned);
    usage.bytes += added;
    this.count += by;
    this.bytes += added;
    if (countsAsData(pool)) this.#capacity.addRecordBytes(added);
  }

  /** What the principal of this record may still store in the pool. */
  bytesLeft(key: Bytes, pool: RecordPool): number {
    return this.#leftBeside(pool, this.#pools[pool]!.byOwner.get(idempotencyOwner(key)) ?? 0);
  }

  #leftBeside(pool: RecordPool, ownedBytes: number): number {
    const othersBytes = this.#pools[pool]!.bytes - ownedBytes;
    // One principal's backlog may fill the cache.
    const part = pool === CONSUMED ? 1 : PRINCIPAL_PART;
    return (this.#limitOf(pool) - othersBytes) * part - ownedBytes;
  }

  /** `apply` uses these limits, so changing one requires a new log format. */
  #limitOf(pool: RecordPool): number {
    const shardBytes = Math.max(this.#shareBytes, this.#capacity.settings.bytesMax);
    switch (pool) {
      case ALLOWANCE:
        return this.#allowanceBytes;
      case SPARE:
        return this.#allowanceBytes / 4;
      case SMALL:
        return shardBytes / 2;
      case LARGE:
        return (this.#capacity.roomForRecords + this.#pools[LARGE]!.bytes) / 4;
      case CONSUMED:
        return this.#nodeBytes * (31 / 32);
    }
  }
}
