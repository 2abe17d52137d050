/** What an import or a restore writes: a key, and its content in chunks ("pages"). */
import type { Bytes } from '@cashe/codec';

export interface SourceKey {
  readonly key: Bytes;
  /** When the key expires, on the `performance.now()` clock. Undefined if it has no TTL. */
  readonly expiresAtMs: number | undefined;
}

/**
 * A chunk of a key's content, as the command that writes it: `name key ...items`. With
 * `isCommandPerItem`, each item is sent as a command of its own.
 */
export interface Page {
  readonly name: string;
  readonly items: readonly (readonly Bytes[])[];
  readonly isCommandPerItem?: true;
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
