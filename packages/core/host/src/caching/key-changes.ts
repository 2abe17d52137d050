/**
 * Fans out the store's single key-change callback to several listeners. The callback is installed
 * only while there is a listener.
 */
import { type Bytes, binaryOf } from '@cashe/codec';
import type { KeyEvent, KeyListener } from '@cashe/store';
import type { StoreView } from '../context/replica-context.js';

/**
 * Called in the middle of applying an entry, so it must not use the store. `key` is in the store's
 * encoding, which includes the database number.
 */
export type KeyChangeListener = (kind: KeyEvent, key: Bytes, isEffect: boolean) => void;

export class KeyChanges {
  readonly #store: () => StoreView<'listenToKeys'>;
  #listeners: readonly KeyChangeListener[] = [];
  readonly #tagListeners: ((tag: Bytes) => void)[] = [];

  constructor(store: () => StoreView<'listenToKeys'>) {
    this.#store = store;
  }

  get hasListeners(): boolean {
    return this.#listeners.length > 0;
  }

  /** Adds the listener if `isWanted`, and otherwise removes it. Idempotent. */
  listen(listener: KeyChangeListener, isWanted: boolean): void {
    if (this.#listeners.includes(listener) === isWanted) return;
    const others = this.#listeners.filter((other) => other !== listener);
    this.#listeners = isWanted ? [...others, listener] : others;
    this.#store().listenToKeys(this.#listeners.length > 0 ? this.#changed : undefined);
  }

  /** Reports each invalidated tag that some key has, but only while keys have a listener. */
  listenToTags(listener: (tag: Bytes) => void): void {
    this.#tagListeners.push(listener);
  }

  readonly #changed: KeyListener = (kind, { bytes, keyStart, keyEnd }, isEffect) => {
    const key = binaryOf(bytes, keyStart, keyEnd);
    if (kind === 'tag') for (const listener of this.#tagListeners) listener(key);
    else for (const listener of this.#listeners) listener(kind, key, isEffect);
  };
}
