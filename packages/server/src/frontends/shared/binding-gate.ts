/**
 * A circuit breaker for the records that bind an idempotency key to its request in another shard.
 * They only detect the key's reuse, so a write goes ahead without one while that shard is down.
 */
import type { Scheduler } from '@cashe/host';

/** A call waits for its binding this long, and for at most this part of its time. */
const WAIT_MS_MAX = 2_000;
const WAIT_PART = 1 / 4;

export class BindingGate {
  readonly #scheduler: Pick<Scheduler, 'after'>;
  /** The shards that have missed a binding, and whether a probe of theirs is in flight. */
  readonly #silent = new Map<number, 'idle' | 'probing'>();

  constructor(scheduler: Pick<Scheduler, 'after'>) {
    this.#scheduler = scheduler;
  }

  /** Resolves to what `bind` does, or to undefined if that fails, is late or was skipped. */
  run<Result>(
    shard: number,
    remainingMs: number,
    bind: () => Promise<Result>,
  ): Promise<Result | undefined> {
    const silent = this.#silent;
    if (silent.get(shard) === 'probing') return Promise.resolve(undefined);
    if (silent.has(shard)) silent.set(shard, 'probing');
    return new Promise((resolve) => {
      const timer = this.#scheduler.after(Math.min(WAIT_MS_MAX, remainingMs * WAIT_PART), () => {
        silent.set(shard, 'probing');
        resolve(undefined);
      });
      const finish = (result: Result | undefined): void => {
        timer.cancel();
        resolve(result);
      };
      bind().then(
        (result) => {
          silent.delete(shard);
          finish(result);
        },
        () => {
          if (silent.has(shard)) silent.set(shard, 'idle');
          finish(undefined);
        },
      );
    });
  }
}
