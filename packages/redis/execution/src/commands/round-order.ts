/** Which queued batches a round takes first. See docs/internals/requests.md#overload. */
import type { QueuedWrite } from '@cashe/host/executor';

/** With `placeholders`, the round takes no commands. */
export type RoundOrder = 'oldest' | 'shortestQueue' | 'placeholders';

/**
 * The sessions with the fewest batches of commands come first. Each keeps its order.
 *
 * Under a backlog, every second round uses this order, so that calls with long timeouts do not make
 * everyone else miss short ones. The other rounds begin with the oldest batch, because a proxy
 * session serves many clients, and its long queue must keep moving too.
 */
export function byShortestQueue(queue: readonly QueuedWrite[]): QueuedWrite[] {
  const counts = new Map<number, number>();
  const countOf = ({ batch }: QueuedWrite): number => counts.get(batch.session) ?? 0;
  for (const write of queue) {
    if (write.isEvaluated && !write.isPlaceholder)
      counts.set(write.batch.session, countOf(write) + 1);
  }
  return queue.toSorted((a, b) => countOf(a) - countOf(b));
}

/**
 * Whether a session's queue begins with placeholders, followed by a key-value batch.
 *
 * Batches with long timeouts, such as those of locks, stay queued between the placeholders. If each
 * had to wait for a commit, they alone could keep the queue full after the overload has ended. So
 * the leader logs such placeholders in early rounds of their own, in the same step as the key-value
 * batches between them. An early round drops a placeholder that the session table would reject.
 */
export function delaysPlainBatch(queue: readonly QueuedWrite[]): boolean {
  const hasOnlyPlaceholders = new Map<number, boolean>();
  for (const { batch, isEvaluated, isPlaceholder = false } of queue) {
    const before = hasOnlyPlaceholders.get(batch.session);
    if (before && !isEvaluated) return true;
    hasOnlyPlaceholders.set(batch.session, isPlaceholder && before !== false);
  }
  return false;
}
