import { useEffect, useState } from 'preact/hooks';

interface Loaded<Value> {
  /** The previous value stays until the next one arrives. */
  readonly value?: Value | undefined;
  readonly error?: unknown;
  readonly isLoading: boolean;
}

/**
 * Runs `load` whenever `inputs` change, and aborts the previous run. A long run can publish
 * intermediate values through `show`.
 */
export function useLoad<Value>(
  load: (signal: AbortSignal, show: (value: Value) => void) => Promise<Value>,
  inputs: readonly unknown[],
): Loaded<Value> {
  const [state, setState] = useState<Loaded<Value>>({ isLoading: true });
  useEffect(() => {
    const run = new AbortController();
    const update = (next: Loaded<Value>): void => {
      if (!run.signal.aborted) setState(next);
    };
    setState(({ value }) => ({ value, isLoading: true }));
    load(run.signal, (value) => update({ value, isLoading: true })).then(
      (value) => update({ value, isLoading: false }),
      (error: unknown) => update({ error, isLoading: false }),
    );
    return () => run.abort();
  }, inputs);
  return state;
}
