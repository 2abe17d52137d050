/** One read's wait for a long run. The read stays in its queue, which keeps trying it. */
import type { Origin } from '@cashe/codec';
import type { ReplicaContext, ReplicaView } from '../context/replica-context.js';
import type { LongRun, LongRunTicket } from '../pauses/long-runs.js';

type Owner = ReplicaView<never, 'nextExpiryMs'>;

type Context = Pick<ReplicaContext, 'clock' | 'longRuns' | 'wake'>;

/** A turn is kept this long for a read that is not tried, for example because it has ended. */
const CALLED_MS_MAX = 200;

export class LongRead implements LongRunTicket {
  readonly group: number;
  readonly origin: Origin;
  /** Set once the pause has begun. */
  run: LongRun | undefined;
  readonly #replica: Owner;
  readonly #context: Context;
  #state: 'queued' | 'called' | 'loggingTime' | 'ready' | 'over' = 'queued';
  #calledMs = 0;

  constructor(replica: Owner, context: Context, origin: Origin) {
    this.group = replica.group;
    this.origin = origin;
    this.#replica = replica;
    this.#context = context;
  }

  /** Call this before evaluating the read. Returns why it must wait, or undefined. */
  wait(): 'waiting' | 'unloggedExpiry' | undefined {
    if (this.#state === 'over') return undefined;
    // Among many keys with TTLs one has always just expired. Fix the read's time and have it logged
    // now, or the long run would have to be repeated.
    if (this.#state === 'called' && this.#replica.store.nextExpiryMs() < Infinity) {
      this.#state = 'loggingTime';
      return 'unloggedExpiry';
    }
    if (this.#state !== 'queued') this.#state = 'ready';
    return 'waiting';
  }

  cancel(): void {
    this.#context.longRuns.cancel(this);
  }

  poll(): ReturnType<LongRunTicket['poll']> {
    const nowMs = this.#context.clock.nowMs();
    if (this.#state === 'ready') return 'ready';
    if (this.#state === 'queued') {
      this.#state = 'called';
      this.#calledMs = nowMs;
      this.#context.wake();
    }
    if (nowMs - this.#calledMs < CALLED_MS_MAX) return 'waiting';
    this.#state = 'over';
    return 'gone';
  }

  start(run: LongRun): void {
    this.run = run;
    this.#state = 'over';
  }
}
