/**
 * Keeps other clients from taking an element ahead of a blocked client. Redis serves that client
 * right after the push. Here its pop arrives later, so the commands that would overtake it wait.
 * See docs/internals/commands.md#blocking-commands.
 */
import { type Bytes, type CommandRequest, isEncodedNull, type Origin } from '@cashe/codec';
import { type KeyChange, takeableCount, waiterIdOf, waitPlanOf } from '@cashe/commands';
import { GRACE_MS, type KeyQueue, type Waiters } from './waiters.js';

/** The reservations as one round sees them, with the writes that it has buffered. */
export class Reservations {
  readonly #waiters: Waiters;
  /** What is left to take, for the queues whose keys the round has changed. */
  readonly #counts = new Map<KeyQueue, number>();

  constructor(waiters: Waiters) {
    this.#waiters = waiters;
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

  /** Returns true if the request was an attempt that found nothing, and its client now waits. */
  enqueues(
    origin: Origin,
    { database, units }: CommandRequest,
    replies: readonly Bytes[],
  ): boolean {
    const id = replies.length === 1 ? waiterIdOf(units[0]!) : undefined;
    if (id === undefined || !isEncodedNull(replies[0]!)) return false;
    const plan = waitPlanOf(units[0]!.commands[0]!.slice(2));
    if (plan?.consumes !== true || units[0]!.isTransaction) return false;
    const queues = this.#waiters.foundNothing(origin, { ...plan, id, database, waitMs: 0 });
    for (const queue of queues) this.#counts.set(queue, 0);
    return queues.length > 0;
  }

  /** Clients that are woken but never pop can hold up others only for the grace period in total. */
  #isHeld(queue: KeyQueue): boolean {
    for (const { isAbsent, reservedIn = queue } of queue.consumers) {
      if (isAbsent || reservedIn !== queue) continue;
      const nowMs = this.#waiters.graceNowMs();
      queue.heldSinceMs ??= nowMs;
      return nowMs - queue.heldSinceMs < GRACE_MS;
    }
    return false;
  }
}
