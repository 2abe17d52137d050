/**
 * Checks that the writes of a round fit beside the keys that cannot be evicted. `apply` cannot
 * reject them any more. See docs/internals.md#eviction.
 */
import type { Bytes, KeyView } from '@cashe/codec';
import type { Footprint, Overlay, Savepoint } from './overlay.js';

const OUT_OF_MEMORY = "OOM command not allowed when used memory > 'maxmemory'.";
const NOTHING_TO_EVICT = `${OUT_OF_MEMORY} Keys without a TTL fill the cache (volatile-lru).`;

interface Growth {
  /** What the writes add to the keys that cannot be evicted. */
  bytes: number;
  entries: number;
  /** The largest evictable key that has grown. The others may be evicted to make room for it. */
  evictableBytes: number;
  evictableEntries: number;
}

export class MemoryRoom {
  readonly #overlay: Overlay;
  #bytesLeft: number;
  #entriesLeft: number;

  constructor(overlay: Overlay) {
    this.#overlay = overlay;
    this.#bytesLeft = overlay.view.bytesLeft;
    this.#entriesLeft = overlay.view.entriesLeft;
  }

  /** Reserves the memory for the writes since the savepoint, or returns the error reply's text. */
  reserve(savepoint: Savepoint): Bytes | undefined {
    const overlay = this.#overlay;
    if (this.#bytesLeft === Number.POSITIVE_INFINITY) return undefined;
    if (overlay.effects.length === savepoint.effectBytes) return undefined;
    const { view } = overlay;
    const growth = { bytes: 0, entries: 0, evictableBytes: 0, evictableEntries: 0 };
    // The memory that a flush frees is not counted, because the store reclaims it gradually.
    const tagBytes = overlay.forEachChange(savepoint, (key, before, after) =>
      count(growth, view, key, before, after),
    );
    const { entries } = growth;
    const bytes = growth.bytes + tagBytes;
    if (
      bytes + growth.evictableBytes > Math.max(0, this.#bytesLeft) ||
      entries + growth.evictableEntries > Math.max(0, this.#entriesLeft)
    ) {
      return view.evictsOnlyTtls ? NOTHING_TO_EVICT : OUT_OF_MEMORY;
    }
    this.#bytesLeft -= bytes;
    this.#entriesLeft -= entries;
    return undefined;
  }
}

function count(
  growth: Growth,
  view: KeyView,
  key: Bytes,
  before: Footprint | undefined,
  after: Footprint | undefined,
): void {
  const { evictsOnlyTtls } = view;
  if (before !== undefined && !(evictsOnlyTtls && before.expireAtMs > 0)) {
    growth.bytes -= view.chargeOf(key, before.dataBytes, false);
    growth.entries--;
  }
  if (after === undefined) return;
  // Count the overhead of a TTL only for a new key, so that EXPIRE works in a full cache, as the
  // `touch` op does.
  const bytes = view.chargeOf(key, after.dataBytes, before === undefined && after.expireAtMs > 0);
  if (!evictsOnlyTtls || after.expireAtMs === 0) {
    growth.bytes += bytes;
    growth.entries++;
  } else if (before === undefined || after.dataBytes > before.dataBytes) {
    const withTtl = view.chargeOf(key, after.dataBytes, true);
    growth.evictableBytes = Math.max(growth.evictableBytes, withTtl);
    growth.evictableEntries = 1;
  }
}
