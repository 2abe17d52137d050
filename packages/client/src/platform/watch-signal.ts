/**
 * Node.js warns when a signal has more than ten listeners, and an application may pass one signal
 * to any number of calls. The limit is the application's, so all calls share one listener.
 */

/** Exists only while it has callbacks, and is the signal's listener for that time. */
class Watchers {
  readonly callbacks = new Set<() => void>();
  readonly listener = (): void => {
    for (const callback of [...this.callbacks]) {
      try {
        // An earlier callback may have cancelled this one.
        if (this.callbacks.has(callback)) callback();
      } catch (error) {
        // As with separate listeners, the error is uncaught, and the others still run.
        process.nextTick(() => {
          throw error;
        });
      }
    }
  };
}

const watchersOf = new WeakMap<AbortSignal, Watchers>();

/**
 * Calls `onAbort` when the signal is aborted, but not if it already is. Returns a function that
 * stops watching, which may be called repeatedly.
 */
export function watchSignal(signal: AbortSignal, onAbort: () => void): () => void {
  const watchers = watchersOf.get(signal) ?? new Watchers();
  if (watchers.callbacks.size === 0) {
    watchersOf.set(signal, watchers);
    signal.addEventListener('abort', watchers.listener);
  }
  const unwatch = (): void => {
    if (!watchers.callbacks.delete(callback) || watchers.callbacks.size > 0) return;
    watchersOf.delete(signal);
    signal.removeEventListener('abort', watchers.listener);
  };
  const callback = (): void => {
    unwatch();
    onAbort();
  };
  watchers.callbacks.add(callback);
  return unwatch;
}
