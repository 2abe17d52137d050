/** Two ways to schedule work on the event loop. */
interface Moments {
  /** Runs after the current callback and its microtasks. */
  afterCallback(run: () => void): void;
  /** Runs after all pending I/O has been handled. */
  defer(run: () => void): void;
}

/**
 * Builds a scheduler's `soon`. Node writes to HTTP/2 sockets before it runs deferred work, so data
 * sent by that work waits for another loop iteration, which adds about 10 % to a lone call's
 * latency. The first task of each iteration therefore runs right after its callback. Later ones are
 * deferred, so that batches form and sockets are not starved.
 */
export function soonOf({ afterCallback, defer }: Moments): (run: () => void) => void {
  let isFirst = true;
  const nextPass = (): void => {
    isFirst = true;
  };
  return (run) => {
    if (!isFirst) return defer(run);
    isFirst = false;
    defer(nextPass);
    afterCallback(run);
  };
}
