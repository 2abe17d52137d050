/** Which queued batches a round takes first. See docs/internals/requests.md#serving-a-backlog. */
import type { QueuedWrite } from './queued-write.js';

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
