/**
 * Detects removals that watchers would miss during a slot migration. A key that expires, is evicted
 * or is invalidated while neither group serves its slot appears in neither group's changes, so its
 * watchers get a gap. This state is local to a replica and is not replicated.
 */
import { decodeMovedKeys, type KeySpan } from '@cashe/codec';
import type { ChangeObserver } from '../types.js';
import type { SlotTable } from './slot-table.js';

/** Beyond this many, every watched range gets a gap. */
const KEYS_MAX = 4096;

export class LostCopies {
  readonly #slots: SlotTable;
  readonly #observer: ChangeObserver;
  /** Imported copies that were removed here, and that the source has not mentioned since. */
  readonly #keys = new Map<string, KeySpan>();
  #hasOverflowed = false;

  constructor(slots: SlotTable, observer: ChangeObserver) {
    this.#slots = slots;
    this.#observer = observer;
  }

  /** A key of a slot that this group does not serve has expired, or was evicted or invalidated. */
  removed(key: KeySpan): void {
    if (this.#slots.gives(key)) this.#observer.missed?.(key);
    if (!this.#slots.takes(key)) return;
    if (this.#keys.size >= KEYS_MAX) {
      this.#hasOverflowed = true;
      return;
    }
    const bytes = new Uint8Array(key.bytes.subarray(key.keyStart, key.keyEnd));
    this.#keys.set(idOf(key), { bytes, keyStart: 0, keyEnd: bytes.length });
  }

  /** A batch of keys is about to be imported. The source has rewritten or removed these itself. */
  importing(encoded: Uint8Array): void {
    if (this.#keys.size === 0) return;
    const { gone, keys } = decodeMovedKeys(encoded);
    for (const key of [...gone, ...keys]) this.#keys.delete(idOf(key));
  }

  /** The import is over; `isOpen`: this group serves the slots now. */
  ended(isOpen: boolean): void {
    if (isOpen && this.#hasOverflowed) this.#observer.missed?.(undefined);
    else if (isOpen) for (const key of this.#keys.values()) this.#observer.missed?.(key);
    this.#keys.clear();
    this.#hasOverflowed = false;
  }
}

function idOf({ bytes, keyStart, keyEnd }: KeySpan): string {
  return String.fromCharCode(...bytes.subarray(keyStart, keyEnd));
}
