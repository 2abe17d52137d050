/**
 * Caches the decoded form of entries received from peers. Entries are decoded on arrival, because
 * an undecodable entry in the log would crash the node now and on every restart. Apply reuses the
 * result. The decoded form is several times larger than the data and may wait long for a commit, so
 * only the newest entries keep it. Apply decodes the others again.
 */
import type { Entry } from '@cashe/raft';
import type { DecodedEntry } from '@cashe/store';

export interface ReceivedEntry extends Entry {
  /** Set on a normal entry until it is applied or evicted by newer entries. */
  decoded: DecodedEntry | undefined;
}

/**
 * Size limit of the cache, in cost units: each op and each 64 bytes of data cost 1. That is about
 * 10 MB, or 250 ms of entries at full load.
 */
const KEPT_MAX = 65_536;
/** The array is compacted after this many entries have been evicted. */
const DROPPED_SLOTS_MAX = 1024;

interface Kept {
  readonly entry: ReceivedEntry;
  readonly cost: number;
}

/** A FIFO of the entries whose decoded form is cached. */
export class DecodedEntries {
  /** In arrival order. Slots before `#head` have been evicted. */
  #kept: (Kept | undefined)[] = [];
  #head = 0;
  #cost = 0;

  keep(entries: readonly Entry[]): void {
    for (const entry of entries) {
      if (!isReceived(entry) || entry.decoded === undefined) continue;
      const cost = costOf(entry, entry.decoded);
      this.#kept.push({ entry, cost });
      this.#cost += cost;
    }
    while (this.#cost > KEPT_MAX) this.#dropOldest();
    if (this.#head < DROPPED_SLOTS_MAX) return;
    this.#kept = this.#kept.slice(this.#head);
    this.#head = 0;
  }

  #dropOldest(): void {
    const oldest = this.#kept[this.#head];
    if (oldest === undefined) return;
    oldest.entry.decoded = undefined;
    this.#cost -= oldest.cost;
    this.#kept[this.#head] = undefined;
    this.#head += 1;
  }
}

/** Returns the entry's cached decoded form, if it still has one. */
export function peekDecoded(entry: Entry): DecodedEntry | undefined {
  return isReceived(entry) ? entry.decoded : undefined;
}

/** Removes and returns the entry's cached decoded form, if it still has one. */
export function takeDecoded(entry: Entry): DecodedEntry | undefined {
  if (!isReceived(entry)) return undefined;
  const { decoded } = entry;
  entry.decoded = undefined;
  return decoded;
}

/** False for entries that this node proposed or read from its own log. */
function isReceived(entry: Entry): entry is ReceivedEntry {
  return 'decoded' in entry;
}

function costOf({ data }: Entry, { payload, ops }: DecodedEntry): number {
  let cost = 1 + (data.length >> 6) + payload.header.recencyHints.length;
  for (const batch of ops) cost += batch.length;
  return cost;
}
