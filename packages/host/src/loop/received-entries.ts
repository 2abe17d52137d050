/**
 * Entries of peers, whose data is decoded where it arrives: what cannot be applied must not get
 * into the log, where it would end this node now and at every start (R12). Apply takes the decoded
 * form, so that no entry is decoded twice. It is several times as large as the data and may have to
 * wait for a commit, so only that of the newest entries is kept; apply decodes the others again.
 */
import type { Entry } from '@cashe/raft';
import type { DecodedEntry } from '@cashe/store';

export interface ReceivedEntry extends Entry {
  /** Of a normal entry, until it is applied or too many came after it. */
  decoded: DecodedEntry | undefined;
}

/** In ops, and in 64 bytes of data: some 10 MB, and at full load a quarter of a second. */
const KEPT_MAX = 65_536;
/** Slots of entries that were let go, before the array is cut. */
const DROPPED_SLOTS_MAX = 1024;

interface Kept {
  readonly entry: ReceivedEntry;
  readonly cost: number;
}

/** The entries whose decoded form is kept. */
export class DecodedEntries {
  /** In the order in which they came; those before `#head` have been let go. */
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

/** What was decoded when the entry arrived, if that is still there; for the one who applies it. */
export function takeDecoded(entry: Entry): DecodedEntry | undefined {
  if (!isReceived(entry)) return undefined;
  const { decoded } = entry;
  entry.decoded = undefined;
  return decoded;
}

/** Those of this node itself, and those read from its log, are not. */
function isReceived(entry: Entry): entry is ReceivedEntry {
  return 'decoded' in entry;
}

function costOf({ data }: Entry, { payload, ops }: DecodedEntry): number {
  let cost = 1 + (data.length >> 6) + payload.header.recencyHints.length;
  for (const batch of ops) cost += batch.length;
  return cost;
}
