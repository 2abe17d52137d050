/**
 * Counts the memory of idempotency records. They are stored like keys, but have a limit of their
 * own, so they evict nothing and a full cache still has room for them.
 */
import {
  type Bytes,
  binaryOf,
  IDEMPOTENCY_PREFIX_BYTES,
  idempotencyCharge,
  idempotencyOwner,
  type Settings,
} from '@cashe/codec';
import type { Item } from './pages.js';

/** The limit is `sessions.bytes_max`, or this part of the cache's if that is more. */
const CACHE_PART = 1 / 16;
/** One principal may use this part of what the others have left. */
const PRINCIPAL_PART = 7 / 8;

export class IdempotencyUsage {
  count = 0;
  bytes = 0;
  readonly #byOwner = new Map<Bytes, number>();
  #bytesMax = 0;

  /** Takes the shard's part of the limits by its slots, which no loan of memory changes. */
  setLimit({ bytesMax, sessionBytesMax }: Settings): void {
    this.#bytesMax = Math.max(sessionBytesMax, bytesMax * CACHE_PART);
  }

  change({ bytes, keyStart, keyEnd, valueStart, valueEnd }: Item, by: 1 | -1): void {
    const owner = idempotencyOwner(binaryOf(bytes, keyStart, keyStart + IDEMPOTENCY_PREFIX_BYTES));
    const added = by * idempotencyCharge(keyEnd - keyStart + valueEnd - valueStart);
    const owned = (this.#byOwner.get(owner) ?? 0) + added;
    if (owned === 0) this.#byOwner.delete(owner);
    else this.#byOwner.set(owner, owned);
    this.count += by;
    this.bytes += added;
  }

  /** What the principal of this record may still store. */
  bytesLeft(key: Bytes): number {
    const owned = this.#byOwner.get(idempotencyOwner(key)) ?? 0;
    return (this.#bytesMax - (this.bytes - owned)) * PRINCIPAL_PART - owned;
  }
}
