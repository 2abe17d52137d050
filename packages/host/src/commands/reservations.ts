/**
 * Keeps other clients from taking an element ahead of a blocked client. Redis serves that client
 * right after the push. Here its pop arrives later, so the commands that would overtake it wait.
 * See docs/internals.md#blocking-commands.
 */
import type { Bytes, Origin } from '@cashe/codec';
import { type KeyChange, takeableCount } from '@cashe/commands';
import { GRACE_MS, type KeyQueue, type Waiters } from './waiters.js';

/** The reservations as one round sees them, with the writes that it has buffered. */
export class Reservations {
  readonly #waiters: Waiters;
  readonly #nowMs: number;
  /** What is left to take, for the queues whose keys the round has changed. */
  readonly #counts = new Map<KeyQueue, number>();

  constructor(waiters: Waiters, nowMs: number) {
    this.#waiters = waiters;
    this.#nowMs = nowMs;
  }

  /**
   * Returns false if the unit that made these changes must be discarded and sent again. `waiterId`
   * is set if it is an attempt that names its waiter.
   */
  admits(origin: Origin, changes: readonly KeyChange[], waiterId: Bytes | undefined): boolean {
    const waiters = this.#waiters;
    const woken = waiterId === undefined ? undefined : waiters.woken(origin, waiterId);
    const counts = new Map<KeyQueue, number>();
    for (const { key, value } of changes) {
      for (const queue of waiters.queuesOf(key)) {
        counts.set(queue, takeableCount(value, queue.type, queue.group) ?? 0);
      }
    }
    // A client with its own session has later writes in flight, which a resent one cannot precede.
    // A blocking command may take effect after them.
    const mayWait = woken === undefined && (origin.address === '' || waiterId !== undefined);
    for (const [queue, count] of counts) {
      const takes = count < (this.#counts.get(queue) ?? waiters.takeable(queue) ?? 0);
      if (takes && mayWait && this.#isHeld(queue)) return false;
      if (takes && woken !== undefined) queue.heldSinceMs = undefined;
    }
    for (const [queue, count] of counts) this.#counts.set(queue, count);
    if (woken !== undefined) woken.isAbsent = true;
    return true;
  }

  /** Clients that are woken but never pop can hold up others only for the grace period in total. */
  #isHeld(queue: KeyQueue): boolean {
    for (const { isAbsent, reservedIn = queue } of queue.consumers) {
      if (isAbsent || reservedIn !== queue) continue;
      queue.heldSinceMs ??= this.#nowMs;
      return this.#nowMs - queue.heldSinceMs < GRACE_MS;
    }
    return false;
  }
}
