/** What an import or a restore writes: a key, and its content in chunks ("pages"). */
import { type Bytes, type CommandArgs, FIELD_EXPIRY_MS_MAX } from '@cashe/codec';

export interface SourceKey {
  readonly key: Bytes;
  /** When the key expires, on the `performance.now()` clock. Undefined if it has no TTL. */
  readonly expiresAtMs: number | undefined;
}

/**
 * A chunk of a key's content, as the command that writes it: `name key ...items`. With
 * `isCommandPerItem`, each item is sent as a command of its own. An item of HSET may end with the
 * field's expiry, as a Unix time in ms on this machine's clock.
 */
export interface Page {
  readonly name: string;
  readonly items: readonly (readonly Bytes[])[];
  readonly isCommandPerItem?: true;
}

export function bytesOf(item: readonly Bytes[]): number {
  return item.reduce((sum, { length }) => sum + length, 0);
}

/** Returns when an item of the page expires, or Infinity. */
export function expiryOfItem({ name }: Page, item: readonly Bytes[]): number {
  return Number((name === 'HSET' && item[2]) || Infinity);
}

/** Leaves room for the cluster's clock to be ahead of this machine's. */
export const EXPIRY_MS_MAX: number = FIELD_EXPIRY_MS_MAX - 86_400_000;

/** Returns the commands that write the page at the Unix time `nowMs`. */
export function commandsOf(page: Page, key: Bytes, nowMs: number): CommandArgs[] {
  const { name, items, isCommandPerItem } = page;
  if (isCommandPerItem) return items.map((item) => [name, key, ...item]);
  const commands: CommandArgs[] = [];
  const lasting = [name, key];
  for (const item of items) {
    const atMs = expiryOfItem(page, item);
    if (atMs === Infinity) lasting.push(...item);
    else {
      const ttlMs = Math.min(atMs, EXPIRY_MS_MAX) - nowMs;
      commands.push(['HSETEX', key, 'PX', String(ttlMs), 'FIELDS', '1', item[0]!, item[1]!]);
    }
  }
  return lasting.length > 2 ? [lasting, ...commands] : commands;
}

/** The reason why a key is not imported. */
export class Skip extends Error {
  override readonly name = 'Skip';
}

export const PAGE_ITEMS_MAX = 1000;
export const PAGE_BYTES: number = 256 * 1024;

export const TOO_LARGE = 'a value or element is too large';
/** No command creates an empty stream, so an entry is added and trimmed at once. */
export const EMPTY_STREAM: Page = { name: 'XADD', items: [['MAXLEN', '0', '0-1', 'field', '']] };

const STREAM_ID_MAX = '18446744073709551615-18446744073709551615';

/** Sets the last ID and the counters of a stream, after its entries. */
export function streamStatePage(lastId: Bytes, entriesAdded: Bytes, maxDeletedId: Bytes): Page {
  // One XSETID cannot set a last ID below the greatest deleted ID, but a stream can have one.
  const counters = [STREAM_ID_MAX, 'ENTRIESADDED', entriesAdded, 'MAXDELETEDID', maxDeletedId];
  return { name: 'XSETID', items: [counters, [lastId]], isCommandPerItem: true };
}
