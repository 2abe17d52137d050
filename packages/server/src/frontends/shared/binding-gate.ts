/**
 * A circuit breaker for the records that bind an idempotency key to its request in another shard.
 * They only detect the key's reuse, so a write goes ahead without one while that shard is down.
 * A shard that is merely slow, frozen or migrating is not down.
 */
import type { Calls, Scheduler } from '@cashe/host';

/** A call waits this long for an election, and for at most this part of the time it has left. */
const OUTAGE_MS_MAX = 2_000;
const OUTAGE_PART = 1 / 4;
const CHECK_MS = 100;

type GateCalls = Pick<Calls, 'groupsWith' | 'seemsAvailable' | 'deadlineClockMs'>;

export class BindingGate {
  readonly #calls: GateCalls;
  readonly #scheduler: Pick<Scheduler, 'after'>;
  /** When a waiting call first found each shard without a leader or a majority. */
  readonly #downSinceMs = new Map<number, number>();

  constructor(calls: GateCalls, scheduler: Pick<Scheduler, 'after'>) {
    this.#calls = calls;
    this.#scheduler = scheduler;
  }

  /** Settles as `bind` does, or resolves to undefined if a shard with the slot is down. */
  run<Result>(
    slot: number,
    remainingMs: number,
    bind: () => Promise<Result>,
  ): Promise<Result | undefined> {
    const deadlineMs = this.#calls.deadlineClockMs() + remainingMs;
    if (this.#downSinceMs.size > 0 && this.#isDown(slot, deadlineMs)) {
      return Promise.resolve(undefined);
    }
    return new Promise((resolve, reject) => {
      const bound = bind();
      const check = (): void => {
        if (this.#isDown(slot, deadlineMs)) resolve(undefined);
        else timer = this.#scheduler.after(CHECK_MS, check);
      };
      let timer = this.#scheduler.after(CHECK_MS, check);
      bound.then(
        (result) => {
          timer.cancel();
          // The node's view is only a hint, and misses a leader that it reaches by a detour.
          for (const group of this.#calls.groupsWith(slot)) this.#downSinceMs.delete(group);
          resolve(result);
        },
        (error: unknown) => {
          timer.cancel();
          if (this.#isDown(slot, this.#calls.deadlineClockMs())) resolve(undefined);
          else reject(error);
        },
      );
    });
  }

  /** Whether an outage has lasted longer than a call with this deadline should wait. */
  #isDown(slot: number, deadlineMs: number): boolean {
    const nowMs = this.#calls.deadlineClockMs();
    const outageMsMax = Math.min(OUTAGE_MS_MAX, (deadlineMs - nowMs) * OUTAGE_PART);
    return this.#calls.groupsWith(slot).some((group) => {
      if (this.#calls.seemsAvailable(group)) {
        this.#downSinceMs.delete(group);
        return false;
      }
      const sinceMs = this.#downSinceMs.get(group) ?? nowMs;
      this.#downSinceMs.set(group, sinceMs);
      return nowMs - sinceMs >= outageMsMax;
    });
  }
}
