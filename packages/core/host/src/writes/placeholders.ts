/**
 * A placeholder uses up the sequence number of a batch that was rejected in the queue. Otherwise
 * its session's later batches would wait through the whole queue only to get OUT_OF_ORDER. A round
 * logs it as a batch with the same sequence number and CRC, of which no op has run. See
 * docs/internals/requests.md#overload.
 */
import { BASE_FORMAT, Code } from '@cashe/codec';
import type { QueuedWrite } from './queued-write.js';

const noBytes: Uint8Array = new Uint8Array(0);

/**
 * Replaces the rejected batches with placeholders. While the queue `isMoving`, all are kept,
 * because later batches may be on their way. Otherwise they would pile up, so those that no queued
 * batch depends on are released.
 */
export function withPlaceholders(
  queue: readonly QueuedWrite[],
  rejected: ReadonlySet<QueuedWrite>,
  isMoving: boolean,
): QueuedWrite[] {
  const isLive = (write: QueuedWrite): boolean => !write.isPlaceholder && !rejected.has(write);
  const firstNeeded = new Map<string, number>();
  for (const write of queue.filter(isLive)) {
    const known = firstNeeded.get(sessionOf(write)) ?? Infinity;
    firstNeeded.set(sessionOf(write), Math.min(known, write.batch.firstOutstanding));
  }
  return queue.flatMap((write) => {
    if (isLive(write)) return write;
    const first = firstNeeded.get(sessionOf(write)) ?? (isMoving ? 0 : Infinity);
    if (write.batch.sequence >= first) return placeholderFor(write, first);
    write.released();
    return [];
  });
}

/** Only `apply` checks who owns a session, so a queued batch may name another principal's. */
function sessionOf({ batch, origin }: QueuedWrite): string {
  return `${batch.session} ${origin.principal}`;
}

/**
 * A client that resends the batch finds its commands skipped, or its key-value ops redirected to
 * the same shard. In both cases it queues them again if they still have time. Both marks mean "not
 * run" in the existing log format. If an earlier attempt has run, the session table treats the
 * placeholder as a retry.
 */
function placeholderFor(write: QueuedWrite, firstNeeded: number): QueuedWrite {
  const firstOutstanding = Math.max(write.batch.firstOutstanding, firstNeeded);
  const batch = { ...write.batch, firstOutstanding, ops: noBytes, omittedBytes: 0 };
  if (write.isPlaceholder) return { ...write, batch };
  const rejections = write.isEvaluated
    ? []
    : write.ops.map((_, index) => ({ index, code: Code.WRONG_GROUP, message: '' }));
  return {
    ...write,
    batch,
    ops: write.ops.map(() => undefined),
    rejections,
    format: BASE_FORMAT,
    weight: 0,
    isEvaluated: true,
    isPlaceholder: true,
    deadlineMs: Infinity,
    done: () => undefined,
  };
}
