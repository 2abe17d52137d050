/** Fake sleeps that end only when the test releases them. */
import type { Pausing } from '../../src/node/bootstrap/admission.js';

export class HeldPauses implements Pausing {
  /** The callbacks of the pending sleeps. */
  readonly waiting: (() => void)[] = [];
  readonly stopping: AbortController = new AbortController();
  readonly signal: AbortSignal = this.stopping.signal;
  readonly random = (): number => 0.5;
  readonly scheduler: Pausing['scheduler'] = {
    after: (_ms, run) => {
      this.waiting.push(run);
      return { cancel: () => undefined };
    },
  };

  /** Ends the current sleep and waits for its continuations to run. */
  async goOn(): Promise<void> {
    this.waiting.shift()?.();
    await settled();
  }
}

/** Waits for pending promise continuations to run. */
export function settled(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
