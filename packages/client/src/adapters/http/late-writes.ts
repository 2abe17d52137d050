/**
 * Notices a handler that starts a write and responds without waiting for it. Its run has ended when
 * the write reaches the database's pool, so the response may already be stored. A hit would skip
 * the write, so the response is removed, and those of its key stay private for a while.
 */
import { nextTurn } from '../../core/real-timers.js';
import { asHandler } from './contexts.js';
import { digestOf } from './stored-response.js';

/** A later write is taken for that of a timer or a socket, which keeps the handler's context. */
const DELAY_MS_MAX = 10_000;
/** A key stays private for this long after its last late write. */
const PRIVATE_MS = 60_000;
/** Beyond this many keys, the oldest is forgotten. */
const KEYS_MAX = 10_000;

export class LateWrites {
  /** Pending for one iteration of the event loop after a response. Most late writes begin in it. */
  settled: Promise<void> | undefined;
  readonly #untilMs = new Map<string, number>();

  has(key: string): boolean {
    return this.#untilMs.size > 0 && performance.now() < (this.#untilMs.get(digestOf(key)) ?? 0);
  }

  /** Runs a handler. Calls `onFirst` if it writes late, and its key was not known for that. */
  watch<T>(key: string, outcome: Promise<unknown>, handler: () => T, onFirst: () => void): T {
    let endMs = Number.POSITIVE_INFINITY;
    void outcome.then(() => {
      endMs = performance.now();
      const settled = nextTurn().then(() => {
        if (this.settled === settled) this.settled = undefined;
      });
      this.settled = settled;
    });
    const onWrite = (): void => {
      if (performance.now() - endMs > DELAY_MS_MAX) return;
      const isKnown = this.has(key);
      this.#untilMs.set(digestOf(key), performance.now() + PRIVATE_MS);
      if (this.#untilMs.size > KEYS_MAX) this.#untilMs.delete(this.#untilMs.keys().next().value!);
      if (!isKnown) onFirst();
    };
    return asHandler(onWrite, handler);
  }
}
