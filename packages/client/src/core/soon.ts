/** The two moments at which an event loop can go on with something. */
interface Moments {
  /** When the callback that runs now is over, with all continuations that follow from it. */
  afterCallback(run: () => void): void;
  /** When everything that is ready now has been handled. */
  defer(run: () => void): void;
}

/**
 * Makes a scheduler's `soon`. Node writes to HTTP/2 sockets before it runs what was deferred, so
 * what that sends waits for a further pass of the loop: a tenth of a lone call's time. Hence the
 * first of each pass runs right after its callback. The others are deferred, so that batches form
 * and sockets have their turn.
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
