/** Measures for how long a node has had no contact with any leader, as after a partition. */
import type { Calls, Clock } from '@cashe/host';

type IsolationCalls = Pick<Calls, 'serving' | 'onServing' | 'hello' | 'deadlineClockMs'>;

export class Isolation {
  readonly close: () => void;
  readonly #calls: IsolationCalls;
  readonly #clock: Pick<Clock, 'nowMs'>;
  /** When this node last had contact with a leader, or was not in a cluster yet. */
  #servedMs: number;

  constructor(calls: IsolationCalls, clock: Pick<Clock, 'nowMs'>) {
    this.#calls = calls;
    this.#clock = clock;
    this.#servedMs = clock.nowMs();
    this.close = calls.onServing(() => {
      this.#servedMs = clock.nowMs();
    });
  }

  durationMs(): number {
    const calls = this.#calls;
    if (calls.serving() || calls.hello() === undefined) this.#servedMs = this.#clock.nowMs();
    // A member's pause can delay an election, or the news of its result.
    return calls.deadlineClockMs() - this.#servedMs;
  }
}
