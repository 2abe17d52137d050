import { setMaxListeners } from 'node:events';
import { watchSignal } from '../api/callers.js';

/** Gives `run` a copy of the signal for many listeners. Node.js warns about more than ten. */
export function withSharedSignal<T>(
  signal: AbortSignal | undefined,
  run: (shared: AbortSignal | undefined) => Promise<T>,
): Promise<T> {
  if (signal === undefined) return run(undefined);
  const copy = new AbortController();
  setMaxListeners(0, copy.signal);
  return run(copy.signal).finally(watchSignal(signal, () => copy.abort(signal.reason)));
}
