/**
 * Notifies the work of one call when its caller has left or the node has given it up. An
 * AbortController for every call would cost more than a small read.
 */
export class Cancellation {
  isCancelled = false;
  #listeners: (() => void)[] = [];
  #subscribe: ((listener: () => void) => void) | undefined;

  /** `subscribe` registers with the frontend. It is called only if some work can be cancelled. */
  constructor(subscribe: (listener: () => void) => void) {
    this.#subscribe = subscribe;
  }

  /** Calls `listener` at once if the call is already cancelled. */
  add(listener: () => void): void {
    this.#subscribe?.(() => this.cancel());
    this.#subscribe = undefined;
    if (this.isCancelled) listener();
    else this.#listeners.push(listener);
  }

  remove(listener: () => void): void {
    this.#listeners = this.#listeners.filter((other) => other !== listener);
  }

  cancel(): void {
    this.isCancelled = true;
    for (const listener of this.#listeners.splice(0)) listener();
  }
}
