/**
 * Detects removals that watchers would miss during a slot migration. If a key expires, is evicted
 * or is invalidated in a group that does not serve its slot at that moment, that group emits no
 * change event. The key's watchers then get a gap event. This state is not replicated.
 */
import { decodeMovedKeys, type KeySpan } from '@cashe/codec';
import type { ChangeObserver } from '../types.js';
import type { SlotTable } from './slot-table.js';

/** Maximum removed keys to track. Beyond that, all watchers get a gap event. */
const KEYS_MAX = 4096;

export class LostCopies {
  readonly #slots: SlotTable;
  readonly #observer: ChangeObserver;
  /**
   * Imported keys that this group has removed, and that the source group has not resent or deleted
   * since.
   */
  readonly #keys = new Map<string, KeySpan>();
  /** Whether other keys may have been removed too, so that all watchers get a gap event. */
  #isIncomplete: boolean;

  constructor(slots: SlotTable, observer: ChangeObserver) {
    this.#slots = slots;
    this.#observer = observer;
    // Nobody has tracked the keys that arrived before the first watcher.
    this.#isIncomplete = (slots.state.taking?.portions ?? 0) > 0;
  }

  /**
   * Called when a key in a slot that this group does not serve expires, is evicted or is
   * invalidated.
   */
  removed(key: KeySpan): void {
    if (this.#slots.gives(key)) this.#observer.missed?.(key);
    if (!this.#slots.takes(key)) return;
    if (this.#keys.size >= KEYS_MAX) {
      this.#isIncomplete = true;
      return;
    }
    const bytes = new Uint8Array(key.bytes.subarray(key.keyStart, key.keyEnd));
    this.#keys.set(idOf(key), { bytes, keyStart: 0, keyEnd: bytes.length });
  }

  /**
   * Called before a chunk is imported. Stops tracking its keys, because the source group has
   * rewritten or removed them and has reported that to watchers.
   */
  importing(encoded: Uint8Array): void {
    if (this.#keys.size === 0) return;
    const { gone, keys } = decodeMovedKeys(encoded);
    const replaced = keys.filter((key) => !key.isEdit);
    for (const key of [...gone, ...replaced]) this.#keys.delete(idOf(key));
  }

  /**
   * Called when the import ends. If it was committed (`isOpen`), tells the watchers of the tracked
   * keys that they have missed a change.
   */
  ended(isOpen: boolean): void {
    if (isOpen && this.#isIncomplete) this.#observer.missed?.(undefined);
    else if (isOpen) for (const key of this.#keys.values()) this.#observer.missed?.(key);
    this.#keys.clear();
    this.#isIncomplete = false;
  }
}

function idOf({ bytes, keyStart, keyEnd }: KeySpan): string {
  return String.fromCharCode(...bytes.subarray(keyStart, keyEnd));
}
