/** Shares the store's key-change hook, which is installed only while something listens. */
import { type Bytes, binaryOf } from '@cashe/codec';
import type { KeyEvent, KeyListener, StateMachine } from '@cashe/store';

/** Called while an entry is being applied, so it must not use the store. `key` is a stored key. */
export type KeyChangeListener = (kind: KeyEvent, key: Bytes, isEffect: boolean) => void;

export class KeyChanges {
  readonly #store: () => StateMachine;
  #listeners: readonly KeyChangeListener[] = [];

  constructor(store: () => StateMachine) {
    this.#store = store;
  }

  /** Adds or removes a listener. Does nothing if it is already in that state. */
  listen(listener: KeyChangeListener, isWanted: boolean): void {
    if (this.#listeners.includes(listener) === isWanted) return;
    const others = this.#listeners.filter((other) => other !== listener);
    this.#listeners = isWanted ? [...others, listener] : others;
    this.#store().listenToKeys(this.#listeners.length > 0 ? this.#changed : undefined);
  }

  readonly #changed: KeyListener = (kind, { bytes, keyStart, keyEnd }, isEffect) => {
    const key = kind === 'flush' ? '' : binaryOf(bytes, keyStart, keyEnd);
    for (const listener of this.#listeners) listener(kind, key, isEffect);
  };
}
